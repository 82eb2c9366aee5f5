//! Why a member is suspected or dead, as its observers explain it.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::diagnosis::evidence::{ProbeEnd, StreamPing};
use gossip_core::internal::swim::diagnosis::explanation::{Explanation, PathState};
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::bounds;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const MINUTE: Duration = Duration::from_secs(60);

fn explain(world: &World, observer: HostId, subject: HostId) -> Explanation {
    let name = world.name(subject);
    world.machine(observer).explain(world.now(), &name).unwrap()
}

/// Drops what `from` sends to `to` by this carrier, an empty `from` or `to` meaning any member.
fn block(
    carrier: Carrier,
    from: Option<HostId>,
    to: Option<HostId>,
) -> impl FnMut(&Packet<'_>) -> PacketFate + Send {
    move |packet: &Packet<'_>| {
        let hit = packet.carrier == carrier
            && from.is_none_or(|from| from == packet.from)
            && to.is_none_or(|to| to == packet.to);
        if hit { PacketFate::Drop } else { PacketFate::Pass }
    }
}

#[test]
fn a_healthy_member_has_answered_and_is_not_suspected() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        world.run_for(MINUTE);

        let explanation = explain(world, nodes[0], nodes[1]);

        assert_eq!((explanation.member.state, explanation.path), (State::Alive, PathState::Direct));
        let acked = explanation.acked.unwrap();
        assert!(acked.rtt > Duration::ZERO && acked.rtt < Duration::from_millis(20), "{explanation}");
        assert!(
            acked.ago < Duration::from_secs(20) && explanation.heard.unwrap() <= acked.ago,
            "{explanation}"
        );
        assert_eq!((explanation.silence, explanation.accusers.len()), (None, 0));
    });
}

#[test]
fn a_crashed_member_is_unreachable_and_the_members_that_suspect_it_are_named() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 8, &PoolConfig::lan(1));
        world.crash(nodes[7]);
        world.run_until(MINUTE, |world| world.state(nodes[0], nodes[7]) == Some(State::Suspect));

        let explanation = explain(world, nodes[0], nodes[7]);
        assert!(!explanation.accusers.is_empty());
        assert!(explanation.dead_in.unwrap() > Duration::ZERO);
        let text = explanation.to_string();
        assert!(text.contains("n007 (10.0.0.8:7946) has been suspected for"), "{text}");
        assert!(text.contains("unless it refutes") && text.contains("suspected by"), "{text}");

        let bound = bounds::detection(world.tuning(nodes[0]), nodes.len());
        world.run_until(bound, |world| world.all_see(nodes[7], State::Dead));
        world.run_for(Duration::from_secs(2)); // for the last nacks
        for &observer in &nodes[..7] {
            let explanation = explain(world, observer, nodes[7]);
            assert!(explanation.buried_by.is_some() && explanation.dead_in.is_none(), "{explanation}");
            let Some(silence) = &explanation.silence else { continue };
            if silence.end == ProbeEnd::Silent {
                assert_eq!(explanation.path, PathState::Cut, "{explanation}");
                assert_eq!((silence.asked.len(), silence.nacked.len()), (3, 3), "{explanation}");
                assert_eq!(silence.stream, StreamPing::Failed("no connection: connection refused".into()));
            }
        }
        assert!(nodes[..7].iter().any(|&observer| explain(world, observer, nodes[7]).path == PathState::Cut));
    });
}

#[test]
fn the_blocked_direction_of_udp_is_identified() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 6, &PoolConfig::lan(1));
        let (a, b) = (nodes[0], nodes[1]);
        let _rule = world.rule(block(Carrier::Datagram, Some(a), Some(b)));
        world.run_for(MINUTE);

        // From a's side its own pings are lost, and those of b arrive.
        let explanation = explain(world, a, b);
        assert_eq!(explanation.path, PathState::OneWay, "{explanation}");
        assert!(explanation.to_string().contains("udp from here to there"), "{explanation}");
        // From b's side nothing of a arrives, while others reach it.
        let explanation = explain(world, b, a);
        assert_eq!(explanation.path, PathState::Relayed, "{explanation}");
        assert!(matches!(explanation.silence.unwrap().end, ProbeEnd::Relayed(_)));
        assert_eq!(world.state(a, b), Some(State::Alive));
    });
}

