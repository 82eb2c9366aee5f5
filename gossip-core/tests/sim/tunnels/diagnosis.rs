//! Tunnels don't hide the firewall from operators.

use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::diagnosis::explanation::PathState;
use gossip_core::internal::swim::node::State;

use super::{MINUTE, SECOND, drop_datagrams, pool_without_udp, stats};
use crate::{cluster, for_each_seed};

#[test]
fn a_tunnelled_probe_counts_as_saved_by_tcp_and_gives_no_round_trip_time() {
    for_each_seed(2, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 5, &PoolConfig::lan(1));
        let (before, pings) = (stats(world, nodes[0]), world.app(nodes[0]).pings);

        world.run_for(MINUTE);

        let after = stats(world, nodes[0]);
        assert!(after.swim.probes_saved_by_stream - before.swim.probes_saved_by_stream >= 59);
        assert_eq!(world.app(nodes[0]).pings, pings);
        assert_eq!(
            (after.packets_received, after.bytes_received),
            (before.packets_received, before.bytes_received)
        );
        assert!(after.packets_sent - before.packets_sent <= 61, "one ping a second tries UDP");
        assert!(after.tunnel_datagrams_sent - before.tunnel_datagrams_sent >= 100);
    });
}

#[test]
fn an_explanation_says_which_way_the_last_ack_took() {
    for_each_seed(2, |world| {
        let (nodes, firewall) = pool_without_udp(world, 5, &PoolConfig::lan(1));
        world.run_for(MINUTE);

        for &other in &nodes[1..] {
            let explanation = world.machine(nodes[0]).explain(world.now(), &world.name(other)).unwrap();
            assert_eq!(explanation.path, PathState::StreamOnly, "{explanation}");
            assert!(explanation.tunnelled.is_some_and(|ago| ago < 10 * SECOND), "{explanation}");
            assert!(explanation.heard.is_none_or(|ago| ago > MINUTE), "{explanation}");
            assert!(explanation.to_string().contains("through a tunnel over tcp"), "{explanation}");
        }

        drop(firewall);
        world.run_for(10 * SECOND);
        for &other in &nodes[1..] {
            let explanation = world.machine(nodes[0]).explain(world.now(), &world.name(other)).unwrap();
            assert_eq!((explanation.path, explanation.tunnelled), (PathState::Direct, None), "{explanation}");
        }
    });
}

#[test]
fn a_ping_and_its_ack_stay_on_udp() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        let deaf = nodes[0];
        let _firewall = drop_datagrams(world, move |packet| packet.to == deaf);
        world.run_for(10 * SECOND);

        for (from, to) in [(deaf, nodes[1]), (nodes[1], deaf)] {
            assert!(stats(world, from).tunnels_outbound > 0);
            let ping = world.ping(from, to);
            world.run_until(MINUTE, |world| world.outcome(from, ping).is_some());
            assert!(matches!(world.outcome(from, ping), Some(Outcome::TimedOut)));
        }
    });
}

#[test]
fn a_member_that_only_a_helpers_tunnel_reaches_is_not_said_to_answer_over_tcp() {
    for_each_seed(2, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 5, &PoolConfig::lan(1));
        let _cut = world.partition(&[&nodes[..1], &nodes[1..2]]);
        world.run_for(MINUTE);

        let explanation = world.machine(nodes[0]).explain(world.now(), &world.name(nodes[1])).unwrap();
        assert_eq!(
            (explanation.member.state, explanation.path),
            (State::Alive, PathState::Relayed),
            "{explanation}"
        );
        assert!(explanation.tunnelled.is_none_or(|ago| ago >= MINUTE), "{explanation}");
    });
}
