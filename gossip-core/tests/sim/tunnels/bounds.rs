//! Tunnels stay within their descriptors and their memory, and count what they drop.

use std::cell::Cell;
use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};

use super::{MINUTE, NOTICED, SECOND, block_all, pool_without_udp, spread_metadata, stats, sum};
use crate::for_each_seed;

#[test]
fn a_pool_with_more_members_than_tunnels_takes_turns_and_still_spreads_news_at_once() {
    for_each_seed(3, |world| {
        let nodes = world.spawn(20, &PoolConfig::lan(1));
        for &node in &nodes {
            world.set_descriptors(node, 64);
            world.restart(node);
        }
        world.join_all(&nodes);
        world.run_until_agreed();
        let _firewall = block_all(world);
        world.run_for(NOTICED);

        spread_metadata(world, nodes[0], &nodes, SECOND / 2);
        let (most, end) = (Cell::new(0), world.now() + 3 * SECOND);
        world.update(nodes[0], "again");
        world.run_until(MINUTE, |world| {
            let stats = stats(world, nodes[0]);
            most.set(stats.tunnels_outbound.max(stats.tunnels_inbound).max(most.get()));
            world.now() >= end
        });
        world.run_for(MINUTE);

        assert_eq!(most.get(), 64 / 16);
        assert!(stats(world, nodes[0]).tunnels_crowded_out > 0);
        assert_eq!(sum(world, &nodes, |it| it.swim.suspicions), 0);
    });
}

#[test]
fn a_flood_for_a_frozen_member_takes_little_memory_and_every_datagram_is_counted() {
    for_each_seed(2, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 3, &PoolConfig::lan(1));
        world.pause(nodes[1]);

        for _ in 0..2000 {
            world.send(nodes[0], nodes[1], &[7; 1000]).unwrap();
        }
        assert!(stats(world, nodes[0]).tunnel_bytes <= 128 << 10);
        world.send(nodes[0], nodes[2], b"for a healthy member").unwrap();
        world.run_until(SECOND / 10, |world| world.app(nodes[2]).got(b"for a healthy member"));
        world.run_for(2 * SECOND);

        let stats = stats(world, nodes[0]);
        assert!(stats.tunnel_datagrams_dropped >= 2000, "{}", stats.tunnel_datagrams_dropped);
        assert!(stats.tunnel_bytes < 10_000, "{}", stats.tunnel_bytes);
    });
}

#[test]
fn a_steady_stream_of_datagrams_loses_none() {
    for_each_seed(2, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 2, &PoolConfig::lan(1));

        for _ in 0..100 {
            (0..20).for_each(|_| world.send(nodes[0], nodes[1], &[7; 1000]).unwrap());
            world.run_for(SECOND / 100);
        }

        assert_eq!(world.app(nodes[1]).messages.len(), 2000);
        assert_eq!(stats(world, nodes[0]).tunnel_datagrams_dropped, 0);
    });
}

#[test]
fn nothing_remains_of_a_member_that_has_left() {
    for_each_seed(2, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 2, &PoolConfig::lan(1));

        let leave = world.leave(nodes[1]);
        world.run_until(SECOND, |world| world.outcome(nodes[1], leave).is_some());
        world.crash(nodes[1]);
        world.run_for(2 * MINUTE);

        let before = stats(world, nodes[0]);
        world.run_for(MINUTE);
        assert_eq!((before.tunnels_outbound, before.tunnels_inbound, before.tunnel_bytes), (0, 0, 0));
        assert_eq!(stats(world, nodes[0]).packets_sent, before.packets_sent);
    });
}

#[test]
fn a_burst_on_a_slow_link_keeps_its_tunnel() {
    for_each_seed(2, |world| {
        let config = PoolConfig { enable_compression: false, ..PoolConfig::lan(1) };
        let (nodes, _firewall) = pool_without_udp(world, 2, &config);
        world.set_send_buffer(4 << 10);
        let (sender, mut free_at) = (nodes[0], world.now());
        // 500 kbit/s, so the burst takes 1.6 s. That is longer than the time for a confirmation.
        let _slow = world.rule(move |packet: &Packet<'_>| {
            if packet.from != sender || packet.carrier != Carrier::Stream {
                return PacketFate::Pass;
            }
            free_at = free_at.max(packet.sent) + Duration::from_micros(16 * packet.bytes.len() as u64);
            PacketFate::Deliver(free_at.since(packet.sent))
        });
        let before = stats(world, sender);

        (0..100).for_each(|_| world.send(sender, nodes[1], &[7; 1000]).unwrap());
        world.run_for(4 * SECOND);

        let after = stats(world, sender);
        assert_eq!(world.app(nodes[1]).messages.len(), 100);
        assert_eq!(after.tunnels_opened, before.tunnels_opened);
        assert_eq!(after.tunnel_datagrams_dropped, before.tunnel_datagrams_dropped);
    });
}
