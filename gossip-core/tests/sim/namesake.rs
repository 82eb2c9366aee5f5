//! A second node with a member's name is refused, and the first one stays a member in any case.

use std::time::Duration;

use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::exchange::ExchangeError;
use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::encode::{encode_alive, encode_dead, encode_suspect};
use gossip_core::internal::wire::message::{Alive, Dead, Suspect};
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);

fn cluster(world: &mut World, count: usize) -> Vec<HostId> {
    let nodes = world.spawn(count, &PoolConfig::lan(1));
    world.acquaint(&nodes);
    world.run_for(2 * SECOND);
    nodes
}

/// No member was ever notified that another one is gone.
fn assert_undisturbed(world: &World, nodes: &[HostId]) {
    for &observer in nodes {
        for &subject in nodes {
            let told = world.app(observer).news_of(&world.name(subject));
            let gone = told.iter().any(|news| matches!(news, News::Left(_)));
            assert!(!gone, "{} of {}: {told:?}", world.name(observer), world.name(subject));
        }
    }
}

/// What becomes of a refused node.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Fate {
    Leaves,
    Crashes,
    Updates,
    /// Its incarnation rises above that of the member; then it leaves.
    UpdatesAndLeaves,
}

fn refused(seeds: u64, count: usize, fate: Fate, loss: f64) {
    for_each_seed(seeds, |world| {
        let nodes = cluster(world, count);
        world.set_quality(Quality::lan().with_loss(loss));
        let second = world.spawn_as(nodes[1], &PoolConfig::lan(1));
        world.join(second, nodes[0]);
        world.run_for(3 * SECOND);

        if matches!(fate, Fate::Updates | Fate::UpdatesAndLeaves) {
            for number in 0..4 {
                world.update(second, vec![number]);
                world.run_for(SECOND / 2);
            }
        }
        if matches!(fate, Fate::Leaves | Fate::UpdatesAndLeaves) {
            world.leave(second);
            world.run_for(SECOND);
        }
        if fate != Fate::Updates {
            world.crash(second);
        }
        world.run_for(40 * SECOND);

        assert_undisturbed(world, &nodes);
        let addr = world.addr(nodes[1]);
        assert!(nodes.iter().all(|&node| world.belief(node, nodes[1]).unwrap().addr() == addr));
    });
}

#[test]
fn a_refused_node_that_leaves_does_not_take_the_member_along() {
    refused(200, 5, Fate::Leaves, 0.0);
    refused(200, 5, Fate::UpdatesAndLeaves, 0.0);
    refused(200, 3, Fate::UpdatesAndLeaves, 0.05);
}

#[test]
fn a_refused_node_that_crashes_or_changes_does_not_affect_the_member() {
    refused(200, 5, Fate::Crashes, 0.0);
    refused(200, 5, Fate::Updates, 0.0);
}

/// Gives `node` a datagram of memberlist's that `from` may have sent.
fn hear_dead(world: &mut World, node: HostId, from: HostId, name: &[u8], by: &[u8], incarnation: u32) {
    let from = world.addr(from);
    let mut bytes = Vec::new();
    encode_dead(&Dead { incarnation, node: name.into(), from: by.into() }, &mut bytes);
    world.command(node, |machine, now| {
        machine.handle_packet(now, Received { from, at: now, bytes: &mut bytes })
    });
}

/// Go nodes accept such a leave message, and pass it on.
#[test]
fn a_false_leave_message_that_others_pass_on_is_refuted_first() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 6);
        let name = world.name(nodes[1]);

        for &node in &nodes[2..] {
            hear_dead(world, node, nodes[0], name.as_bytes(), name.as_bytes(), 7);
        }
        world.run_for(20 * SECOND);

        assert_undisturbed(world, &nodes);
    });
}

/// A host that was cut off and runs memberlist reports all others as dead when it comes back.
#[test]
fn a_death_that_comes_out_of_the_blue_is_refuted_first() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 6);
        let by = world.name(nodes[0]);

        for subject in &nodes[1..] {
            let (name, incarnation) =
                (world.name(*subject), world.belief(nodes[0], *subject).unwrap().incarnation);
            for &node in nodes[1..].iter().filter(|node| *node != subject) {
                hear_dead(world, node, nodes[0], name.as_bytes(), by.as_bytes(), incarnation);
            }
        }
        world.run_for(20 * SECOND);

        assert_undisturbed(world, &nodes);
    });
}

