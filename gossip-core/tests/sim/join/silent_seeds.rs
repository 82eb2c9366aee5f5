//! Seeds that neither respond nor refuse the connection.

use std::time::Duration;

use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::sim::HostId;
use gossip_core::sim::app::{Habit, Script};
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);

/// Returns how long the join took, and the numbers of seeds that were reached and that failed.
fn join(world: &mut World, node: HostId, seeds: &[HostId]) -> (Duration, usize, usize) {
    let seeds = seeds.iter().map(|&seed| world.target(seed)).collect();
    let task = world.task(node, |machine, now| machine.join(now, seeds, None));
    let took = world.run_until(60 * SECOND, |world| world.outcome(node, task).is_some());
    let Some(Outcome::Join(report)) = world.outcome(node, task) else { panic!("no report") };
    (took, report.reached.len(), report.failed.len())
}

fn paused(world: &mut World, count: usize) -> Vec<HostId> {
    let hosts = world.spawn(count, &PoolConfig::lan(1));
    for &host in &hosts {
        world.pause(host);
    }
    hosts
}

#[test]
fn a_join_waits_two_more_seconds_once_a_member_has_responded() {
    for (silent, map_size) in [(1, 0), (1, 1 << 20), (30, 0)] {
        for_each_seed(4, |world| {
            let config = PoolConfig { map_size, ..PoolConfig::lan(1) };
            let mut seeds = cluster(world, 2, &config);
            seeds.extend(paused(world, silent));
            let _off = world.isolate(seeds[2]);
            let node = world.spawn(1, &config)[0];

            let (took, reached, failed) = join(world, node, &seeds);

            assert!((2 * SECOND..3 * SECOND).contains(&took), "{took:?}");
            assert_eq!((reached, failed), (2, silent));
        });
    }
}

#[test]
fn silent_seeds_do_not_hold_up_those_that_are_listed_after_them() {
    for_each_seed(4, |world| {
        let mut seeds = paused(world, 10);
        seeds.extend(world.spawn(1, &PoolConfig::lan(1)));
        let node = world.spawn(1, &PoolConfig::lan(1))[0];

        let (took, reached, failed) = join(world, node, &seeds);

        assert!(took < 5 * SECOND, "{took:?}");
        assert_eq!((reached, failed), (1, 10));
    });
}

#[test]
fn a_node_that_has_only_reached_itself_keeps_waiting() {
    for_each_seed(4, |world| {
        let slow = paused(world, 1)[0];
        world.after(6 * SECOND, move |world| world.resume(slow));
        let node = world.spawn(1, &PoolConfig::lan(1))[0];

        let (_, reached, failed) = join(world, node, &[node, slow]);

        assert_eq!((reached, failed), (2, 0));
    });
}

#[test]
fn many_slow_seeds_that_respond_are_all_reached() {
    for_each_seed(2, |world| {
        let slow = Some(Habit::Grants { least: SECOND / 2, most: SECOND * 3 / 4 });
        let script = Script { local_state: slow, ..Script::default() };
        let seeds = world.spawn_with(48, &PoolConfig::lan(1), &script);
        world.acquaint(&seeds);
        let node = world.spawn(1, &PoolConfig::lan(1))[0];

        let (took, reached, failed) = join(world, node, &seeds);

        assert!(took > 3 * SECOND, "{took:?}");
        assert_eq!((reached, failed), (48, 0));
    });
}