#[test]
fn a_member_that_only_tcp_reaches_is_shown_so() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        let b = nodes[1];
        let _in = world.rule(block(Carrier::Datagram, None, Some(b)));
        let _out = world.rule(block(Carrier::Datagram, Some(b), None));
        world.run_for(MINUTE);

        // Between two rounds.
        let ended = |world: &World| explain(world, nodes[0], b).silence.unwrap().end != ProbeEnd::Running;
        world.run_until(MINUTE, ended);
        let explanation = explain(world, nodes[0], b);

        assert_eq!(explanation.path, PathState::StreamOnly, "{explanation}");
        let silence = explanation.silence.as_ref().unwrap();
        assert_eq!((&silence.end, &silence.stream), (&ProbeEnd::Stream, &StreamPing::Answered));
        assert!(explanation.to_string().contains("tcp reaches it and datagrams do not"), "{explanation}");
    });
}

#[test]
fn a_suspected_node_knows_by_whom_and_others_count_its_refutations() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let (a, b) = (nodes[0], nodes[1]);
        world.pause(b);
        world.run_until(MINUTE, |world| world.all_see(b, State::Suspect));
        world.resume(b);
        world.run_until(MINUTE, |world| world.all_see(b, State::Alive));

        let seen = explain(world, a, b);
        assert_eq!(seen.refutations.count, 1, "{seen}");
        assert!(!seen.accusers.is_empty() && seen.to_string().contains("last suspected by"), "{seen}");
        let own = explain(world, b, b);
        assert!(own.is_self && own.refutations.count >= 1 && !own.accusers.is_empty(), "{own}");
        assert!(own.to_string().contains("this node refuted "), "{own}");
    });
}

#[test]
fn a_node_that_is_cut_off_says_that_it_may_be() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 6, &PoolConfig::lan(1));
        let _guard = world.isolate(nodes[0]);
        world.run_for(Duration::from_secs(40));

        let isolated = nodes[1..].iter().map(|&other| explain(world, nodes[0], other));
        let isolated: Vec<_> = isolated.filter(|explanation| explanation.is_isolated).collect();

        assert!(!isolated.is_empty());
        let cut = isolated.iter().find(|explanation| explanation.path == PathState::Cut).unwrap();
        assert!(cut.to_string().contains("perhaps this node is cut off"), "{cut}");
    });
}

#[test]
fn a_way_is_not_called_good_for_an_answer_of_a_minute_ago() {
    for_each_seed(2, |world| {
        let config = PoolConfig { probe_interval: 3 * MINUTE, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 2, &config);
        let acked = |world: &World| explain(world, nodes[0], nodes[1]).acked;
        world.run_until(7 * MINUTE, |world| acked(world).is_some());
        assert_eq!(explain(world, nodes[0], nodes[1]).path, PathState::Direct);

        world.run_for(MINUTE);

        let explanation = explain(world, nodes[0], nodes[1]);
        assert_eq!((explanation.member.state, explanation.path), (State::Alive, PathState::Unknown));
        assert!(explanation.to_string().contains("its last answer is too old"), "{explanation}");
    });
}

#[test]
fn a_dead_member_is_explained_long_after_the_rules_have_forgotten_it() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        world.run_for(MINUTE);
        world.crash(nodes[4]);
        world.run_for(60 * MINUTE);
        assert_eq!(world.state(nodes[0], nodes[4]), None, "it is forgotten");

        let explanation = explain(world, nodes[0], nodes[4]);

        assert_eq!(explanation.member.state, State::Dead);
        assert!(explanation.since > 58 * MINUTE && explanation.since < 60 * MINUTE, "{explanation}");
        assert!(
            explanation.acked.unwrap().ago > 59 * MINUTE && explanation.buried_by.is_some(),
            "{explanation}"
        );
        assert!(![PathState::Direct, PathState::Slow].contains(&explanation.path), "{explanation}");
        world.restart(nodes[4]);
        world.join(nodes[4], nodes[1]);
        world.run_until_agreed();
        assert_eq!(explain(world, nodes[0], nodes[4]).member.state, State::Alive);
    });
}

#[test]
fn a_node_does_not_list_itself_as_suspecting_itself() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        world.crash(nodes[3]);
        world.run_until(MINUTE, |world| world.all_see(nodes[3], State::Suspect));

        // The node must learn of the suspicion from the seed's state, and not from a datagram.
        let restarted = nodes[3];
        let firewall = world.rule(move |packet: &Packet<'_>| {
            if packet.carrier == Carrier::Datagram && packet.to == restarted {
                PacketFate::Drop
            } else {
                PacketFate::Pass
            }
        });
        world.restart(restarted);
        world.join(restarted, nodes[0]);
        world.run_until(MINUTE, |world| world.state(restarted, nodes[0]).is_some());
        drop(firewall);
        world.run_until_agreed();

        let own = explain(world, nodes[3], nodes[3]);
        assert!(own.refutations.count > 0 && !own.accusers.contains(&world.name(nodes[3])), "{own}");
    });
}