#[test]
fn a_forwarded_leave_message_is_accepted_if_the_member_is_silent_or_has_left() {
    for is_up in [false, true] {
        for_each_seed(50, |world| {
            let nodes = cluster(world, 4);
            let name = world.name(nodes[3]);
            let incarnation = world.belief(nodes[0], nodes[3]).unwrap().incarnation;
            // Its own leave messages are lost.
            let cut = world.isolate(nodes[3]);
            world.leave(nodes[3]);
            world.run_for(2 * SECOND);
            if is_up {
                drop(cut);
            }

            hear_dead(world, nodes[0], nodes[1], name.as_bytes(), name.as_bytes(), incarnation);
            let took = world.run_until(SECOND, |world| world.state(nodes[0], nodes[3]) == Some(State::Left));

            assert!(took <= SECOND * 3 / 5, "{took:?}");
        });
    }
}

/// A memberlist message that reports a member as suspect, dead or gone.
fn accuse(world: &mut World, node: HostId, subject: HostId, kind: usize, incarnation: u32) {
    let (name, ip) = (world.name(subject), world.addr(subject));
    let std::net::IpAddr::V4(ip) = ip.ip() else { unreachable!("simulated addresses are IPv4") };
    let (octets, mut bytes) = (ip.octets(), Vec::new());
    let (of, by) = (name.as_bytes(), b"somebody".as_slice());
    match kind {
        0 => encode_suspect(&Suspect { incarnation, node: of.into(), from: by.into() }, &mut bytes),
        1 => encode_dead(&Dead { incarnation, node: of.into(), from: by.into() }, &mut bytes),
        2 => encode_dead(&Dead { incarnation, node: of.into(), from: of.into() }, &mut bytes),
        _ => {
            let addr = Some(octets[..].into());
            let alive = Alive { incarnation, node: of.into(), addr, port: 7946, ..Alive::default() };
            encode_alive(&alive, &mut bytes);
        }
    }
    let from = ([10, 9, 9, 9], 7946).into();
    world.command(node, |machine, now| {
        machine.handle_packet(now, Received { from, at: now, bytes: &mut bytes })
    });
}

/// A node can only refute under a higher incarnation, and there is none above the highest.
#[test]
fn an_incarnation_that_no_node_can_have_silences_no_member() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 5);
        for incarnation in [u32::MAX, u32::MAX - 1, u32::MAX - 1000, 3 << 30, 1 << 31, (1 << 31) - 1] {
            let kind = world.rng().below(4);
            for &node in &nodes {
                accuse(world, node, nodes[1], kind, incarnation);
            }
            world.run_for(SECOND);
        }
        world.run_for(5 * SECOND);
        assert_undisturbed(world, &nodes);

        // A push/pull brings what gossip has missed.
        world.update(nodes[1], &b"still heard"[..]);
        world.run_until(70 * SECOND, |world| {
            nodes.iter().all(|&node| world.belief(node, nodes[1]).unwrap().meta() == b"still heard")
        });
        world.pause(nodes[1]);
        world.run_until(10 * SECOND, |world| world.state(nodes[0], nodes[1]) == Some(State::Suspect));
        world.resume(nodes[1]);
        world.run_until(10 * SECOND, |world| world.all_see(nodes[1], State::Alive));
    });
}

#[test]
fn a_join_fails_if_the_seed_has_the_same_name() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 2);
        let twin = world.spawn_as(nodes[0], &PoolConfig::lan(1));
        let task = world.join(twin, nodes[0]);
        world.run_until(Duration::from_secs(5), |world| world.outcome(twin, task).is_some());

        let Some(Outcome::Join(report)) = world.outcome(twin, task) else { unreachable!() };
        assert!(matches!(report.failed[..], [(_, ExchangeError::NameInUse(_))]), "{report:?}");
    });
}
