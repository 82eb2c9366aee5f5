//! What commands of the application send, and what they leave behind.

use std::time::Duration;

use bytes::Bytes;

use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::{BroadcastMode, PoolConfig};
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn a_ping_whose_caller_gives_up_leaves_nothing_behind() {
    for_each_seed(1, |world| {
        let config = PoolConfig { queue_check_interval: Duration::ZERO, ..PoolConfig::lan(1) };
        let nodes = world.spawn(2, &config);
        let to = world.target(nodes[1]);
        world.crash(nodes[1]);

        let task = world.task(nodes[0], |machine, now| machine.ping(now, to, Some(3600 * SECOND)));
        world.run_for(SECOND);
        assert!(world.machine(nodes[0]).poll_timeout().is_some());
        world.command(nodes[0], |machine, _| machine.abandon(task));

        assert_eq!(world.machine(nodes[0]).poll_timeout(), None);
    });
}

/// Without gossip, updates travel with pings.
#[test]
fn the_longest_metadata_and_broadcasts_arrive_without_gossip() {
    let config = PoolConfig {
        push_pull_interval: Duration::ZERO,
        udp_buffer_size: 512,
        broadcast_mode: BroadcastMode::Plain,
        ..PoolConfig::lan(1)
    };
    let never = PoolConfig { gossip_interval: Duration::ZERO, ..config.clone() };
    let to_nobody = PoolConfig { gossip_nodes: 0, ..config };
    for config in [never, to_nobody] {
        for_each_seed(3, |world| {
            let nodes = cluster(world, 3, &config);

            let longest = world.machine(nodes[0]).meta_limit();
            assert!(longest > 256, "{longest}");
            world.update(nodes[0], Bytes::from(vec![b'm'; longest]));
            world.broadcast(nodes[1], b"to all").unwrap();
            let long = vec![b'b'; world.machine(nodes[2]).broadcast_limit()];
            world.broadcast(nodes[2], &long).unwrap();

            world.run_until(20 * SECOND, |world| {
                nodes.iter().all(|&node| world.belief(node, nodes[0]).unwrap().meta().len() == longest)
                    && [nodes[0], nodes[2]].iter().all(|&node| world.app(node).got(b"to all"))
                    && nodes[..2].iter().all(|&node| world.app(node).got(&long))
            });
        });
    }
}

#[test]
fn a_leave_that_runs_out_of_time_before_the_map_is_handed_over_says_so() {
    for_each_seed(1, |world| {
        let nodes = cluster(world, 2, &PoolConfig { map_size: 1000, ..PoolConfig::lan(1) });
        let _firewall = world.rule(|packet: &Packet<'_>| match packet.carrier {
            Carrier::Datagram => PacketFate::Pass,
            Carrier::Stream => PacketFate::Drop,
        });
        world.put(nodes[0], "key", b"1", gossip_core::Put::default()).unwrap();

        let task = world.task(nodes[0], |machine, now| machine.leave(now, Some(SECOND * 3 / 2)));
        world.run_for(SECOND * 2);

        assert!(matches!(world.outcome(nodes[0], task), Some(Outcome::TimedOut)));
    });
}
