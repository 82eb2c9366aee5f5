//! A node that loses the network, and comes back: it doesn't report the other members as suspect.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::bounds;
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);

fn cluster(world: &mut World, count: usize, config: &PoolConfig) -> Vec<HostId> {
    let nodes = world.spawn(count, config);
    world.acquaint(&nodes);
    world.run_for(3 * SECOND);
    nodes
}

/// No observer has had an event about a subject except its join.
fn assert_undisturbed(world: &World, observers: &[HostId], subjects: &[HostId]) {
    for &observer in observers {
        for &subject in subjects {
            let told = world.app(observer).news_of(&world.name(subject));
            assert_eq!(told, [News::Joined], "{} of {}", world.name(observer), world.name(subject));
        }
    }
}

/// Lets time pass in which none of these suspects another.
fn watch(world: &mut World, nodes: &[HostId], span: Duration) {
    let step = Duration::from_millis(10);
    for _ in 0..span.as_millis() / step.as_millis() {
        world.run_for(step);
        for &observer in nodes {
            for &subject in nodes.iter().filter(|&&subject| subject != observer) {
                let (state, name) = (world.state(observer, subject), world.name(observer));
                assert_eq!(state, Some(State::Alive), "{name} of {}", world.name(subject));
            }
        }
    }
}

/// Cuts off the first of three to eight nodes for 8 to 30 seconds.
fn a_cut_harms_no_member(config: &PoolConfig, quality: &Quality, one_way: Option<bool>) {
    for_each_seed(200, |world| {
        let count = 3 + world.rng().below(6);
        let nodes = cluster(world, count, config);
        world.set_quality(quality.clone());
        let (cut_off, others) = (nodes[0], &nodes[1..]);
        let length = SECOND * 8 + Duration::from_millis(world.rng().below(22_000) as u64);

        let cuts: Vec<_> = match one_way {
            None => vec![world.isolate(cut_off)],
            Some(true) => others.iter().map(|&other| world.cut(cut_off, other)).collect(),
            Some(false) => others.iter().map(|&other| world.cut(other, cut_off)).collect(),
        };
        world.run_for(length);
        drop(cuts);
        if quality.loss == 0.0 {
            watch(world, others, 2 * SECOND);
        }
        world.run_for(28 * SECOND);

        assert_undisturbed(world, others, others);
        world.run_until(60 * SECOND, |world| world.converged());
    });
}

#[test]
fn a_node_that_was_cut_off_harms_no_member_when_it_is_back() {
    for config in [PoolConfig::lan(1), PoolConfig::local(1)] {
        a_cut_harms_no_member(&config, &Quality::lan(), None);
    }
}

#[test]
fn a_node_that_lost_one_direction_harms_no_member() {
    for is_heard in [true, false] {
        a_cut_harms_no_member(&PoolConfig::lan(1), &Quality::lan(), Some(is_heard));
    }
}

#[test]
fn a_node_that_was_cut_off_harms_no_member_on_a_lossy_network() {
    a_cut_harms_no_member(&PoolConfig::lan(1), &Quality::lan().with_loss(0.05), None);
}

/// Two that were cut off together confirm each other, and come back with suspicions and deaths.
#[test]
fn nodes_that_were_cut_off_together_harm_no_member() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 7, &PoolConfig::lan(1));
        let (few, most) = nodes.split_at(2);
        let length = SECOND * 8 + Duration::from_millis(world.rng().below(42_000) as u64);

        let cut = world.partition(&[few, most]);
        world.run_for(length);
        drop(cut);
        world.run_for(30 * SECOND);

        assert_undisturbed(world, most, most);
        world.run_until(60 * SECOND, |world| world.converged());
    });
}

#[test]
fn a_longer_cut_does_no_harm_either() {
    for seconds in [35, 60, 150] {
        for_each_seed(20, |world| {
            let nodes = cluster(world, 6, &PoolConfig::lan(1));

            let cut = world.isolate(nodes[0]);
            world.run_for(seconds * SECOND);
            drop(cut);
            let took = world.run_until(60 * SECOND, |world| world.converged());
            world.run_for(30 * SECOND);

            assert!(took < 45 * SECOND, "{took:?}");
            assert_undisturbed(world, &nodes[1..], &nodes[1..]);
        });
    }
}

/// Also by a node that was itself cut off a moment ago.
#[test]
fn a_crash_during_a_partition_is_detected() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));

        let cut = world.isolate(nodes[0]);
        world.run_for(5 * SECOND);
        world.crash(nodes[4]);
        world.run_for(10 * SECOND);
        drop(cut);

        let bound = bounds::detection(world.tuning(nodes[0]), nodes.len());
        let is_member = |world: &World, node| world.state(node, nodes[4]).is_some_and(State::is_live);
        world.run_until(bound, |world| !nodes[..4].iter().any(|&node| is_member(world, node)));
        assert_undisturbed(world, &nodes[1..4], &nodes[1..4]);
    });
}

