//! Many members that fail at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::fabric::{Packet, PacketFate};
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);

/// Numbers of members, and of survivors among them.
const POOLS: [(usize, usize); 9] =
    [(4, 2), (6, 3), (10, 2), (23, 3), (23, 18), (50, 2), (50, 5), (50, 25), (50, 42)];

fn pool(world: &mut World, count: usize) -> Vec<HostId> {
    let nodes = world.spawn(count, &PoolConfig::lan(1));
    world.acquaint(&nodes);
    let phase = world.rng().up_to(3 * SECOND);
    world.run_for(SECOND + phase);
    nodes
}

fn list_only_each_other(world: &World, survivors: &[HostId]) -> bool {
    survivors.iter().all(|&node| {
        let members = world.machine(node).stats().members;
        members[State::Alive as usize] + members[State::Suspect as usize] == survivors.len() as u64
    })
}

fn deaths_among(world: &World, nodes: &[HostId]) -> usize {
    let mut deaths = 0;
    for &observer in nodes {
        for &subject in nodes {
            let news = world.app(observer).news_of(&world.name(subject));
            deaths += news.iter().filter(|news| matches!(news, News::Left(_))).count();
        }
    }
    deaths
}

#[test]
#[ignore = "slow"]
fn killed_processes_are_all_found_within_15_seconds() {
    for (count, surviving) in POOLS.into_iter().chain([(3, 1), (21, 1), (50, 1)]) {
        for_each_seed(5, |world| {
            let nodes = pool(world, count);
            let (survivors, killed) = nodes.split_at(surviving);

            for &node in killed {
                world.crash(node);
            }

            let took = world.run_until(60 * SECOND, |world| list_only_each_other(world, survivors));
            assert!(took <= 15 * SECOND, "{surviving} of {count}: {took:?}");
            assert_eq!(deaths_among(world, survivors), 0);
        });
    }
}

#[test]
#[ignore = "slow"]
fn silent_hosts_are_all_found_within_20_seconds() {
    for (count, surviving) in POOLS {
        for_each_seed(5, |world| {
            let nodes = pool(world, count);
            let (survivors, silent) = nodes.split_at(surviving);

            let _cut = world.partition(&[survivors, silent]);
            for &node in silent {
                world.crash(node);
            }

            let took = world.run_until(60 * SECOND, |world| list_only_each_other(world, survivors));
            assert!(took <= 20 * SECOND, "{surviving} of {count}: {took:?}");
            assert_eq!(deaths_among(world, survivors), 0);
        });
    }
}

#[test]
fn a_node_to_which_no_host_responds_waits_30_to_40_seconds() {
    for count in [3, 20, 50] {
        for_each_seed(3, |world| {
            let nodes = pool(world, count);

            let _cut = world.isolate(nodes[0]);

            world.run_for(30 * SECOND);
            assert_eq!(world.machine(nodes[0]).stats().swim.deaths, 0);
            world.run_until(10 * SECOND, |world| list_only_each_other(world, &nodes[..1]));
        });
    }
}

#[test]
fn a_second_wave_of_failures_is_found_as_quickly_as_the_first() {
    for_each_seed(10, |world| {
        let nodes = pool(world, 30);
        for &node in &nodes[15..] {
            world.crash(node);
        }
        let pause = world.rng().up_to(15 * SECOND);
        world.run_for(pause);

        for &node in &nodes[2..15] {
            world.crash(node);
        }

        let took = world.run_until(60 * SECOND, |world| list_only_each_other(world, &nodes[..2]));
        assert!(took <= 15 * SECOND, "{took:?} after a pause of {pause:?}");
    });
}

#[test]
fn the_health_score_of_a_lone_survivor_recovers() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 21);

        for &node in &nodes[1..] {
            world.crash(node);
        }
        world.run_for(20 * SECOND);

        assert_eq!(world.machine(nodes[0]).health(), 0);
    });
}

#[test]
fn packet_loss_costs_no_survivor_its_membership() {
    for_each_seed(10, |world| {
        let nodes = pool(world, 30);
        world.set_quality(Quality::lan().with_loss(0.1));

        for &node in &nodes[4..] {
            world.crash(node);
        }

        world.run_until(25 * SECOND, |world| list_only_each_other(world, &nodes[..4]));
        world.run_for(30 * SECOND);
        assert_eq!(deaths_among(world, &nodes[..4]), 0);
    });
}

/// Two nodes can't confirm each other's suspicions enough, so only the roll call could declare the others dead.
#[test]
fn two_nodes_that_are_cut_off_for_12_seconds_keep_all_members() {
    for_each_seed(10, |world| {
        let nodes = pool(world, 30);
        let (few, most) = nodes.split_at(2);

        let cut = world.partition(&[few, most]);
        world.run_for(12 * SECOND);
        let deaths: u64 = few.iter().map(|&node| world.machine(node).stats().swim.deaths).sum();
        drop(cut);
        world.run_for(30 * SECOND);

        assert_eq!((deaths, deaths_among(world, most)), (0, 0));
    });
}

#[test]
fn a_partition_of_three_seconds_causes_no_death() {
    for_each_seed(10, |world| {
        let nodes = pool(world, 30);

        let cut = world.partition(&[&nodes[..15], &nodes[15..]]);
        world.run_for(3 * SECOND);
        drop(cut);
        world.run_for(40 * SECOND);

        assert_eq!(deaths_among(world, &nodes), 0);
    });
}

#[test]
#[ignore = "slow"]
fn one_failure_in_a_large_pool_causes_few_pings() {
    for_each_seed(2, |world| {
        let nodes = world.spawn_crowd(500, &PoolConfig { enable_compression: false, ..PoolConfig::lan(1) });
        world.acquaint(&nodes);
        world.run_for(SECOND);
        let pings = Arc::new(AtomicU64::new(0));
        let counted = Arc::clone(&pings);
        let _rule = world.rule(move |packet: &Packet<'_>| {
            // Each ping contains this key. The datagrams are neither compressed nor encrypted.
            if packet.bytes.windows(10).any(|bytes| bytes == b"SourceNode") {
                counted.fetch_add(1, Ordering::Relaxed);
            }
            PacketFate::Pass
        });

        world.crash(nodes[0]);
        world.run_for(20 * SECOND);

        assert!(world.all_see(nodes[0], State::Dead));
        let pings = pings.load(Ordering::Relaxed);
        let probes = 499 * 20;
        // Each member pings a node four times before it accepts its death.
        let checks = 499 * 4;
        assert!((probes..probes + checks + 600).contains(&pings), "{pings}");
    });
}
