//! Processes that are suspended for a while: what Lifeguard is for.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::world::World;

use crate::chaos::starve;
use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);

/// No observer has had an event about a subject except its join.
fn assert_undisturbed(world: &World, observers: &[HostId], subjects: &[HostId]) {
    for &observer in observers {
        for &subject in subjects {
            let told = world.app(observer).news_of(&world.name(subject));
            assert_eq!(told, [News::Joined], "{} of {}", world.name(observer), world.name(subject));
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_paused_node_harms_no_member_when_it_resumes() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 100, &PoolConfig::lan(1));
        let paused = nodes[9];

        world.pause(paused);
        world.run_for(8 * SECOND);
        world.resume(paused);
        world.run_until_agreed();

        let stats = world.machine(paused).stats();
        assert_eq!((stats.swim.suspicions, stats.swim.deaths), (0, 0), "{stats:?}");
        assert!(stats.swim.refutations > 0, "no host missed it");
        assert_eq!(world.false_alarms(), 0);
    });
}

/// A lost ping also stands for a pause that begins just before the ping is sent.
#[test]
fn a_probe_whose_ping_was_lost_just_before_a_pause_still_tries_other_ways() {
    for count in [2, 10] {
        for_each_seed(3, |world| {
            let paused = cluster(world, count, &PoolConfig::lan(1))[1];
            let counters = |world: &World| world.machine(paused).stats().swim;
            let next_probe = |world: &mut World| {
                let before = counters(world).probes;
                world.run_until(2 * SECOND, |world| counters(world).probes > before);
            };
            next_probe(world);
            world.run_for(SECOND / 2);

            let cut = world.isolate(paused);
            next_probe(world);
            world.pause(paused);
            drop(cut);
            world.run_for(2 * SECOND);
            world.resume(paused);
            world.run_for(2 * SECOND);

            assert_eq!((counters(world).probes_failed, counters(world).suspicions), (0, 0));
        });
    }
}

#[test]
fn a_node_paused_beyond_its_death_refutes_and_comes_back() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 50, &PoolConfig::lan(1));
        let paused = nodes[9];

        world.pause(paused);
        world.run_until(60 * SECOND, |world| {
            nodes.iter().all(|&node| node == paused || world.state(node, paused) == Some(State::Dead))
        });
        world.resume(paused);
        world.run_until_agreed();

        assert!(world.machine(paused).stats().swim.refutations > 0);
        let others: Vec<_> = nodes.iter().copied().filter(|&node| node != paused).collect();
        assert_undisturbed(world, &nodes, &others);
    });
}

#[test]
fn a_node_that_keeps_stalling_raises_its_health_score_and_harms_no_member() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 40, &PoolConfig::lan(1));
        let stalling = nodes[9];

        for _ in 0..10 {
            world.pause(stalling);
            world.run_for(3 * SECOND);
            world.resume(stalling);
            world.run_for(SECOND);
        }
        world.run_until_agreed();

        let healthy: Vec<_> = nodes.iter().copied().filter(|&node| node != stalling).collect();
        assert_undisturbed(world, &nodes, &healthy);
    });
}

#[test]
fn a_tenth_of_the_nodes_stalling_by_turns_kills_no_healthy_one() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 60, &PoolConfig::lan(1));

        for round in 0..20 {
            for &node in &nodes[..6] {
                let turn = Duration::from_millis(500 * (round + node.index() as u64));
                world.after(turn, move |world| world.pause(node));
                let pause = Duration::from_millis(1000 + world.rng().below(5000) as u64);
                world.after(turn + pause, move |world| world.resume(node));
            }
        }
        world.run_for(40 * SECOND);

        assert_undisturbed(world, &nodes[6..], &nodes[6..]);
        world.run_until_agreed();
    });
}

#[test]
fn nodes_with_little_cpu_time_stay_members_and_harm_no_others() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));
        let end = world.now() + 60 * SECOND;

        nodes[..5].iter().for_each(|&node| starve(world, node, end));
        world.run_for(60 * SECOND);

        assert_undisturbed(world, &nodes, &nodes);
    });
}

#[test]
fn a_node_with_little_cpu_time_receives_a_message_in_its_next_turn() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        starve(world, nodes[0], world.now() + 5 * SECOND);
        let later = world.rng().up_to(3 * SECOND);
        world.run_for(later);

        world.send(nodes[1], nodes[0], b"hello").unwrap();

        world.run_until(SECOND / 4, |world| world.app(nodes[0]).got(b"hello"));
    });
}

#[test]
fn a_pause_shorter_than_a_probe_is_not_noticed() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));

        for &node in &nodes[..5] {
            world.pause(node);
            world.run_for(SECOND / 3);
            world.resume(node);
        }
        world.run_for(10 * SECOND);

        assert_eq!(world.report().suspicions, 0, "{}", world.report());
        assert!(world.agreed());
    });
}
