//! Waiting until a node has joined and loaded the map.

mod balancers;
mod evidence;
mod names;
mod parts;
mod refusals;
mod rolling;
mod seeds;

use std::time::Duration;

use gossip_core::internal::base::ids::PoolId;
use gossip_core::internal::pool::machine::Task;
use gossip_core::sim::HostId;
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;
use gossip_core::{CommandError, Key, Keyring, Outcome, PoolConfig, Put, Readiness, TaskId};

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);
const DEADLINE: Duration = Duration::from_secs(30);

/// A pod whose seed is a headless service.
fn pod() -> PoolConfig {
    PoolConfig { seeds: vec!["service".into()], map_size: 1 << 20, ..PoolConfig::lan(1) }
}

fn keyed(key: u8) -> PoolConfig {
    PoolConfig { keyring: Keyring::new([], Key::new(&[key; 16]).ok()).unwrap(), ..pod() }
}

/// A pod that has run for a while, and holds the only copy of an entry.
fn old_pod(world: &mut World) -> HostId {
    let old = world.spawn(1, &pod())[0];
    world.set_dns("service", &[old]);
    world.run_for(SECOND);
    world.put(old, "flag", b"on", Put::default()).unwrap();
    world.run_for(DEADLINE);
    old
}

fn begin(world: &mut World, host: HostId, timeout: Duration) -> (HostId, TaskId) {
    (host, world.begin_task(host, Task::Ready, Some(timeout)).unwrap())
}

fn result(world: &World, (host, task): (HostId, TaskId)) -> Option<Readiness> {
    world.outcome(host, task).and_then(Readiness::of)
}

/// Runs until the wait has ended, which must be within `limit`.
fn finish(world: &mut World, wait: (HostId, TaskId), limit: Duration) -> Readiness {
    world.run_until(limit, |world| result(world, wait).is_some());
    result(world, wait).unwrap()
}

fn wait(world: &mut World, host: HostId, timeout: Duration) -> Readiness {
    let wait = begin(world, host, timeout);
    finish(world, wait, timeout + SECOND)
}

fn has_flag(world: &World, host: HostId) -> bool {
    let map = world.machine(host).map().unwrap();
    map.is_complete() && map.get("flag").is_some()
}

#[test]
fn a_new_pod_is_ready_as_soon_as_it_has_the_map() {
    for_each_seed(10, |world| {
        let old = old_pod(world);
        let new = world.spawn(1, &pod())[0];
        world.set_dns("service", &[old, new]);

        let wait = begin(world, new, DEADLINE);

        assert_eq!(finish(world, wait, SECOND / 2), Readiness::Joined);
        assert!(has_flag(world, new));
    });
}

#[test]
fn a_first_pod_is_alone_at_the_deadline_and_joined_when_another_has_come() {
    for_each_seed(10, |world| {
        let first = world.spawn(1, &pod())[0];
        world.set_dns("service", &[first]);

        let wait = begin(world, first, DEADLINE);
        world.run_for(DEADLINE - SECOND);
        assert_eq!(result(world, wait), None);
        assert_eq!(finish(world, wait, SECOND * 2), Readiness::Alone);

        let second = world.spawn(1, &pod())[0];
        world.set_dns("service", &[first, second]);
        let wait = begin(world, first, DEADLINE);
        assert_eq!(finish(world, wait, SECOND * 3), Readiness::Joined);
    });
}

#[test]
fn without_seeds_there_is_nothing_to_wait_for_unless_some_were_just_added() {
    for_each_seed(3, |world| {
        let old = old_pod(world);
        let new = world.spawn(1, &PoolConfig { seeds: Vec::new(), ..pod() })[0];

        let wait = begin(world, new, DEADLINE);
        assert_eq!(result(world, wait), Some(Readiness::Alone));

        world.add_seeds(new, &[world.addr(old).to_string()]).unwrap();
        let wait = begin(world, new, DEADLINE);
        assert_eq!(finish(world, wait, SECOND), Readiness::Joined);
        assert!(has_flag(world, new));
    });
}

#[test]
fn pods_that_start_together_do_not_wait_for_the_deadline() {
    for_each_seed(10, |world| {
        for (count, map_size) in [(2, 1 << 20), (12, 1 << 20), (3, 0)] {
            let name = format!("service-{count}");
            let pods = world.spawn(count, &PoolConfig { seeds: vec![name.clone()], map_size, ..pod() });
            let waits: Vec<_> = pods.iter().map(|&pod| begin(world, pod, DEADLINE)).collect();
            world.run_for(SECOND * 2);
            world.set_dns(&name, &pods);

            world.run_until(SECOND * 5, |world| waits.iter().all(|&wait| result(world, wait).is_some()));

            assert!(waits.iter().all(|&wait| result(world, wait) == Some(Readiness::Joined)));
        }
    });
}

