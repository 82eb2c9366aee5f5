//! The doctor: each network fault has its own diagnosis, and a diagnosis has no side effects.

use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::base::addr::Target;
use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::api::diagnosis::{CheckKind, CheckResult, Diagnosis, Finding};
use gossip_core::internal::pool::api::error::CommandError;
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::keyring::{Key, Keyring};
use gossip_core::sim::HostId;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::world::World;

use crate::for_each_seed;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Without probes and gossip, so that the doctor finds things out by itself.
fn quiet() -> PoolConfig {
    PoolConfig {
        probe_interval: Duration::ZERO,
        gossip_interval: Duration::ZERO,
        push_pull_interval: Duration::ZERO,
        ..PoolConfig::lan(1)
    }
}

fn keyring(byte: u8) -> Keyring {
    let mut keyring = Keyring::default();
    keyring.add(Key::new(&[byte; 32]).unwrap());
    keyring
}

/// `count` nodes that know each other.
fn acquainted(world: &mut World, count: usize, config: &PoolConfig) -> Vec<HostId> {
    let nodes = world.spawn(count, config);
    for _ in 0..2 {
        world.join_all(&nodes);
        world.run_for(Duration::from_secs(2));
    }
    assert!(world.converged());
    nodes
}

fn examine(world: &mut World, doctor: HostId, target: Target) -> Diagnosis {
    let task = world.task(doctor, |machine, now| machine.doctor(now, target, TIMEOUT));
    world.run_until(TIMEOUT + Duration::from_secs(1), |world| world.outcome(doctor, task).is_some());
    match world.outcome(doctor, task) {
        Some(Outcome::Examined(diagnosis)) => (**diagnosis).clone(),
        other => panic!("{other:?}"),
    }
}

fn diagnose(world: &mut World, doctor: HostId, patient: HostId) -> Diagnosis {
    let target = world.target(patient);
    examine(world, doctor, target)
}

#[test]
fn a_node_can_join_after_it_was_examined() {
    for_each_seed(5, |world| {
        let nodes = world.spawn(2, &PoolConfig::lan(1));
        diagnose(world, nodes[0], nodes[1]);
        world.join(nodes[1], nodes[0]);
        world.run_until_agreed();

        world.leave(nodes[1]);
        world.run_for(Duration::from_secs(1));

        assert_eq!(world.state(nodes[0], nodes[1]), Some(State::Left));
    });
}

/// Whether a packet is one datagram from `from` to `to`, `None` being any host.
fn datagram(packet: &Packet<'_>, from: Option<HostId>, to: Option<HostId>) -> bool {
    packet.carrier == Carrier::Datagram
        && from.is_none_or(|from| from == packet.from)
        && to.is_none_or(|to| to == packet.to)
}

fn drop_if(lost: bool) -> PacketFate {
    if lost { PacketFate::Drop } else { PacketFate::Pass }
}

#[track_caller]
fn found(diagnosis: &Diagnosis, findings: &[Finding]) {
    assert_eq!(diagnosis.findings, findings, "{diagnosis}");
}

#[track_caller]
fn result(diagnosis: &Diagnosis, kind: CheckKind) -> CheckResult {
    diagnosis.check(kind).unwrap_or_else(|| panic!("no {kind:?}: {diagnosis}")).result
}

#[test]
fn a_healthy_peer_is_found_healthy_and_notices_nothing() {
    for_each_seed(4, |world| {
        let nodes = acquainted(world, 5, &quiet());
        let before: Vec<_> = nodes.iter().map(|&node| world.machine(node).version()).collect();

        let diagnosis = diagnose(world, nodes[0], nodes[1]);

        found(&diagnosis, &[Finding::Healthy]);
        for kind in [
            CheckKind::TcpOut,
            CheckKind::Talk,
            CheckKind::Udp,
            CheckKind::UdpFull,
            CheckKind::Helpers,
            CheckKind::Listed,
        ] {
            assert_eq!(result(&diagnosis, kind), CheckResult::Passed, "{diagnosis}");
        }
        assert_eq!(result(&diagnosis, CheckKind::UdpIn), CheckResult::Passed);
        assert_eq!(result(&diagnosis, CheckKind::Version), CheckResult::Passed);
        assert!(diagnosis.took < TIMEOUT, "it need not wait: {diagnosis}");
        assert!(diagnosis.to_string().contains("3 of 3 pings"), "{diagnosis}");
        let after: Vec<_> = nodes.iter().map(|&node| world.machine(node).version()).collect();
        assert_eq!(before, after, "no table changed");
        let suspicions = |node| world.machine(node).stats().swim.suspicions;
        assert!(nodes.iter().all(|&node| suspicions(node) == 0));
    });
}

