//! A node that was declared dead while it kept running gets an event when it returns.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);

fn notified(world: &World, nodes: &[HostId]) -> Vec<bool> {
    nodes.iter().map(|&node| !world.app(node).declared_dead.is_empty()).collect()
}

fn recover(world: &mut World) {
    world.run_until(300 * SECOND, World::converged);
    world.run_for(5 * SECOND);
}

#[test]
fn each_pause_that_ends_in_a_death_is_reported_and_a_short_one_is_not() {
    for_each_seed(30, |world| {
        let count = 2 + world.rng().below(5);
        let nodes = cluster(world, count, &PoolConfig::lan(1));
        for (pause, events) in [(2, 0), (40, 1), (600, 1), (2, 0)] {
            let before = world.app(nodes[0]).declared_dead.len();
            world.pause(nodes[0]);
            world.run_for(pause * SECOND);
            world.resume(nodes[0]);
            recover(world);

            assert_eq!(world.app(nodes[0]).declared_dead.len() - before, events, "after {pause} s");
        }
        assert!(!notified(world, &nodes[1..]).contains(&true));
    });
}

#[test]
fn only_the_node_that_was_cut_off_is_notified_however_long_that_lasted() {
    for_each_seed(40, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        world.run_for(5 * SECOND);
        let cut = world.isolate(nodes[0]);
        world.run_until(60 * SECOND, |world| world.state(nodes[1], nodes[0]) == Some(State::Dead));
        let longer = [0, 20, 300][world.rng().below(3)];
        world.run_for(longer * SECOND);
        drop(cut);
        recover(world);

        assert_eq!(notified(world, &nodes), [true, false, false, false]);
    });
}

#[test]
fn both_sides_of_a_partition_are_notified_although_datagrams_are_lost() {
    for_each_seed(30, |world| {
        let nodes = cluster(world, 6, &PoolConfig::lan(1));
        let cut = world.partition(&[&nodes[..3], &nodes[3..]]);
        world.run_for(200 * SECOND);
        world.set_quality(Quality::lan().with_loss(0.1));
        drop(cut);
        recover(world);

        assert_eq!(notified(world, &nodes), [true; 6]);
    });
}

#[test]
fn the_death_of_an_earlier_process_is_not_reported() {
    for_each_seed(50, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        for _ in 0..world.rng().below(3) {
            world.update(nodes[0], "new");
        }
        world.run_for(SECOND);
        world.crash(nodes[0]);
        let down = world.rng().up_to(50 * SECOND);
        world.run_for(down);
        world.restart(nodes[0]);
        world.join(nodes[0], nodes[1]);
        recover(world);
        world.run_for(60 * SECOND);

        assert_eq!(notified(world, &nodes), [false; 4]);
    });
}
