//! Processes that are proved to have ended cost an idle pool little, and are still found if they return.

use std::time::Duration;

use gossip_core::sim::HostId;
use gossip_core::sim::world::World;
use gossip_core::{PoolConfig, State};

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// Starts a worker every minute, and kills it half a minute later.
fn kill_workers(world: &mut World, seed: HostId, count: usize) -> Vec<HostId> {
    let mut workers = Vec::new();
    for _ in 0..count {
        let worker = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(worker, seed);
        world.run_for(MINUTE / 2);
        world.kill(worker);
        world.run_for(MINUTE / 2);
        workers.push(worker);
    }
    workers
}

/// The bytes and connections of a member in a second.
fn idle_traffic(world: &mut World, members: usize) -> (f64, f64) {
    let (before, span) = (world.report().traffic, MINUTE * 10);
    world.run_for(span);
    let after = world.report().traffic;
    let bytes = after.datagram_bytes + after.stream_bytes - before.datagram_bytes - before.stream_bytes;
    let each = |total: u64| total as f64 / members as f64 / span.as_secs_f64();
    (each(bytes), each(after.streams - before.streams))
}

/// Restarts the hosts, which join no member. Returns how long the pool needs to find them.
fn find_after_restart(world: &mut World, observer: HostId, hosts: &[HostId], limit: Duration) -> Duration {
    hosts.iter().for_each(|&host| world.restart(host));
    world
        .run_until(limit, |world| hosts.iter().all(|&host| world.state(observer, host) == Some(State::Alive)))
}

#[test]
#[ignore = "slow"]
fn an_hour_of_killed_workers_adds_little_idle_traffic() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        world.run_for(MINUTE);
        let (fresh, _) = idle_traffic(world, nodes.len());

        kill_workers(world, nodes[0], 60);
        world.run_for(MINUTE * 10);

        let (bytes, connections) = idle_traffic(world, nodes.len());
        assert!(bytes <= fresh * 1.5, "{bytes} bytes a second, and {fresh} at first");
        assert!(connections <= 0.2, "{connections} connections a second");
    });
}

#[test]
fn the_latest_crashed_members_are_found_within_the_interval_and_an_older_one_within_its_downtime() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        let workers = kill_workers(world, nodes[0], 10);
        world.run_for(MINUTE * 10);

        find_after_restart(world, nodes[0], &workers[..1], MINUTE * 20);
        find_after_restart(world, nodes[0], &workers[6..], SECOND * 35);
        // These are the latest now.
        find_after_restart(world, nodes[0], &workers[2..6], SECOND * 35);
    });
}

#[test]
fn killed_workers_delay_neither_a_partition_nor_the_address_of_a_join() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        let [seed, near, _, far, farther] = nodes[..] else { unreachable!() };
        world.run_for(MINUTE);
        world.kill(seed);
        world.run_for(SECOND * 5);
        let cut = world.partition(&[&nodes[1..3], &[far, farther]]);
        let cut_off = [world.isolate(far), world.isolate(farther)];
        kill_workers(world, near, 10);
        world.run_for(MINUTE * 10);

        drop((cut, cut_off));
        world.run_until(SECOND * 35, |world| world.converged());
        find_after_restart(world, near, &[seed], SECOND * 35);
    });
}
