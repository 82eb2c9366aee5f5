//! Cold starts of workers that lack CPU time.

use gossip_core::sim::World;

use super::fleet::{Fleet, SECOND};
use super::processors::Processors;
use crate::for_each_seed;

/// All workers share `cores`. However slow they are, each opens about as many connections as with CPU time to spare.
fn start(world: &mut World, hosts: usize, per_host: usize, cores: f64) {
    let mut fleet = Fleet::new(world, hosts, per_host);
    (fleet.processors, fleet.patience) = (Some(Processors::new(cores)), 120 * SECOND);

    fleet.cold_start();

    let (sent, size, most) = (fleet.sent(), fleet.size() as f64, fleet.take_most_connections());
    println!("starved | {size} | {cores} | {:?} | {sent:.0?} | {most}", fleet.world.now());
    assert!(sent.connections / size <= 2.0 * (2 * (hosts + per_host) + 20) as f64, "{sent:?}");
    assert!(most <= 256, "a worker had {most} connections");
    assert_eq!(fleet.world.false_alarms(), 0);
}

#[test]
#[ignore = "slow"]
fn workers_with_a_tenth_of_a_core_finish_their_cold_start() {
    for_each_seed(3, |world| start(world, 8, 4, 0.1));
}

#[test]
#[ignore = "make test-release"]
fn many_workers_with_half_a_core_finish_their_cold_start() {
    for_each_seed(1, |world| start(world, 15, 8, 0.5));
}
