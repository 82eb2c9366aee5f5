//! A member that responds over UDP, but that no connection reaches, is reported. A member that has failed isn't.

use std::time::Duration;

use gossip_core::sim::fabric::{Carrier, Packet, PacketFate, RuleGuard};
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Put};

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// Drops the segments from and to `host` that have at least `size` bytes.
fn drop_segments(world: &mut World, host: HostId, size: usize) -> RuleGuard {
    world.rule(move |packet: &Packet<'_>| {
        let is_meant = packet.carrier == Carrier::Stream && [packet.from, packet.to].contains(&host);
        if is_meant && packet.bytes.len() >= size { PacketFate::Drop } else { PacketFate::Pass }
    })
}

fn tcp_fails(world: &World, observer: HostId, member: HostId) -> bool {
    world.machine(observer).explain(world.now(), &world.name(member)).unwrap().tcp_fails
}

fn failures(world: &World, nodes: &[HostId]) -> u64 {
    nodes.iter().map(|&node| world.machine(node).stats().tcp_failures).sum()
}

fn with_map() -> PoolConfig {
    PoolConfig { map_size: 1 << 20, enable_compression: false, ..PoolConfig::lan(1) }
}

#[test]
fn a_member_that_misses_a_large_value_is_reported_until_tcp_returns() {
    // A firewall drops all segments, and a path with a small MTU only the large ones.
    for size in [0, 1000] {
        for_each_seed(3, |world| {
            let nodes = cluster(world, 3, &with_map());
            world.run_for(5 * SECOND);
            let fault = drop_segments(world, nodes[2], size);

            world.put(nodes[0], "blocked", &[7; 5000], Put::default()).unwrap();

            let is_reported = |world: &World| {
                nodes[..2].iter().any(|&it| tcp_fails(world, nodes[2], it) || tcp_fails(world, it, nodes[2]))
            };
            world.run_until(MINUTE, is_reported);
            // The alert needs a counter that keeps rising.
            for _ in 0..4 {
                let before = failures(world, &nodes);
                world.run_for(3 * MINUTE);
                assert!(failures(world, &nodes) > before);
            }
            assert!(!tcp_fails(world, nodes[0], nodes[1]) && !tcp_fails(world, nodes[1], nodes[0]));

            drop(fault);
            world.run_until(2 * MINUTE, |world| !is_reported(world));
            let before = failures(world, &nodes);
            world.run_for(5 * MINUTE);
            assert_eq!(failures(world, &nodes), before);
        });
    }
}

#[test]
fn an_idle_pool_notices_it_by_its_exchanges_of_state() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        let _firewall = drop_segments(world, nodes[4], 0);

        world.run_until(6 * MINUTE, |world| failures(world, &nodes[4..]) > 0);
    });
}

#[test]
fn partitions_pauses_and_crashes_are_not_mistaken_for_it() {
    for_each_seed(6, |world| {
        let nodes = cluster(world, 4, &with_map());
        for (round, seconds) in [3, 12, 25, 70].into_iter().enumerate() {
            let write = |world: &mut World, byte| {
                world.put(nodes[0], "value", &[byte + round as u8; 5000], Put::default()).unwrap();
                world.run_for(seconds * SECOND);
            };
            let partition = world.isolate(nodes[1]);
            write(world, 0);
            drop(partition);
            world.run_for(2 * MINUTE);

            world.pause(nodes[2]);
            write(world, 10);
            world.resume(nodes[2]);
            world.run_for(2 * MINUTE);

            world.crash(nodes[3]);
            write(world, 20);
            world.restart(nodes[3]);
            world.join_all(&nodes);
            world.run_for(2 * MINUTE);
        }

        assert_eq!(failures(world, &nodes), 0);
    });
}
