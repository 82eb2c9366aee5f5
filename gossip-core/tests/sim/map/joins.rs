//! A join brings everything that the responding seeds have or are loading.

use std::net::SocketAddr;

use gossip_core::internal::pool::api::action::Action;
use gossip_core::internal::pool::exchange::{ExchangeError, ExchangeNews};
use gossip_core::internal::pool::machine::{Identity, Machine, Setup};
use gossip_core::internal::swim::node::State;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::sim::link::{Latency, Quality};

use super::*;
use crate::for_each_seed;

#[test]
fn a_successful_join_has_everything_that_was_written_a_second_before() {
    for_each_seed(50, |world| {
        let count = 1 + world.rng().below(5);
        let old = pool(world, count, &config());
        fill(world, old[0], "key", 300);
        old.iter().for_each(|&node| world.put(node, "web", b"up", OWN).unwrap());
        world.run_for(SECOND);

        // Some join through nodes that are only just joining themselves.
        let (mut seeds, mut joins) = (old.clone(), Vec::new());
        for node in world.spawn(6, &config()) {
            let seed = seeds[world.rng().below(seeds.len())];
            joins.push((node, world.join(node, seed)));
            seeds.push(node);
        }

        finish_joins(world, joins, |world, node| {
            assert!(map(world, node).is_complete());
            assert_eq!((map(world, node).shared_len(), map(world, node).each("web").count()), (300, count));
        });
    });
}

#[test]
fn a_join_over_a_lossy_link_has_what_the_seed_has_only_just_written() {
    for_each_seed(20, |world| {
        let old = pool(world, 4, &config());
        world.set_quality(Quality::wan().with_loss(0.05));
        fill(world, old[0], "key", 400);

        let node = world.spawn(1, &config())[0];
        let join = world.join(node, old[0]);

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 400));
    });
}

#[test]
fn nodes_that_start_together_with_the_same_seeds_combine_their_maps() {
    for_each_seed(20, |world| {
        let nodes = world.spawn(8, &PoolConfig { seeds: vec!["all".to_owned()], ..config() });
        world.set_dns("all", &nodes);
        nodes.iter().for_each(|&node| fill(world, node, &format!("{node:?}"), 3));
        assert!(!map(world, nodes[0]).is_complete());

        world.run_until(SECOND * 3, |world| nodes.iter().all(|&node| map(world, node).is_complete()));
        world.run_until(SECOND * 2, |world| nodes.iter().all(|&node| map(world, node).len() == 24));
    });
}

/// A seed with a map that takes many round trips, and a node that is a member and has a part of that map.
fn half_loaded(world: &mut World, timeout: Option<Duration>) -> (HostId, HostId, TaskId) {
    let [seed, node] = world.spawn(2, &config())[..] else { unreachable!() };
    fill(world, seed, "key", 10_000);
    world.set_quality(Quality::wan());
    let seeds = [world.target(seed), world.target(node)];
    let join = world.task(node, |machine, now| {
        machine.join(now, seeds[..1 + usize::from(timeout.is_some())].to_vec(), timeout)
    });
    world.run_until(SECOND * 5, |world| !map(world, node).is_empty());
    (seed, node, join)
}

#[test]
fn a_join_that_runs_out_of_time_fails_and_the_map_arrives_later() {
    for_each_seed(2, |world| {
        let (seed, node, join) = half_loaded(world, Some(SECOND * 3));

        world.pause(seed);
        world.run_for(SECOND * 3);
        assert!(
            matches!(world.outcome(node, join), Some(Outcome::TimedOut)) && !map(world, node).is_complete()
        );
        world.resume(seed);

        world.run_until(SECOND * 10, |world| map(world, node).is_complete());
        assert_eq!(map(world, node).len(), 10_000);
    });
}

#[test]
fn a_join_fails_if_the_only_member_with_the_map_crashes() {
    for_each_seed(2, |world| {
        let (seed, node, join) = half_loaded(world, None);

        world.crash(seed);

        world.run_until(SECOND * 60, |world| world.outcome(node, join).is_some());
        assert!(
            matches!(world.outcome(node, join), Some(Outcome::Join(report)) if report.reached.is_empty())
        );
    });
}