#[test]
fn a_non_member_is_examined_by_address_and_does_not_become_a_member() {
    for_each_seed(2, |world| {
        let nodes = world.spawn(2, &quiet());
        let addr = world.addr(nodes[1]);

        let diagnosis = examine(world, nodes[0], addr.into());

        found(&diagnosis, &[Finding::Healthy]);
        assert_eq!(diagnosis.member, None);
        assert_eq!(result(&diagnosis, CheckKind::Helpers), CheckResult::Unknown);
        assert_eq!(result(&diagnosis, CheckKind::TcpIn), CheckResult::Unknown);
        assert!(nodes.iter().all(|&node| world.machine(node).members().count() == 1));
    });
}

#[test]
fn udp_blocked_between_two_is_distinguished_from_udp_blocked_for_all() {
    for_each_seed(4, |world| {
        let nodes = acquainted(world, 5, &quiet());
        let (a, b) = (nodes[0], nodes[1]);

        let rule = world.rule(move |packet: &Packet<'_>| drop_if(datagram(packet, Some(a), Some(b))));
        let diagnosis = diagnose(world, a, b);
        found(&diagnosis, &[Finding::UdpBlocked]);
        assert_eq!(result(&diagnosis, CheckKind::Helpers), CheckResult::Passed, "{diagnosis}");
        assert_eq!(result(&diagnosis, CheckKind::UdpIn), CheckResult::Unknown, "{diagnosis}");
        drop(rule);

        let rule = world.rule(move |packet: &Packet<'_>| drop_if(datagram(packet, Some(b), None)));
        let diagnosis = diagnose(world, a, b);
        found(&diagnosis, &[Finding::UdpBlocked]);
        assert_eq!(result(&diagnosis, CheckKind::Helpers), CheckResult::Failed, "{diagnosis}");
        assert_eq!(result(&diagnosis, CheckKind::Talk), CheckResult::Passed, "{diagnosis}");
        drop(rule);

        let _rule = world.rule(move |packet: &Packet<'_>| drop_if(datagram(packet, None, Some(a))));
        let diagnosis = diagnose(world, a, b);
        found(&diagnosis, &[Finding::UdpBlockedHere]);
        assert!(nodes.iter().all(|&node| world.all_see(node, State::Alive)));
    });
}

#[test]
fn inbound_datagrams_show_that_only_the_outbound_direction_is_blocked() {
    for_each_seed(4, |world| {
        let nodes = acquainted(world, 3, &quiet());
        let (a, b) = (nodes[0], nodes[1]);
        let _rule = world.rule(move |packet: &Packet<'_>| drop_if(datagram(packet, Some(a), Some(b))));
        world.after(Duration::from_millis(300), move |world| {
            world.send(b, a, b"anything").unwrap();
        });

        found(&diagnose(world, a, b), &[Finding::UdpOutBlocked]);
    });
}

#[test]
fn large_datagrams_that_are_lost_are_found_by_their_size() {
    for_each_seed(4, |world| {
        let nodes = acquainted(world, 4, &PoolConfig { enable_compression: true, ..quiet() });
        let _rule = world
            .rule(|packet: &Packet<'_>| drop_if(datagram(packet, None, None) && packet.bytes.len() > 1200));

        let diagnosis = diagnose(world, nodes[0], nodes[1]);

        found(&diagnosis, &[Finding::LargeDatagramsLost]);
        assert_eq!(result(&diagnosis, CheckKind::Udp), CheckResult::Passed, "{diagnosis}");
        assert_eq!(result(&diagnosis, CheckKind::UdpFull), CheckResult::Failed, "{diagnosis}");
        assert!(diagnosis.to_string().contains("udp_buffer_size"), "{diagnosis}");
    });
}

#[test]
fn a_lossy_way_is_called_lossy() {
    for_each_seed(2, |world| {
        let nodes = acquainted(world, 2, &quiet());
        let mut count = 0;
        let _rule = world.rule(move |packet: &Packet<'_>| {
            count += u32::from(packet.carrier == Carrier::Datagram);
            drop_if(packet.carrier == Carrier::Datagram && count == 1)
        });

        found(&diagnose(world, nodes[0], nodes[1]), &[Finding::UdpLossy]);
    });
}

#[test]
fn heavy_loss_is_not_blamed_on_the_name_or_the_size() {
    // Small and full pings alternate. Only this one arrives.
    for arrives in [1, 2] {
        for_each_seed(1, |world| {
            let nodes = world.spawn(2, &quiet());
            let (doctor, mut count) = (nodes[0], 0);
            let _rule = world.rule(move |packet: &Packet<'_>| {
                count += u32::from(datagram(packet, Some(doctor), None));
                drop_if(datagram(packet, Some(doctor), None) && count != arrives)
            });

            found(&diagnose(world, doctor, nodes[1]), &[Finding::UdpLossy]);
        });
    }
}

#[test]
fn an_address_means_its_live_member_rather_than_an_earlier_one() {
    for_each_seed(4, |world| {
        let nodes = acquainted(world, 3, &quiet());
        let (successor, addr) = (world.spawn(1, &quiet())[0], world.addr(nodes[1]));
        world.leave(nodes[1]);
        world.run_until(TIMEOUT, |world| world.state(nodes[0], nodes[1]) == Some(State::Left));
        world.crash(nodes[1]);
        world.restart_at(successor, addr);
        world.join(successor, nodes[0]);
        world.run_until(TIMEOUT, |world| world.state(nodes[0], successor) == Some(State::Alive));

        let diagnosis = examine(world, nodes[0], addr.into());

        assert_eq!(diagnosis.member.unwrap().name(), &world.name(successor));
    });
}

#[test]
fn without_a_time_limit_it_does_not_wait_for_lost_datagrams_for_ever() {
    for_each_seed(1, |world| {
        let nodes = world.spawn(2, &quiet());
        let _rule = world.rule(|packet: &Packet<'_>| drop_if(datagram(packet, None, None)));
        let target = world.target(nodes[1]);

        let task = world.task(nodes[0], |machine, now| machine.doctor(now, target, Duration::MAX));

        world.run_until(quiet().tcp_timeout * 2, |world| world.outcome(nodes[0], task).is_some());
    });
}

#[test]
fn tcp_that_is_blocked_is_found_while_datagrams_go() {
    for_each_seed(2, |world| {
        let nodes = acquainted(world, 3, &quiet());
        let (a, b) = (nodes[0], nodes[1]);
        let _rule = world.rule(move |packet: &Packet<'_>| {
            drop_if(packet.carrier == Carrier::Stream && (packet.from, packet.to) == (a, b))
        });

        let diagnosis = diagnose(world, a, b);

        found(&diagnosis, &[Finding::TcpOutBlocked]);
        assert_eq!(result(&diagnosis, CheckKind::TcpOut), CheckResult::Failed, "{diagnosis}");
        assert_eq!(result(&diagnosis, CheckKind::Talk), CheckResult::Unknown, "{diagnosis}");
    });
}

#[test]
fn a_dead_member_an_unreachable_member_and_an_isolated_doctor_are_diagnosed() {
    for_each_seed(2, |world| {
        let nodes = acquainted(world, 5, &quiet());
        world.crash(nodes[1]);
        found(&diagnose(world, nodes[0], nodes[1]), &[Finding::NotListening]);

        let guard = world.isolate(nodes[2]);
        let diagnosis = diagnose(world, nodes[0], nodes[2]);
        found(&diagnosis, &[Finding::Unreachable]);
        assert!(diagnosis.check(CheckKind::Helpers).unwrap().detail.contains("got none"), "{diagnosis}");
        found(&diagnose(world, nodes[2], nodes[3]), &[Finding::CutOff]);
        drop(guard);
        found(&diagnose(world, nodes[2], nodes[3]), &[Finding::Healthy]);
    });
}

#[test]
fn a_node_that_is_cut_off_knows_it_as_long_as_that_lasts() {
    for_each_seed(3, |world| {
        let nodes = acquainted(world, 4, &PoolConfig::local(1));
        let _guard = world.isolate(nodes[0]);
        let knows =
            |world: &World, state| nodes[1..].iter().all(|&node| world.state(nodes[0], node) == state);

        for state in [Some(State::Suspect), Some(State::Dead), None] {
            world.run_until(Duration::from_secs(300), |world| knows(world, state));
            found(&diagnose(world, nodes[0], nodes[1]), &[Finding::CutOff]);
        }
    });
}

#[test]
fn other_keys_labels_and_names_are_distinguished() {
    for_each_seed(2, |world| {
        let plain = world.spawn(1, &quiet())[0];
        let labelled = world.spawn(1, &PoolConfig { label: Bytes::from_static(b"blue"), ..quiet() })[0];
        let other = world.spawn(1, &PoolConfig { label: Bytes::from_static(b"red"), ..quiet() })[0];
        let one = world.spawn(1, &PoolConfig { keyring: keyring(1), ..quiet() })[0];
        let two = world.spawn(1, &PoolConfig { keyring: keyring(2), ..quiet() })[0];
        let pool = world.spawn(1, &PoolConfig { id: gossip_core::PoolId(9), ..quiet() })[0];

        found(&diagnose(world, labelled, plain), &[Finding::LabelMismatch]);
        found(&diagnose(world, plain, labelled), &[Finding::OtherPool]);
        found(&diagnose(world, labelled, other), &[Finding::OtherPool]);
        found(&diagnose(world, plain, pool), &[Finding::OtherPool]);
        found(&diagnose(world, one, two), &[Finding::KeyMismatch]);
        found(&diagnose(world, plain, one), &[Finding::KeysMissingHere]);
        found(&diagnose(world, one, plain), &[Finding::KeysMissingThere]);
        found(&diagnose(world, one, one), &[Finding::Healthy]);
        let stranger = Target { name: Some("stranger".into()), addr: world.addr(one) };
        found(&examine(world, one, stranger), &[Finding::OtherName]);
    });
}

#[test]
fn a_peer_that_does_not_list_this_node_is_not_called_healthy() {
    for_each_seed(4, |world| {
        // With gossip there are no old updates left that pings would carry to it.
        let gossips = PoolConfig { gossip_interval: Duration::from_millis(100), ..quiet() };
        let nodes = acquainted(world, 3, &gossips);
        world.run_for(Duration::from_secs(10));
        world.crash(nodes[1]);
        world.restart(nodes[1]);

        let diagnosis = diagnose(world, nodes[0], nodes[1]);

        found(&diagnosis, &[Finding::NotListed]);
        assert_eq!(result(&diagnosis, CheckKind::Listed), CheckResult::Failed, "{diagnosis}");
        assert_eq!(world.machine(nodes[1]).members().count(), 1, "it was told of no other");
        found(&diagnose(world, nodes[0], nodes[2]), &[Finding::Healthy]);
    });
}

#[test]
fn udp_and_tcp_that_are_both_blocked_are_both_said_to_be() {
    for_each_seed(4, |world| {
        let nodes = acquainted(world, 4, &quiet());
        let (a, b) = (nodes[0], nodes[1]);
        let _rule = world
            .rule(move |packet: &Packet<'_>| drop_if([(a, b), (b, a)].contains(&(packet.from, packet.to))));

        let diagnosis = diagnose(world, a, b);

        found(&diagnosis, &[Finding::UdpBlocked, Finding::TcpOutBlocked]);
        let text = diagnosis.to_string();
        assert!(text.contains("udp between here and there is blocked"), "{text}");
        assert!(text.contains("tcp from here to there is blocked") && !text.contains("udp is not"), "{text}");
    });
}

#[test]
fn an_address_that_is_not_allowed_is_called_so() {
    for_each_seed(1, |world| {
        let open = world.spawn(1, &quiet())[0];
        let closed =
            world.spawn(1, &PoolConfig { cidrs_allowed: vec!["10.0.0.2/32".parse().unwrap()], ..quiet() })[0];

        found(&diagnose(world, closed, open), &[Finding::NotAllowed]);
        found(&diagnose(world, open, closed), &[Finding::OtherPool]);
    });
}

#[test]
fn there_is_one_doctor_at_a_time() {
    for_each_seed(1, |world| {
        let nodes = acquainted(world, 3, &quiet());
        let target = world.target(nodes[1]);
        let first = target.clone();
        let task = world.task(nodes[0], |machine, now| machine.doctor(now, first, TIMEOUT));

        let refused = world.command(nodes[0], |machine, now| machine.doctor(now, target, TIMEOUT));

        assert_eq!(refused, Err(CommandError::DoctorBusy));
        world.run_until(2 * TIMEOUT, |world| world.outcome(nodes[0], task).is_some());
        found(&diagnose(world, nodes[0], nodes[2]), &[Finding::Healthy]);
    });
}

#[test]
fn it_ends_in_time_and_costs_a_bounded_number_of_packets() {
    for_each_seed(2, |world| {
        let nodes = acquainted(world, 8, &quiet());
        world.set_quality(Quality::lan().with_loss(1.0));
        let (before, begun) = (world.traffic(nodes[0]), world.now());

        let diagnosis = diagnose(world, nodes[0], nodes[1]);

        let after = world.traffic(nodes[0]);
        assert!(after.datagrams - before.datagrams <= 9, "{diagnosis}");
        assert!(after.streams - before.streams <= 3, "{diagnosis}");
        assert!(world.now().since(begun) <= TIMEOUT + Duration::from_millis(100), "{diagnosis}");
    });
}

#[test]
fn a_member_whose_address_was_examined_under_another_name_is_not_ignored() {
    for_each_seed(2, |world| {
        let nodes = acquainted(world, 2, &PoolConfig::lan(1));
        let mistaken = Target { name: Some("former".into()), addr: world.addr(nodes[1]) };
        found(&examine(world, nodes[0], mistaken), &[Finding::OtherName]);

        world.leave(nodes[1]);

        world.run_until(Duration::from_secs(1), |world| world.state(nodes[0], nodes[1]) == Some(State::Left));
    });
}

#[test]
fn helpers_that_had_no_time_to_give_up_are_not_taken_as_silent() {
    for_each_seed(2, |world| {
        let nodes = acquainted(world, 4, &PoolConfig { probe_timeout: TIMEOUT, ..quiet() });
        let _guard = world.isolate(nodes[1]);

        let diagnosis = diagnose(world, nodes[0], nodes[1]);

        found(&diagnosis, &[Finding::Unreachable]);
        assert_eq!(result(&diagnosis, CheckKind::Helpers), CheckResult::Unknown);
    });
}

#[test]
fn helpers_are_not_said_to_be_missing_if_a_member_is_examined_at_another_address() {
    for_each_seed(1, |world| {
        let nodes = acquainted(world, 3, &quiet());
        let outsider = world.spawn(1, &quiet())[0];
        let elsewhere = Target { addr: world.addr(outsider), ..world.target(nodes[1]) };

        let diagnosis = examine(world, nodes[0], elsewhere);

        assert!(diagnosis.check(CheckKind::Helpers).unwrap().detail.contains("not asked"), "{diagnosis}");
    });
}

/// The simulator cuts streams at random places, so the limit is far below a full segment.
fn is_large_segment(packet: &Packet<'_>) -> bool {
    packet.carrier == Carrier::Stream && packet.bytes.len() > 480
}

fn segment_results(diagnosis: &Diagnosis) -> [CheckResult; 2] {
    [CheckKind::MtuOut, CheckKind::MtuIn].map(|kind| result(diagnosis, kind))
}

fn delayed(millis: u64) -> Quality {
    Quality::lan().with_latency(Latency::Fixed(Duration::from_millis(millis)))
}

#[test]
fn lost_segments_are_found_in_each_direction() {
    let layered = PoolConfig { keyring: keyring(1), enable_compression: true, ..quiet() };
    for (config, delay) in [(layered, 1), (PoolConfig::local(1), 1), (PoolConfig::wan(1), 150)] {
        for_each_seed(4, |world| {
            let nodes = world.spawn(2, &config);
            let (a, b) = (nodes[0], nodes[1]);
            world.set_quality(delayed(delay));
            assert_eq!(segment_results(&diagnose(world, a, b)), [CheckResult::Passed; 2]);
            let _rule =
                world.rule(move |packet: &Packet<'_>| drop_if(packet.from == a && is_large_segment(packet)));

            let (there, back) = (diagnose(world, a, b), diagnose(world, b, a));

            found(&there, &[Finding::LargeSegmentsLost]);
            found(&back, &[Finding::LargeSegmentsLost]);
            assert_eq!(segment_results(&there), [CheckResult::Failed, CheckResult::Passed]);
            assert_eq!(segment_results(&back), [CheckResult::Passed, CheckResult::Failed]);
        });
    }
}

#[test]
fn healthy_names_the_checks_without_a_result() {
    for_each_seed(1, |world| {
        let nodes = world.spawn(2, &quiet());
        world.set_quality(delayed(400));
        let _rule = world.rule(|packet: &Packet<'_>| drop_if(is_large_segment(packet)));

        let diagnosis = diagnose(world, nodes[0], nodes[1]);

        found(&diagnosis, &[Finding::Healthy]);
        let end = "these checks gave no result: tcp_in, helpers, version, listed, mtu_out, mtu_in";
        assert!(diagnosis.to_string().ends_with(end), "{diagnosis}");
    });
}

#[test]
fn lost_segments_are_found_while_the_doctor_waits_for_lost_datagrams() {
    for_each_seed(2, |world| {
        let nodes = world.spawn(2, &PoolConfig::wan(1));
        let _rule = world.rule(|packet: &Packet<'_>| drop_if(packet.bytes.len() > 480));

        found(
            &diagnose(world, nodes[0], nodes[1]),
            &[Finding::LargeSegmentsLost, Finding::LargeDatagramsLost],
        );
    });
}

#[test]
fn delay_and_loss_are_not_blamed_on_the_mtu() {
    for_each_seed(20, |world| {
        for config in [quiet(), PoolConfig::local(1)] {
            let nodes = world.spawn(2, &config);
            for delay in [1, 20, 100, 400, 900] {
                world.set_quality(delayed(delay).with_loss(0.05));

                let diagnosis = diagnose(world, nodes[0], nodes[1]);

                assert!(!diagnosis.findings.contains(&Finding::LargeSegmentsLost), "{diagnosis}");
            }
        }
    });
}

#[test]
fn a_path_that_is_too_slow_for_a_segment_is_not_blamed_on_the_mtu() {
    for_each_seed(4, |world| {
        let nodes = world.spawn(2, &quiet());
        for millis_per_byte in 1..8 {
            let _rule = world.rule(move |packet: &Packet<'_>| match packet.carrier {
                Carrier::Stream => {
                    PacketFate::Deliver(Duration::from_millis(millis_per_byte * packet.bytes.len() as u64))
                }
                Carrier::Datagram => PacketFate::Pass,
            });

            found(&diagnose(world, nodes[0], nodes[1]), &[Finding::Healthy]);
        }
    });
}

#[test]
fn a_peer_that_stops_during_the_run_is_not_blamed_on_the_mtu() {
    for stop in [World::pause, World::crash, World::power_off] {
        for_each_seed(1, |world| {
            let nodes = world.spawn(2, &quiet());
            let patient = nodes[1];
            world.after(Duration::from_millis(400), move |world| stop(world, patient));

            assert_eq!(segment_results(&diagnose(world, nodes[0], patient)), [CheckResult::Unknown; 2]);
        });
    }
}

/// A host with three workers, and the target for its seed port.
fn workers(world: &mut World, config: &PoolConfig) -> (Vec<HostId>, Target) {
    let ip = [10, 9, 0, 1].into();
    let workers = world.spawn_workers(ip, 3, config);
    world.run_for(Duration::from_secs(2));
    (workers, std::net::SocketAddr::new(ip, 7946).into())
}

#[test]
fn a_worker_is_tried_at_its_own_port_and_does_not_become_a_member() {
    for_each_seed(5, |world| {
        let doctor = world.spawn(1, &PoolConfig::lan(1))[0];
        let (workers, seed_port) = workers(world, &PoolConfig::lan(1));
        // The acks now carry news.
        world.leave(workers[2]);

        let diagnosis = examine(world, doctor, seed_port);
        world.run_for(Duration::from_secs(30));

        found(&diagnosis, &[Finding::Healthy]);
        assert_eq!(result(&diagnosis, CheckKind::Address), CheckResult::Passed);
        assert!(diagnosis.took < Duration::from_secs(1), "it need not wait: {diagnosis}");
        assert_eq!(world.machine(doctor).members().len(), 1);
        assert_eq!(world.state(workers[0], doctor), None);
    });
}

#[test]
fn a_slow_path_is_not_blamed_on_the_advertised_address() {
    for_each_seed(5, |world| {
        let doctor = world.spawn(1, &quiet())[0];
        let (_, seed_port) = workers(world, &quiet());
        for millis in [100, 300, 450, 550, 600] {
            world.set_quality(delayed(millis));

            let diagnosis = examine(world, doctor, seed_port.clone());

            let has_failed =
                diagnosis.check(CheckKind::Address).is_some_and(|it| it.result == CheckResult::Failed);
            assert!(!has_failed, "{diagnosis}");
        }
    });
}

#[test]
fn a_member_that_only_others_reach_is_named_until_it_responds() {
    for_each_seed(5, |world| {
        let nodes = world.spawn(3, &PoolConfig::lan(1));
        let (near, seed, far) = (nodes[0], nodes[1], nodes[2]);
        let rule = world.rule(move |packet: &Packet<'_>| drop_if(packet.from != seed && packet.to != seed));
        world.join(far, seed);
        world.run_for(Duration::from_secs(5));
        world.join(near, seed);
        let unreachable = |world: &World, host| -> Vec<_> {
            world.machine(host).unreachable_nodes().iter().map(|node| node.advertised).collect()
        };

        for seconds in [3, 200] {
            world.run_for(Duration::from_secs(seconds));
            assert_eq!(unreachable(world, near), [world.addr(far)]);
            assert_eq!(unreachable(world, seed), []);
        }
        assert_eq!(result(&diagnose(world, near, far), CheckKind::Address), CheckResult::Failed);
        drop(rule);
        world.run_for(Duration::from_secs(10));

        assert_eq!(unreachable(world, near), []);
    });
}

#[test]
fn crashes_and_partitions_are_not_blamed_on_the_advertised_address() {
    for_each_seed(10, |world| {
        let config = PoolConfig { seeds: vec!["10.9.0.1".into(), "10.9.0.2".into()], ..PoolConfig::lan(1) };
        let (here, _) = workers(world, &config);
        let there = world.spawn_workers([10, 9, 0, 2].into(), 2, &config);
        let stays_silent = |world: &mut World, seconds| {
            for _ in 0..seconds {
                world.run_for(Duration::from_secs(1));
                assert!(here.iter().all(|&host| world.machine(host).unreachable_nodes().is_empty()));
            }
        };
        stays_silent(world, 2);

        world.crash(there[0]);
        stays_silent(world, 10);
        let last = there[1];
        let rule =
            world.rule(move |packet: &Packet<'_>| drop_if((packet.from == last) != (packet.to == last)));
        stays_silent(world, 60);
        drop(rule);
        stays_silent(world, 60);
    });
}

#[test]
fn the_crash_of_a_member_that_only_others_reached_is_not_blamed_on_its_address() {
    for_each_seed(5, |world| {
        let nodes = world.spawn(3, &PoolConfig::lan(1));
        let (near, seed, far) = (nodes[0], nodes[1], nodes[2]);
        let _rule = world.rule(move |packet: &Packet<'_>| drop_if(packet.from != seed && packet.to != seed));
        world.join(far, seed);
        world.join(near, seed);
        world.run_for(Duration::from_secs(40));
        assert_eq!(world.machine(near).unreachable_nodes().len(), 1);

        world.crash(far);
        world.run_until(Duration::from_secs(60), |world| world.state(near, far) == Some(State::Dead));

        assert_eq!(world.machine(near).unreachable_nodes(), []);
    });
}
