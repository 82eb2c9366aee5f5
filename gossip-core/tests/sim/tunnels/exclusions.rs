//! The nodes that get no tunnel.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::sim::HostId;
use gossip_core::sim::app::{Habit, Script};
use gossip_core::sim::world::World;

use super::{MINUTE, SECOND, block_all, pool_without_udp, spread_metadata, stats, sum};
use crate::{cluster, for_each_seed};

/// Whether a datagram of the application arrives.
fn arrives(world: &mut World, from: HostId, to: HostId) -> bool {
    let message = format!("{:?}", world.now());
    world.send(from, to, message.as_bytes()).unwrap();
    world.run_for(SECOND);
    world.app(to).got(message.as_bytes())
}

#[test]
fn a_node_without_tcp_pings_opens_no_tunnel() {
    for_each_seed(2, |world| {
        let mut nodes = world.spawn(1, &PoolConfig { disable_tcp_pings: true, ..PoolConfig::lan(1) });
        nodes.extend(world.spawn(3, &PoolConfig::lan(1)));
        world.join_all(&nodes);
        world.run_until_agreed();

        let _firewall = block_all(world);
        world.run_for(MINUTE);

        assert!(stats(world, nodes[0]).tunnel_datagrams_received > 0);
        assert_eq!(stats(world, nodes[0]).tunnels_opened, 0);
    });
}

#[test]
fn a_member_that_is_excluded_from_tcp_pings_gets_no_datagram_over_tcp() {
    for_each_seed(2, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 4, &PoolConfig::lan(1));
        assert!(arrives(world, nodes[0], nodes[1]));

        let excluded = [world.name(nodes[1])].into();
        world.command(nodes[0], |machine, _| machine.disable_tcp_pings_for(excluded));

        assert!(!arrives(world, nodes[0], nodes[1]));
        assert!(arrives(world, nodes[0], nodes[2]));
    });
}

#[test]
fn the_application_is_asked_before_each_tunnel() {
    let (least, most) = (Duration::from_millis(1), Duration::from_millis(20));
    for (habit, has_tunnels) in
        [(Habit::Grants { least, most }, true), (Habit::Refuses { least, most }, false)]
    {
        for_each_seed(2, |world| {
            let script = Script { allow_stream_ping: Some(habit), ..Script::default() };
            let mut nodes = world.spawn_with(1, &PoolConfig::lan(1), &script);
            nodes.extend(world.spawn(3, &PoolConfig::lan(1)));
            world.join_all(&nodes);
            world.run_until_agreed();

            let _firewall = block_all(world);
            world.run_for(20 * SECOND);

            assert_eq!(stats(world, nodes[0]).tunnels_opened > 0, has_tunnels);
            assert_eq!(arrives(world, nodes[0], nodes[1]), has_tunnels);
        });
    }
}

#[test]
fn older_versions_stay_members_and_are_seldom_asked_for_a_tunnel() {
    for_each_seed(3, |world| {
        let nodes = world.spawn(6, &PoolConfig::lan(1));
        let (new, old) = nodes.split_at(4);
        for &node in old {
            world.set_tunnels(node, false);
        }
        // Without links, it responds to a hello as Go does.
        world.set_links(old[1], false);
        old.iter().for_each(|&node| world.restart(node));
        world.join_all(&nodes);
        world.run_until_agreed();

        let _firewall = block_all(world);
        world.run_for(2 * MINUTE);

        spread_metadata(world, new[0], new, SECOND);
        world.broadcast(new[0], b"over the older way").unwrap();
        world.run_until(10 * SECOND, |world| old.iter().all(|&it| world.app(it).got(b"over the older way")));
        assert!(sum(world, new, |it| it.tunnels_opened) <= 4 * (3 + 2 * 2));
        assert_eq!(sum(world, new, |it| it.tunnels_outbound), 4 * 3);
        assert_eq!(
            sum(world, old, |it| it.messages_received),
            2,
            "no datagram has passed as a reliable message"
        );
        assert_eq!(sum(world, &nodes, |it| it.swim.suspicions), 0);
    });
}

#[test]
fn a_datagram_for_a_node_that_is_no_member_stays_on_udp() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        let stranger = world.spawn(1, &PoolConfig::lan(1))[0];
        let _firewall = block_all(world);
        world.run_for(10 * SECOND);

        assert!(!arrives(world, nodes[0], stranger));
        assert_eq!(stats(world, stranger).streams_accepted, 0);
    });
}