#[test]
fn a_join_reports_that_the_map_does_not_fit_and_the_map_counts_as_incomplete() {
    for_each_seed(10, |world| {
        let seed = world.spawn(1, &config())[0];
        let node = world.spawn(1, &PoolConfig { map_size: 1000, ..config() })[0];
        fill(world, seed, "key", 100);

        world.set_quality_between(node, seed, Quality::wan().with_loss(0.0));
        let seeds = vec![world.target(node), world.target(seed)];
        let join = world.task(node, |machine, now| machine.join(now, seeds, None));
        world.run_for(SECOND * 5);

        let Some(Outcome::Join(report)) = world.outcome(node, join) else { panic!("it has not ended") };
        assert!(
            report.reached.is_empty() && report.failed[0].1.to_string().contains("map_size"),
            "{report:?}"
        );

        assert!(!map(world, node).is_complete());

        let third = world.spawn(1, &config())[0];
        let join = world.join(third, node);
        finish_joins(world, vec![(third, join)], |world, third| assert_eq!(map(world, third).len(), 100));
    });
}

#[test]
fn a_join_does_not_wait_for_a_seed_that_has_left_and_exited() {
    for_each_seed(20, |world| {
        let old = pool(world, 4, &config());
        fill(world, old[0], "key", 10);
        world.run_for(SECOND);
        world.set_quality(Quality::wan().with_loss(0.0));
        let (node, seeds) = (world.spawn(1, &config())[0], vec![world.target(old[0])]);
        let join = world.task(node, |machine, now| machine.join(now, seeds, Some(SECOND * 5)));
        world.run_until(SECOND, |world| world.state(node, old[0]).is_some());

        let later = world.rng().up_to(SECOND / 5);
        world.run_for(later);
        let leave = world.leave(old[0]);
        exit_after(world, vec![(old[0], leave)]);

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn each_of_many_seeds_costs_one_short_comparison() {
    for_each_seed(2, |world| {
        let old = pool(world, 40, &config());
        fill(world, old[0], "key", 10);
        world.run_for(SECOND);
        world.set_quality(Quality::wan().with_loss(0.0));

        let (node, seeds) =
            (world.spawn(1, &config())[0], old.iter().map(|&node| world.target(node)).collect());
        let join = world.task(node, |machine, now| machine.join(now, seeds, Some(SECOND * 5)));

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
        assert!(world.machine(node).stats().map_comparisons <= 45);
    });
}

#[test]
fn a_node_that_replaces_the_only_member_gets_its_map() {
    for_each_seed(20, |world| {
        let [seed, node] = world.spawn(2, &config())[..] else { unreachable!() };
        fill(world, seed, "key", 100);
        world.set_quality(Quality::wan().with_loss(0.0));
        let join = world.join(node, seed);
        world.run_until(SECOND, |world| world.state(seed, node).is_some());

        let later = world.rng().up_to(SECOND / 5);
        world.after(later, move |world| _ = world.leave(seed));

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 100));
    });
}

/// A member with ten entries, and a seed without a map in its cluster.
fn holder_and_seed(world: &mut World) -> (HostId, HostId) {
    let (holder, seed) = (world.spawn(1, &config())[0], world.spawn(1, &PoolConfig::lan(1))[0]);
    fill(world, holder, "key", 10);
    world.join(holder, seed);
    world.run_for(SECOND * 3);
    (holder, seed)
}

#[test]
fn a_join_through_a_seed_without_a_map_waits_for_the_member_that_has_it() {
    for_each_seed(5, |world| {
        let (holder, seed) = holder_and_seed(world);
        let [early, late] = world.spawn(2, &config())[..] else { unreachable!() };
        world.pause(holder);

        let join = world.join(early, seed);
        world.run_until(SECOND * 4, |world| world.outcome(early, join).is_some());
        assert!(
            matches!(world.outcome(early, join), Some(Outcome::Join(report)) if report.reached.is_empty())
        );

        let (holder, seed) = holder_and_seed(world);
        world.pause(holder);
        world.after(SECOND, move |world| world.resume(holder));
        let join = world.join(late, seed);
        finish_joins(world, vec![(late, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn the_map_is_not_complete_before_the_members_that_a_slow_seed_lists_have_answered() {
    for_each_seed(5, |world| {
        let (_, seed) = holder_and_seed(world);
        world.set_dns("seed", &[seed]);
        world.pause(seed);
        world.after(SECOND * 5 / 2, move |world| world.resume(seed));

        let node = world.spawn(1, &PoolConfig { seeds: vec!["seed".to_owned()], ..config() })[0];

        while !map(world, node).is_complete() {
            assert!(!world.run_some(world.now() + SECOND * 5, 1));
        }
        assert_eq!(map(world, node).len(), 10);
    });
}

#[test]
fn a_seed_that_responds_after_a_failed_load_does_not_end_the_join_without_the_map() {
    for_each_seed(5, |world| {
        let (holder, seed) = holder_and_seed(world);
        let (slow, node) = (world.spawn(1, &PoolConfig::lan(1))[0], world.spawn(1, &config())[0]);
        world.join(slow, seed);
        world.run_for(SECOND * 3);
        world.pause(holder);
        world.pause(slow);
        world.after(SECOND * 3, move |world| world.resume(slow));
        world.after(SECOND * 4, move |world| world.resume(holder));

        let seeds = vec![world.target(seed), world.target(slow)];
        let join = world.task(node, |machine, now| machine.join(now, seeds, None));
        world.run_until(SECOND * 10, |world| world.outcome(node, join).is_some());

        let Some(Outcome::Join(report)) = world.outcome(node, join) else { panic!("it has timed out") };
        assert!(report.reached.is_empty() || map(world, node).len() == 10, "{report:?}");
    });
}

#[test]
fn a_join_waits_for_the_member_with_the_map_while_that_is_suspected() {
    for_each_seed(5, |world| {
        let (holder, seed) = holder_and_seed(world);
        world.pause(holder);
        world.run_until(SECOND * 5, |world| world.state(seed, holder) == Some(State::Suspect));
        world.after(SECOND / 2, move |world| world.resume(holder));

        let node = world.spawn(1, &config())[0];
        let join = world.join(node, seed);

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn a_join_gets_the_map_of_a_seed_that_leaves_while_the_other_members_are_pinged() {
    for_each_seed(5, |world| {
        let (holder, _) = holder_and_seed(world);
        world.set_quality(Quality::wan().with_loss(0.0));
        let node = world.spawn(1, &config())[0];
        let join = world.join(node, holder);
        world.run_until(SECOND, |world| world.state(node, holder).is_some());

        world.leave(holder);

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn a_node_that_has_members_gets_the_map_of_the_cluster_that_it_joins() {
    for_each_seed(10, |world| {
        let (_, seed) = holder_and_seed(world);
        let pair = pool(world, 2, &config());

        let join = world.join(pair[0], seed);

        finish_joins(world, vec![(pair[0], join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn the_first_event_waits_while_seeds_are_being_looked_up() {
    for_each_seed(1, |world| {
        let config = PoolConfig { seeds: vec!["slow".to_owned()], min_hosts: 1, ..config() };
        let identity = Identity { name: "n".into(), addr: SocketAddr::from(([10, 0, 0, 9], 1)).into() };
        let (pool, now) = (config.check().unwrap(), world.now());
        let mut machine = Machine::new(Setup::for_test(pool, identity, 1), now).unwrap();

        machine.try_seeds(now, vec![SocketAddr::from(([10, 0, 0, 8], 1)).into()]);
        while let Some(action) = machine.poll_action() {
            if let Action::Open { id, .. } = action {
                machine.handle_exchange(now, id, ExchangeNews::Failed(ExchangeError::Timeout));
            }
        }
        assert!(!machine.map().unwrap().is_first_event_sent());

        machine.set_seeds(now, Vec::new(), 1);
        while machine.poll_action().is_some() {}
        assert!(machine.map().unwrap().is_first_event_sent());
    });
}

#[test]
fn a_join_through_another_address_of_the_seed_waits_for_the_map() {
    for_each_seed(10, |world| {
        let (seed, node) = (pool(world, 2, &config())[0], world.spawn(1, &config())[0]);
        fill(world, seed, "key", 10);
        world.run_for(SECOND);
        let other = SocketAddr::from(([10, 9, 9, 9], 7946));
        world.also_reach_at(seed, other);
        let until = world.now() + SECOND * 6 / 10;
        let _loss = world.rule(move |packet: &Packet<'_>| match packet.carrier {
            Carrier::Datagram if packet.sent < until => PacketFate::Drop,
            _ => PacketFate::Pass,
        });

        let join = world.task(node, |machine, now| machine.join(now, vec![other.into()], None));

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn a_node_whose_load_has_failed_does_not_count_as_having_the_whole_map() {
    for_each_seed(5, |world| {
        let (holder, seed) = holder_and_seed(world);
        let [first, second] = world.spawn(2, &config())[..] else { unreachable!() };
        world.pause(holder);
        let join = world.join(first, seed);
        world.run_until(SECOND * 4, |world| world.outcome(first, join).is_some());
        world.after(SECOND, move |world| world.resume(holder));

        let join = world.join(second, seed);

        finish_joins(world, vec![(second, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn a_join_waits_for_a_seed_that_the_node_has_only_just_declared_dead() {
    for_each_seed(30, |world| {
        let nodes = pool(world, 4, &config());
        let (node, seed) = (nodes[0], nodes[2]);
        let partition = world.partition(&[&nodes[..2], &nodes[2..]]);
        fill(world, seed, "key", 10);
        world.run_until(SECOND * 120, |world| !world.state(node, seed).is_some_and(State::is_live));
        drop(partition);

        let join = world.join(node, seed);

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn a_join_after_a_partition_waits_for_the_members_that_the_node_has_declared_dead() {
    for_each_seed(20, |world| {
        let count = 2 + world.rng().below(3);
        let nodes = pool(world, count, &config());
        let (node, seed) = (nodes[0], nodes[1]);
        let partition = world.isolate(node);
        fill(world, seed, "key", 10);
        let is_gone = |world: &World, &other| !world.state(node, other).is_some_and(State::is_live);
        world.run_until(SECOND * 120, |world| nodes[1..].iter().all(|other| is_gone(world, other)));
        let later = world.rng().up_to(SECOND * 40);
        world.run_for(later);
        drop(partition);

        let join = world.join(node, seed);

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

/// The seed is a new process with ten shared entries and an own one. The join of the node must bring them all.
fn join_restarted(world: &mut World, node: HostId, seed: HostId) {
    fill(world, seed, "key", 10);
    world.put(seed, "web", b"up", OWN).unwrap();
    let join = world.join(node, seed);
    finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 11));
}

#[test]
fn a_join_waits_for_a_seed_that_has_left_and_restarted() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 3, &config());
        world.leave(nodes[1]);
        world.run_for(SECOND * 3);
        world.restart(nodes[1]);

        join_restarted(world, nodes[0], nodes[1]);
    });
}

#[test]
fn a_join_waits_for_the_own_entries_of_a_seed_that_has_restarted_unnoticed() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 2, &config());
        world.restart(nodes[1]);

        join_restarted(world, nodes[0], nodes[1]);
    });
}

#[test]
fn a_join_waits_while_the_former_address_of_a_dead_seed_is_checked() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 2, &PoolConfig { map_size: 1 << 20, ..PoolConfig::wan(1) });
        world.crash(nodes[1]);
        world.run_until(SECOND * 300, |world| world.state(nodes[0], nodes[1]) == Some(State::Dead));
        world.restart_elsewhere(nodes[1]);

        join_restarted(world, nodes[0], nodes[1]);
    });
}

#[test]
fn a_join_waits_for_a_seed_that_still_loads_from_a_member_that_has_left() {
    for_each_seed(3, |world| {
        let [holder, seed, node] = world.spawn(3, &config())[..] else { unreachable!() };
        fill(world, holder, "key", 10);
        let slow = Quality::lan().with_latency(Latency::Uniform(SECOND / 10, SECOND / 5));
        world.set_quality_between(holder, seed, slow);
        world.join(seed, holder);
        world.run_until(SECOND, |world| world.state(seed, holder).is_some());
        world.leave(holder);
        world.run_until(SECOND, |world| world.state(seed, holder) == Some(State::Left));

        let join = world.join(node, seed);

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn a_join_gets_the_map_that_a_leaving_member_has_handed_to_another_newcomer() {
    for_each_seed(3, |world| {
        let (holder, seed) = holder_and_seed(world);
        let [heir, node] = world.spawn(2, &config())[..] else { unreachable!() };
        let [to_heir, _to_node] = [heir, node].map(|newcomer| {
            world.rule(move |packet: &Packet<'_>| match packet.carrier {
                Carrier::Stream if (packet.from, packet.to) == (holder, newcomer) => PacketFate::Drop,
                _ => PacketFate::Pass,
            })
        });
        world.join(heir, seed);
        let join = world.join(node, seed);
        world.run_for(SECOND * 3);
        drop(to_heir);
        // The heir's totals would show that it has the map.
        let _totals = world.rule(move |packet: &Packet<'_>| match packet.carrier {
            Carrier::Datagram if (packet.from, packet.to) == (heir, node) => PacketFate::Drop,
            _ => PacketFate::Pass,
        });

        let leave = world.leave(holder);
        exit_after(world, vec![(holder, leave)]);

        finish_joins(world, vec![(node, join)], |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn a_member_that_crashes_while_the_cluster_starts_does_not_slow_down_later_joins() {
    for_each_seed(2, |world| {
        let nodes = world.spawn(8, &config());
        let (seed, crashed) = (nodes[0], nodes[1]);
        world.join(crashed, seed);
        while world.state(seed, crashed).is_none() {
            assert!(!world.run_some(world.now() + SECOND, 1));
        }
        let _streams = world.rule(move |packet: &Packet<'_>| match packet.carrier {
            Carrier::Stream if packet.to == crashed => PacketFate::Drop,
            _ => PacketFate::Pass,
        });
        nodes[2..].iter().for_each(|&node| _ = world.join(node, seed));
        world.run_until(SECOND, |world| nodes[2..].iter().all(|&node| world.state(node, crashed).is_some()));
        world.crash(crashed);
        world.run_until(SECOND * 30, |world| nodes[2..].iter().all(|&node| map(world, node).is_complete()));

        let node = world.spawn(1, &config())[0];
        let join = world.join(node, seed);

        finish_joins(world, vec![(node, join)], |world, node| {
            assert!(world.machine(node).stats().map_comparisons <= 3);
        });
    });
}

#[test]
fn a_join_waits_for_a_seed_that_still_expects_the_member_with_the_map() {
    for_each_seed(5, |world| {
        let (holder, seed) = holder_and_seed(world);
        let [first, second] = world.spawn(2, &config())[..] else { unreachable!() };
        world.pause(holder);
        world.after(SECOND * 3 / 2, move |world| world.resume(holder));
        let early = world.join(first, seed);
        world.run_for(SECOND);

        let late = world.join(second, first);

        let joins = vec![(first, early), (second, late)];
        finish_joins(world, joins, |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn nodes_that_start_together_get_the_map_of_a_distant_seed() {
    for_each_seed(10, |world| {
        let nodes = world.spawn(4, &config());
        let [holder, one, two, follower] = nodes[..] else { unreachable!() };
        fill(world, holder, "key", 10);
        let latency = world.rng().up_to(SECOND / 5);
        for node in [one, two] {
            let far = Quality::lan().with_latency(Latency::Uniform(latency, latency * 2));
            world.set_quality_between(holder, node, far);
        }

        let seeds = [holder, one, two].map(|node| world.target(node));
        let mut joins = vec![(follower, world.join(follower, one))];
        for node in [one, two] {
            joins.push((node, world.task(node, |machine, now| machine.join(now, seeds.to_vec(), None))));
        }

        finish_joins(world, joins, |world, node| assert_eq!(map(world, node).len(), 10));
    });
}

#[test]
fn the_first_event_comes_after_one_attempt_although_the_next_has_begun() {
    for_each_seed(3, |world| {
        let seed = world.spawn(1, &config())[0];
        world.set_dns("seed", &[seed]);
        let _silence = world.isolate(seed);
        let config = PoolConfig {
            seeds: vec!["seed".to_owned()],
            reconnect_interval: SECOND * 2,
            min_hosts: 1,
            ..config()
        };

        let node = world.spawn(1, &config)[0];

        world.run_until(config.tcp_timeout + SECOND, |world| map(world, node).is_first_event_sent());
    });
}

#[test]
fn a_node_with_too_little_room_does_not_download_the_map_again_and_again() {
    for_each_seed(1, |world| {
        let seed = world.spawn(1, &PoolConfig { enable_compression: false, ..config() })[0];
        for number in 0..1000 {
            world.put(seed, &number.to_string(), &[0; 20_000], SHARED).unwrap();
        }
        world.set_dns("seed", &[seed]);

        let small = PoolConfig { map_size: 1 << 20, seeds: vec!["seed".to_owned()], ..config() };
        let node = world.spawn(1, &small)[0];
        world.run_for(SECOND * 600);

        let sent = world.machine(seed).stats().stream_bytes_sent;
        assert!(sent < 20_000_000, "{sent} bytes are more than the whole map");
        assert!(!map(world, node).is_complete());
    });
}

#[test]
fn the_first_event_comes_although_the_node_is_cut_off_while_it_loads() {
    for_each_seed(3, |world| {
        let old = pool(world, 30, &config());
        fill(world, old[0], "key", 10);
        world.set_quality(Quality::wan().with_loss(0.0));
        world.set_dns("seed", &old[..1]);
        let node =
            world.spawn(1, &PoolConfig { seeds: vec!["seed".to_owned()], min_hosts: 1, ..config() })[0];
        world.run_until(SECOND * 3, |world| world.machine(node).stats().map_comparisons > 0);

        let _firewall = world.rule(move |packet: &Packet<'_>| match packet.carrier {
            Carrier::Stream if packet.from == node => PacketFate::Drop,
            _ => PacketFate::Pass,
        });

        world.run_until(config().tcp_timeout * 3, |world| map(world, node).is_first_event_sent());
    });
}