/// A refused connection distinguishes a crashed process from a lost network.
#[test]
fn the_last_of_several_finds_the_others_dead_in_the_usual_time() {
    for count in [2, 3, 4] {
        for_each_seed(200, |world| {
            let nodes = cluster(world, count, &PoolConfig::lan(1));

            for &node in &nodes[1..] {
                world.crash(node);
            }

            let bound = bounds::detection(world.tuning(nodes[0]), count);
            world.run_until(bound, |world| {
                nodes[1..].iter().all(|&node| world.state(nodes[0], node) == Some(State::Dead))
            });
        });
    }
}

/// Without that it takes longer, and still comes to the same.
#[test]
fn a_node_that_stays_isolated_declares_the_others_dead() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));

        let _cut = world.isolate(nodes[0]);
        let gone =
            |world: &World| nodes[1..].iter().all(|&node| world.state(nodes[0], node) == Some(State::Dead));
        let took = world.run_until(50 * SECOND, gone);

        assert!(took > 30 * SECOND, "{took:?}");
    });
}

/// What the warning "no member answers any more" follows from.
fn looks_isolated(world: &World, node: HostId) -> bool {
    let name = world.name(node);
    world.machine(node).explain(world.now(), &name).unwrap().is_isolated
}

#[test]
fn a_node_is_isolated_only_if_really_no_member_answers() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 8, &PoolConfig::lan(1));

        for &node in &nodes[5..] {
            world.crash(node);
        }
        for _ in 0..200 {
            world.run_for(SECOND / 10);
            assert!(!nodes[..5].iter().any(|&node| looks_isolated(world, node)), "four others answer");
        }

        let _cut = world.isolate(nodes[0]);
        world.run_until(40 * SECOND, |world| looks_isolated(world, nodes[0]));
    });
}

/// Its own answer does not show that others are in reach.
#[test]
fn a_node_that_pings_itself_still_notices_that_it_is_cut_off() {
    for_each_seed(200, |world| {
        let count = 3 + world.rng().below(5);
        let nodes = cluster(world, count, &PoolConfig::lan(1));

        world.ping(nodes[0], nodes[0]);
        world.run_for(SECOND / 10);
        let _cut = world.isolate(nodes[0]);
        let pings_on = world.rng().below(2) == 0;
        for _ in 0..100 {
            world.run_for(SECOND / 4);
            if pings_on {
                world.ping(nodes[0], nodes[0]);
            }
        }

        for &other in &nodes[1..] {
            assert!(world.state(nodes[0], other).unwrap().is_live(), "{}", world.describe());
        }
    });
}

/// Programs repeat their join, with a list of seeds that is the same on all hosts.
#[test]
fn a_node_that_joins_itself_still_notices_that_it_is_cut_off() {
    for_each_seed(10, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));

        let _cut = world.isolate(nodes[0]);
        for _ in 0..12 {
            world.join(nodes[0], nodes[0]);
            world.run_for(2 * SECOND);
        }

        assert_undisturbed(world, &nodes[..1], &nodes[1..]);
        assert!(looks_isolated(world, nodes[0]));
    });
}

/// However many there are, and however slowly it probes meanwhile.
#[test]
fn a_node_that_stays_isolated_declares_all_others_dead_at_once() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 100, &PoolConfig::lan(1));

        let _cut = world.isolate(nodes[0]);
        let took = world.run_until(90 * SECOND, |world| world.machine(nodes[0]).stats().isolated == 1);

        println!("{took:?}");
        let (_, longest) = bounds::suspicion(world.tuning(nodes[0]), nodes.len());
        assert!(took < longest + 5 * SECOND, "{took:?}");
    });
}

#[test]
fn a_member_that_crashed_during_a_partition_is_explained_after_it() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));

        let cut = world.isolate(nodes[0]);
        world.crash(nodes[3]);
        world.run_for(60 * SECOND);
        drop(cut);
        world.run_for(60 * SECOND);

        let name = world.name(nodes[3]);
        assert_eq!(world.state(nodes[0], nodes[3]), None);
        assert!(world.machine(nodes[0]).explain(world.now(), &name).is_ok());
    });
}

#[test]
fn a_node_that_has_declared_all_dead_lists_them_when_its_join_ends() {
    for_each_seed(20, |world| {
        let config = PoolConfig { reconnect_interval: Duration::ZERO, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 5, &config);
        let cut = world.isolate(nodes[0]);
        world.run_until(60 * SECOND, |world| world.machine(nodes[0]).stats().members[0..2] == [1, 0]);
        drop(cut);

        let task = world.join(nodes[0], nodes[1]);
        world.run_until(SECOND, |world| world.outcome(nodes[0], task).is_some());

        assert_eq!(world.machine(nodes[0]).stats().members[0], 5);
    });
}
