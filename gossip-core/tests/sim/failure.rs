//! Failed members are detected, and healthy members are not declared dead.

mod together;

use std::sync::Mutex;
use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::bounds;
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

#[test]
#[ignore = "slow: make test-release"]
fn a_crashed_node_is_found_by_all() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 200, &PoolConfig::lan(1));

        world.crash(nodes[7]);
        let bound = bounds::detection(world.tuning(nodes[0]), nodes.len());
        world.run_until(bound, |world| world.all_see(nodes[7], State::Dead));

        let report = world.report();
        let (least, _) = bounds::suspicion(world.tuning(nodes[0]), nodes.len());
        let median = report.detections[0].median().unwrap();
        assert!(median >= least, "the suspicion ran out early: {report}");
        assert!(median <= least + Duration::from_secs(10), "too few confirmed the suspicion: {report}");
        assert_eq!(report.false_alarms, 0, "{report}");
    });
}

#[test]
#[ignore = "slow"]
fn many_nodes_crashing_at_once_are_all_found() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 60, &PoolConfig::lan(1));

        for &node in &nodes[40..] {
            world.crash(node);
        }
        // A third of the relays is gone as well, and a doubting node probes more slowly.
        let bound = bounds::agreement(world.tuning(nodes[0]), nodes.len());
        world.run_until(bound, |world| nodes[40..].iter().all(|&node| world.all_see(node, State::Dead)));

        assert_eq!(world.false_alarms(), 0);
        assert!(world.converged());
    });
}

#[test]
fn the_last_of_two_finds_the_other_gone() {
    for_each_seed(4, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));

        world.crash(nodes[1]);
        let bound = bounds::detection(world.tuning(nodes[0]), 2);

        world.run_until(bound, |world| world.state(nodes[0], nodes[1]) == Some(State::Dead));
    });
}

#[test]
fn the_dead_are_forgotten_in_the_end() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));

        world.crash(nodes[7]);
        world.run_until(2 * MINUTE, |world| world.all_see(nodes[7], State::Dead));
        let found = world.now();
        world.run_until(5 * MINUTE, |world| world.all_forgot(nodes[7]));

        assert!(world.now().since(found) + Duration::from_secs(1) > Duration::from_secs(30));
    });
}

#[test]
#[ignore = "slow: make test-release"]
fn a_quiet_cluster_of_200_stays_quiet() {
    for_each_seed(1, |world| {
        let nodes = cluster(world, 200, &PoolConfig::lan(1));

        world.run_for(5 * MINUTE);

        let report = world.report();
        assert_eq!((report.suspicions, report.false_alarms), (0, 0), "{report}");
        assert!(world.agreed());
        assert!(nodes.iter().all(|&node| world.machine(node).health() == 0));
        // This includes the announcements of 200 simultaneous joins.
        assert!(report.bytes_per_node_second() < 600.0, "{report}");
    });
}

/// Those that left confirm no suspicion, so nobody waits for them.
#[test]
fn a_crash_is_found_in_the_usual_time_after_others_have_left() {
    for (count, leaving, suspicion_mult) in [(4, 1, 4), (6, 3, 4), (6, 1, 6)] {
        let all = Mutex::new(Vec::new());
        for_each_seed(200, |world| {
            let config = PoolConfig { suspicion_mult, ..PoolConfig::lan(1) };
            let nodes = world.spawn(count, &config);
            world.acquaint(&nodes);
            world.run_for(SECOND);
            let (staying, departing) = nodes.split_at(count - leaving);
            departing.iter().for_each(|&node| _ = world.leave(node));
            world.run_for(SECOND);
            departing.iter().for_each(|&node| world.crash(node));
            world.run_for(3 * SECOND);

            world.crash(staying[1]);
            let took = world.run_until(MINUTE, |world| world.all_see(staying[1], State::Dead));
            all.lock().unwrap().push(took);
        });

        let mut took = all.into_inner().unwrap();
        took.sort();
        let median = took[took.len() / 2];
        println!("{leaving} of {count} have left: {median:?}, at most {:?}", took.last());
        assert!(median < SECOND * (suspicion_mult + 3), "{median:?}");
    }
}

/// The seed is the only node that lists it, so no other one probes it.
#[test]
fn a_node_that_fails_just_after_its_join_is_found_in_the_usual_time() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 6, &PoolConfig::lan(1));
        world.run_for(5 * SECOND);
        let newcomer = world.spawn(1, &PoolConfig::lan(1))[0];
        let _cuts: Vec<_> = nodes[1..].iter().map(|&node| world.cut(newcomer, node)).collect();
        world.join(newcomer, nodes[0]);
        world.run_until(SECOND, |world| world.state(nodes[0], newcomer).is_some());

        let _off = world.isolate(newcomer);
        world.run_until(MINUTE, |world| world.state(nodes[0], newcomer) == Some(State::Suspect));
        assert!(nodes[1..].iter().all(|&node| world.state(node, newcomer).is_none()));

        let took = world.run_until(MINUTE, |world| world.state(nodes[0], newcomer) == Some(State::Dead));
        assert!((SECOND * 39 / 10..6 * SECOND).contains(&took), "{took:?}");
    });
}

#[test]
fn all_members_of_a_small_pool_learn_of_a_silent_one_together() {
    for_each_seed(10, |world| {
        let nodes = cluster(world, 8, &PoolConfig::lan(1));
        let (&silent, others) = nodes.split_last().unwrap();
        let is_dead_for = |world: &World, node| world.state(node, silent) == Some(State::Dead);
        world.pause(silent);

        let first = world.run_until(MINUTE, |world| others.iter().any(|&node| is_dead_for(world, node)));
        let rest = world.run_until(MINUTE, |world| others.iter().all(|&node| is_dead_for(world, node)));

        // A member that still has to check the report needs a `probe_timeout` more.
        assert!(first >= 5 * SECOND && rest < SECOND / 4, "{first:?}, and then {rest:?}");
    });
}
