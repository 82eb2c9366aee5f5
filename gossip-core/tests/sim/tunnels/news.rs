//! When tunnels open and close, and how quickly news travels through them.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::link::Quality;

use super::{
    MINUTE, NOTICED, SECOND, block_all, drop_datagrams, pool_without_udp, spread_metadata, stats, sum,
};
use crate::{cluster, for_each_seed};

const AT_ONCE: Duration = Duration::from_millis(50);

#[test]
fn changes_leaves_and_crashes_are_known_at_once_without_udp() {
    for_each_seed(3, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 20, &PoolConfig::lan(1));

        spread_metadata(world, nodes[0], &nodes, AT_ONCE);
        world.leave(nodes[1]);
        world.run_until(SECOND, |world| world.all_see(nodes[1], State::Left));
        world.crash(nodes[1]);
        world.run_for(10 * SECOND);
        world.kill(nodes[2]);
        world.run_until(2 * AT_ONCE, |world| world.all_see(nodes[2], State::Dead));

        assert_eq!(world.false_alarms(), 0);
    });
}

#[test]
fn a_new_node_lists_all_members_and_is_listed_within_a_second() {
    for_each_seed(3, |world| {
        let (mut nodes, _firewall) = pool_without_udp(world, 20, &PoolConfig::lan(1));
        let new = world.spawn(1, &PoolConfig::lan(1))[0];

        world.join(new, nodes[0]);
        nodes.push(new);

        world.run_until(SECOND, |world| world.agreed());
        spread_metadata(world, new, &nodes, SECOND);
    });
}

#[test]
fn only_the_host_without_udp_gets_tunnels_and_all_members_learn_of_it_at_once() {
    for_each_seed(4, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let (deaf, is_one_way) = (nodes[7], world.rng().chance(0.5));
        let _firewall = drop_datagrams(world, move |it| it.to == deaf || it.from == deaf && !is_one_way);
        world.run_for(NOTICED);

        for author in [nodes[0], deaf, nodes[19]] {
            spread_metadata(world, author, &nodes, AT_ONCE);
        }
        world.run_for(MINUTE);

        for &node in nodes.iter().filter(|&&node| node != deaf) {
            assert_eq!((stats(world, node).tunnels_opened, stats(world, node).tunnels_inbound), (1, 1));
        }
    });
}

#[test]
fn udp_takes_over_again_and_the_tunnels_close() {
    for_each_seed(3, |world| {
        let (nodes, firewall) = pool_without_udp(world, 20, &PoolConfig::lan(1));
        world.run_for(MINUTE);
        assert_eq!(sum(world, &nodes, |it| it.tunnels_outbound), 20 * 19);

        drop(firewall);
        world.run_until(SECOND + AT_ONCE, |world| {
            sum(world, &nodes, |it| it.tunnels_outbound + it.tunnels_inbound) == 0
        });

        let used = |world: &_| sum(world, &nodes, |it| it.tunnels_opened + it.swim.probes_saved_by_stream);
        let before = used(world);
        world.run_for(MINUTE);
        assert_eq!(used(world), before);
    });
}

#[test]
fn a_new_host_with_udp_keeps_no_tunnel_although_all_others_are_blocked() {
    for_each_seed(3, |world| {
        let old = cluster(world, 4, &PoolConfig::lan(1));
        let last = old[3];
        let _firewall = drop_datagrams(world, move |it| it.from <= last && it.to <= last);
        world.run_for(10 * SECOND);
        let new = world.spawn(1, &PoolConfig::lan(1))[0];

        world.join(new, old[0]);
        world.run_for(MINUTE);

        let stats = stats(world, new);
        assert_eq!(
            (stats.tunnels_outbound, stats.tunnels_inbound, stats.swim.probes_saved_by_stream),
            (0, 0, 0)
        );
        assert!(world.agreed());
    });
}

#[test]
fn an_idle_pool_without_udp_keeps_its_tunnels_instead_of_connecting_again() {
    for_each_seed(2, |world| {
        let config = PoolConfig { push_pull_interval: Duration::ZERO, ..PoolConfig::lan(1) };
        let (nodes, _firewall) = pool_without_udp(world, 24, &config);
        world.run_for(MINUTE);
        let before = sum(world, &nodes, |it| it.streams_accepted);

        world.run_for(3 * MINUTE);

        assert_eq!(sum(world, &nodes, |it| it.streams_accepted), before);
        assert_eq!(sum(world, &nodes, |it| it.tunnel_datagrams_dropped + it.swim.probes_failed), 0);
    });
}

#[test]
fn probes_that_only_tcp_answers_start_no_tunnel_if_the_next_pings_pass() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        for _ in 0..5 {
            let is_first = AtomicBool::new(true);
            let _loss = drop_datagrams(world, move |_| is_first.swap(false, Relaxed));
            world.run_for(3 * SECOND);
        }

        assert!(sum(world, &nodes, |it| it.swim.probes_saved_by_stream) >= 3);
        assert_eq!(sum(world, &nodes, |it| it.tunnels_opened), 0);
    });
}

#[test]
fn a_firewall_between_two_networks_is_known_for_all_pairs_within_seconds() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));
        let _firewall = drop_datagrams(world, |it| it.from.index() % 2 != it.to.index() % 2);

        world.run_until(3 * SECOND, |world| sum(world, &nodes, |it| it.tunnels_inbound) == 30 * 15);
        world.run_for(10 * SECOND);

        assert_eq!(sum(world, &nodes, |it| it.tunnels_outbound), 30 * 15);
    });
}

#[test]
fn a_node_that_no_member_expects_is_listed_by_all_soon_after_it_has_noticed_the_firewall() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let new = world.spawn(1, &PoolConfig::lan(1))[0];
        let _firewall = drop_datagrams(world, move |it| it.to == new || it.from == new);

        world.join(new, nodes[0]);

        world.run_until(SECOND * 3 / 2, |world| world.agreed());
    });
}

#[test]
fn a_leave_notices_a_firewall_that_no_probe_has_shown_yet() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 6, &PoolConfig::wan(1));
        let _firewall = block_all(world);

        let leave = world.leave(nodes[0]);
        world.run_until(MINUTE, |world| world.outcome(nodes[0], leave).is_some());

        assert!(world.all_see(nodes[0], State::Left));
    });
}

#[test]
fn loss_pauses_failures_and_a_small_mtu_start_no_tunnel() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 10, &PoolConfig::lan(1));
        world.set_quality(Quality::lan().with_loss(0.05));
        let _mtu = world.limit_datagrams(&nodes, 300);
        world.run_for(MINUTE);
        world.pause(nodes[0]);
        world.run_for(3 * SECOND);
        world.resume(nodes[0]);
        world.crash(nodes[8]);
        world.power_off(nodes[9]);
        world.run_for(MINUTE);

        assert_eq!(sum(world, &nodes[..8], |it| it.tunnels_opened), 0);
    });
}

#[test]
fn a_tunnel_that_a_firewall_has_forgotten_is_replaced_without_a_suspicion() {
    for_each_seed(3, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 3, &PoolConfig::lan(1));
        world.run_for(5 * SECOND);

        world.forget_connections(nodes[0], nodes[1]);

        spread_metadata(world, nodes[0], &nodes, 3 * SECOND);
        world.run_for(10 * SECOND);
        assert!(stats(world, nodes[0]).tunnel_datagrams_dropped > 0);
        assert_eq!(sum(world, &nodes, |it| it.tunnels_inbound), 6, "the old connections are closed");
        assert_eq!(sum(world, &nodes, |it| it.swim.suspicions), 0);
    });
}