#[test]
fn a_name_that_lists_only_the_pod_itself_is_resolved_again_every_second() {
    for_each_seed(10, |world| {
        let old = old_pod(world);
        let new = world.spawn(1, &pod())[0];
        let hidden = world.partition(&[&[old], &[new]]);
        world.set_dns("service", &[new]);

        let wait = begin(world, new, DEADLINE);
        world.run_for(SECOND * 20);
        assert_eq!(result(world, wait), None);
        drop(hidden);
        world.set_dns("service", &[old, new]);

        // The old pod is trying to join too, and waits two seconds for that before it supplies the map.
        assert_eq!(finish(world, wait, SECOND * 4), Readiness::Joined);
        assert!(has_flag(world, new));
    });
}

#[test]
fn a_seed_that_refuses_connections_is_tried_every_second() {
    for_each_seed(10, |world| {
        let config = PoolConfig { seeds: Vec::new(), reconnect_interval: Duration::ZERO, ..pod() };
        let seed = world.spawn(1, &config)[0];
        world.set_dns("service", &[seed]);
        world.crash(seed);
        let new = world.spawn(1, &PoolConfig { seeds: pod().seeds, ..config })[0];

        let wait = begin(world, new, DEADLINE);
        world.run_for(SECOND * 20);
        world.restart(seed);
        world.put(seed, "flag", b"on", Put::default()).unwrap();

        assert_eq!(finish(world, wait, SECOND * 3 / 2), Readiness::Joined);
        assert!(has_flag(world, new));
    });
}

#[test]
fn new_pods_that_find_each_other_first_wait_for_the_pod_with_the_map() {
    for_each_seed(20, |world| {
        let old = old_pod(world);
        let new = world.spawn(2, &pod());
        world.set_dns("service", &[old, new[0], new[1]]);
        let blocked = world.partition(&[&[old], &new]);

        let waits: Vec<_> = new.iter().map(|&pod| begin(world, pod, DEADLINE)).collect();
        world.run_for(SECOND * 5);
        drop(blocked);

        world.run_until(SECOND * 10, |world| {
            assert!(waits.iter().all(|&wait| result(world, wait).is_none() || has_flag(world, wait.0)));
            waits.iter().all(|&wait| result(world, wait) == Some(Readiness::Joined))
        });
    });
}

#[test]
fn a_seed_that_stays_down_delays_only_the_first_nodes() {
    for_each_seed(10, |world| {
        let [down, first, second] = world.spawn(3, &pod())[..] else { unreachable!() };
        world.crash(down);
        world.set_dns("service", &[down, first, second]);

        let wait = begin(world, second, DEADLINE);
        assert_eq!(finish(world, wait, SECOND * 12), Readiness::Joined);

        world.put(first, "flag", b"on", Put::default()).unwrap();
        let third = world.spawn(1, &pod())[0];
        let wait = begin(world, third, DEADLINE);
        assert_eq!(finish(world, wait, SECOND), Readiness::Joined);
        assert!(has_flag(world, third));
    });
}

#[test]
fn a_node_that_cannot_load_the_map_is_incomplete() {
    for_each_seed(3, |world| {
        let old = old_pod(world);
        world.put(old, "large", &[7; 500_000], Put::default()).unwrap();
        let small = world.spawn(1, &PoolConfig { map_size: 65536, ..pod() })[0];

        let wait = begin(world, small, SECOND * 10);

        assert_eq!(finish(world, wait, SECOND * 11), Readiness::Incomplete);
    });
}

#[test]
fn a_node_stays_ready_through_a_partition_but_not_after_a_leave() {
    for_each_seed(5, |world| {
        let old = old_pod(world);
        let new = world.spawn(1, &pod())[0];
        let wait = begin(world, new, DEADLINE);
        assert_eq!(finish(world, wait, SECOND), Readiness::Joined);

        let _partition = world.partition(&[&[old], &[new]]);
        world.run_until(DEADLINE * 2, |world| world.machine(new).stats().isolated > 0);
        let wait = begin(world, new, Duration::ZERO);
        assert_eq!(result(world, wait), Some(Readiness::Joined));

        world.leave(new);
        let refused = world.begin_task(new, Task::Ready, None);
        assert!(matches!(refused, Err(CommandError::HasLeft)));
    });
}

#[test]
fn a_leave_cancels_the_wait_and_is_not_undone_by_it() {
    for_each_seed(20, |world| {
        old_pod(world);
        world.set_quality(Quality::wan());
        let new = world.spawn(1, &pod())[0];
        let (_, task) = begin(world, new, DEADLINE);
        world.run_until(DEADLINE, |world| world.machine(new).members().count() > 1);

        world.leave(new);
        world.run_for(SECOND * 5);

        assert!(matches!(world.outcome(new, task), Some(Outcome::Cancelled)));
        assert!(world.machine(new).has_left());
    });
}
