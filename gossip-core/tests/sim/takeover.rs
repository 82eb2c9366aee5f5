//! A known name at another address. A node that has moved keeps its name, and a second node with that name is refused
//! for as long as the first one responds.
//!
//! The simulator checks after every event that no name moves away from a running process.

use std::net::IpAddr;
use std::time::Duration;

use gossip_core::internal::base::name::NodeName;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::encode::encode_alive;
use gossip_core::internal::wire::message::Alive;
use gossip_core::sim::HostId;
use gossip_core::sim::app::{Habit, News, Script};
use gossip_core::sim::bounds;
use gossip_core::sim::fabric::{Packet, PacketFate};
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// How long a move may take: each node checks for itself before it passes the update on.
fn bound(world: &World, nodes: &[HostId]) -> Duration {
    bounds::spread(world.tuning(nodes[0]), nodes.len()) + 10 * SECOND
}

/// Whether all know the host at its present address.
fn all_follow(world: &World, nodes: &[HostId], moved: HostId) -> bool {
    let addr = world.addr(moved);
    nodes.iter().filter(|&&node| world.is_up(node)).all(|&node| {
        world.belief(node, moved).is_some_and(|member| member.addr() == addr && member.state.is_live())
    })
}

fn conflicts(world: &World, nodes: &[HostId], name_of: HostId) -> usize {
    let name = world.name(name_of);
    let of = |&node: &HostId| {
        world.app(node).news_of(&name).iter().filter(|&news| *news == News::Conflict).count()
    };
    nodes.iter().map(of).sum()
}

#[test]
fn a_node_that_moved_takes_its_name_along_before_anybody_missed_it() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let moved = nodes[11];

        world.restart_elsewhere(moved);
        world.join(moved, nodes[0]);
        let took = world.run_until(bound(world, &nodes), |world| all_follow(world, &nodes, moved));
        world.run_until_agreed();
        world.run_for(2 * MINUTE);

        println!("known at its new address after {took:?}");
        assert!(world.agreed());
        assert_eq!(conflicts(world, &nodes, moved), 0);
        for &node in nodes.iter().filter(|&&node| node != moved) {
            let told = world.app(node).news_of(&world.name(moved));
            assert_eq!(told[..3], [News::Joined, News::Left(State::Dead), News::Joined], "{told:?}");
        }
        let takeovers = world.machine(nodes[0]).stats().swim.takeovers;
        assert_eq!(takeovers, 1);
    });
}

#[test]
fn a_node_that_is_suspected_or_dead_moves_as_well() {
    for seconds in [3, 8, 20, 40] {
        for_each_seed(2, |world| {
            let nodes = cluster(world, 20, &PoolConfig::lan(1));
            let moved = nodes[11];
            world.crash(moved);
            world.run_for(seconds * SECOND);

            world.restart_elsewhere(moved);
            world.join(moved, nodes[0]);
            let took = world.run_until(bound(world, &nodes), |world| all_follow(world, &nodes, moved));
            world.run_until_agreed();

            println!("{seconds} s after the crash: known at its new address after {took:?}");
            assert_eq!(conflicts(world, &nodes, moved), 0);
        });
    }
}

#[test]
fn a_failed_probe_of_its_former_address_does_not_make_a_member_a_suspect() {
    for halves in 0..6 {
        for_each_seed(2, |world| {
            let nodes = cluster(world, 2, &PoolConfig { probe_interval: 3 * SECOND, ..PoolConfig::lan(1) });
            let (stays, moved) = (nodes[0], nodes[1]);
            world.run_for(SECOND * halves / 2);

            world.restart_elsewhere(moved);
            // In a join with `stays`, it would learn of its predecessor and raise its incarnation.
            let IpAddr::V4(ip) = world.addr(moved).ip() else { unreachable!() };
            hear_at(world, stays, &world.name(moved), 1, ip.octets());
            world.run_until(bound(world, &nodes), |world| all_follow(world, &nodes, moved));

            let end = world.now() + 5 * SECOND;
            while !world.run_some(end, 1) {
                assert_eq!(world.state(stays, moved), Some(State::Alive));
            }
        });
    }
}

#[test]
fn a_node_may_move_back_and_forth() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 10, &PoolConfig::lan(1));
        let (moved, home) = (nodes[7], world.addr(nodes[7]));

        for _ in 0..2 {
            world.restart_elsewhere(moved);
            world.join(moved, nodes[0]);
            world.run_until(bound(world, &nodes), |world| all_follow(world, &nodes, moved));
            world.restart_at(moved, home);
            world.join(moved, nodes[0]);
            world.run_until(bound(world, &nodes), |world| all_follow(world, &nodes, moved));
        }
        world.run_until_agreed();
    });
}

#[test]
fn many_move_at_once() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));
        let (stay, moved) = nodes.split_at(15);

        for &node in moved {
            world.restart_elsewhere(node);
            world.join(node, stay[0]);
        }
        world.run_until(2 * MINUTE, |world| moved.iter().all(|&moved| all_follow(world, &nodes, moved)));

        world.run_until_agreed();
    });
}

#[test]
fn a_second_node_of_a_name_is_refused_and_reported() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 10, &PoolConfig::lan(1));
        let first = nodes[4];
        let second = world.spawn_as(first, &PoolConfig::lan(1));

        world.join(second, nodes[0]);
        world.run_for(2 * MINUTE);

        assert!(all_follow(world, &nodes, first));
        assert!(conflicts(world, &[nodes[0]], first) > 0);
        assert!(conflicts(world, &[second], first) > 0, "the second one is told, too");
        let takeovers: u64 = nodes.iter().map(|&node| world.machine(node).stats().swim.takeovers).sum();
        assert_eq!(takeovers, 0);
    });
}

#[test]
fn a_lossy_network_does_not_move_a_name() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 10, &PoolConfig::lan(1));
        world.set_quality(Quality::lan().with_loss(0.15));
        let second = world.spawn_as(nodes[4], &PoolConfig::lan(1));

        for _ in 0..10 {
            world.join(second, nodes[0]);
            world.run_for(10 * SECOND);
        }
    });
}

#[test]
fn others_vouch_for_a_node_whose_name_is_claimed_where_it_cannot_be_reached() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 10, &PoolConfig::lan(1));
        let _there = world.cut(nodes[0], nodes[4]);
        let _back = world.cut(nodes[4], nodes[0]);
        let second = world.spawn_as(nodes[4], &PoolConfig::lan(1));

        world.join(second, nodes[0]);
        world.run_for(MINUTE);

        assert!(conflicts(world, &[nodes[0]], nodes[4]) > 0);
    });
}

/// Sends a node an announcement of another node at an address where no node runs.
fn hear_elsewhere(world: &mut World, node: HostId, name: &NodeName, incarnation: u32) {
    hear_at(world, node, name, incarnation, [10, 9, 9, 9]);
}

fn hear_at(world: &mut World, node: HostId, name: &NodeName, incarnation: u32, ip: [u8; 4]) {
    let mut bytes = Vec::new();
    let alive = Alive {
        incarnation,
        node: name.as_bytes().into(),
        addr: Some(ip[..].into()),
        port: 7946,
        ..Alive::default()
    };
    encode_alive(&alive, &mut bytes);
    world.command(node, |machine, now| {
        let from = (ip, 7946).into();
        machine.handle_packet(now, Received { from, at: now, bytes: &mut bytes });
    });
}

#[test]
fn an_old_announcement_of_an_unreachable_node_does_not_move_its_name() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 10, &PoolConfig::lan(1));
        let (name, addr) = (world.name(nodes[7]), world.addr(nodes[7]));

        let lost = world.isolate(nodes[7]);
        hear_elsewhere(world, nodes[0], &name, 1);
        world.run_for(6 * SECOND);
        drop(lost);
        world.run_until_agreed();

        assert_eq!(world.belief(nodes[0], nodes[7]).unwrap().addr(), addr);
        assert_eq!(world.machine(nodes[0]).stats().swim.takeovers, 0);
    });
}

#[test]
fn an_old_announcement_does_not_bring_back_a_node_that_moved_and_then_left() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        let (moved, name) = (nodes[3], world.name(nodes[3]));
        let IpAddr::V4(former) = world.addr(moved).ip() else { unreachable!("simulated addresses are IPv4") };
        world.restart_elsewhere(moved);
        world.join(moved, nodes[0]);
        world.run_until(bound(world, &nodes), |world| all_follow(world, &nodes, moved));

        world.leave(moved);
        world.run_until(10 * SECOND, |world| world.all_see(moved, State::Left));
        let news = world.app(nodes[1]).news_of(&name);
        hear_at(world, nodes[1], &name, 1, former.octets());
        world.run_for(10 * SECOND);

        assert_eq!(world.app(nodes[1]).news_of(&name), news, "the application hears nothing new");
        assert!(world.all_see(moved, State::Left), "{}", world.describe());
    });
}

#[test]
#[ignore = "slow"]
fn made_up_claims_cause_a_bounded_number_of_pings() {
    for_each_seed(1, |world| {
        let nodes = cluster(world, 120, &PoolConfig::lan(1));
        let names: Vec<_> = nodes[1..].iter().map(|&node| world.name(node)).collect();
        let before = world.machine(nodes[0]).stats().swim;

        for round in 0..50_u32 {
            for name in &names {
                hear_elsewhere(world, nodes[0], name, 1000 + round);
            }
            world.run_for(SECOND / 10);
        }

        let after = world.machine(nodes[0]).stats().swim;
        assert!(
            after.inquiries - before.inquiries <= 128,
            "{} inquiries in 5 s",
            after.inquiries - before.inquiries
        );
        assert!(after.inquiries_refused > 0);
        assert_eq!(after.takeovers, 0);
    });
}

#[test]
fn the_reclaim_time_still_lets_a_dead_name_move_unasked() {
    for_each_seed(1, |world| {
        let config = PoolConfig { dead_node_reclaim_time: SECOND, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 10, &config);
        let moved = nodes[7];
        world.crash(moved);
        world.run_until(2 * MINUTE, |world| world.all_see(moved, State::Dead));
        world.run_for(2 * SECOND);

        world.restart_elsewhere(moved);
        world.join(moved, nodes[0]);
        world.run_until(3 * SECOND, |world| all_follow(world, &nodes, moved));
    });
}

/// The inquiries about its former address end after its leave.
#[test]
fn a_node_that_moved_and_left_soon_after_stays_gone() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let (moved, name) = (nodes[3], world.name(nodes[3]));
        world.restart_elsewhere(moved);
        world.join(moved, nodes[0]);
        let stay = Duration::from_millis(50 + world.rng().below(2500) as u64);
        world.run_for(stay);

        world.leave(moved);
        world.run_for(SECOND);
        let told: Vec<_> = nodes[..3].iter().map(|&node| world.app(node).news_of(&name).len()).collect();
        world.run_for(40 * SECOND);

        for (&node, before) in nodes[..3].iter().zip(told) {
            let told = world.app(node).news_of(&name);
            assert!(!told[before..].contains(&News::Joined), "{stay:?}: {told:?}");
            assert!(!world.state(node, moved).is_some_and(State::is_live), "{stay:?}");
        }
        assert_eq!(world.state(moved, moved), Some(State::Left), "{stay:?}");
    });
}

/// A port that is bound to all addresses, or a port mapping, may lead to the process from its former address, too.
#[test]
fn a_node_that_still_answers_at_its_former_address_has_moved_all_the_same() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let (moved, former) = (nodes[3], world.addr(nodes[3]));
        world.restart_elsewhere(moved);
        world.also_reach_at(moved, former);

        world.join(moved, nodes[0]);
        world.run_until(bound(world, &nodes), |world| all_follow(world, &nodes, moved));
        world.run_for(MINUTE);

        assert!(all_follow(world, &nodes, moved));
        assert_eq!(conflicts(world, &nodes, moved), 0);
    });
}

#[test]
fn an_application_that_thinks_long_is_asked_once_about_a_node_that_moved() {
    for_each_seed(3, |world| {
        let slow = Some(Habit::Grants { least: 12 * SECOND, most: 18 * SECOND });
        let config = PoolConfig { query_timeout: 20 * SECOND, ..PoolConfig::lan(1) };
        let nodes = world.spawn_with(1, &config, &Script { admit_alive: slow, ..Script::default() });
        let moved = world.spawn(1, &config)[0];
        world.join(moved, nodes[0]);
        world.run_for(30 * SECOND);
        assert_eq!(world.app(nodes[0]).questions, 1);

        world.restart_elsewhere(moved);
        world.join(moved, nodes[0]);
        world.run_until(25 * SECOND, |world| all_follow(world, &nodes, moved));

        assert_eq!(world.app(nodes[0]).questions, 2);
    });
}

#[test]
fn a_node_that_moves_leaves_and_joins_again_at_once_stays_a_member() {
    for_each_seed(20, |world| {
        let [seed, moved] = cluster(world, 2, &PoolConfig::lan(1))[..] else { unreachable!() };
        world.crash(moved);
        world.restart_elsewhere(moved);
        world.join(moved, seed);
        world.run_for(SECOND / 10);
        world.leave(moved);
        // Before or after the seed has marked it as left.
        let pause = SECOND / 100 + world.rng().up_to(SECOND);
        world.run_for(pause);

        world.join(moved, seed);
        world.run_for(SECOND * 3);

        assert_eq!(world.state(seed, moved), Some(State::Alive));
    });
}

#[test]
fn nodes_that_restart_at_new_addresses_one_after_another_cause_no_conflict() {
    for_each_seed(10, |world| {
        let nodes = cluster(world, 10, &PoolConfig::lan(1));

        for &node in &nodes[5..] {
            world.restart_elsewhere(node);
            world.join(node, nodes[0]);
            world.run_for(SECOND);
        }
        world.run_for(MINUTE);

        for &node in &nodes[5..] {
            assert!(all_follow(world, &nodes, node));
            assert_eq!(conflicts(world, &nodes, node), 0);
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_claim_from_an_address_that_does_not_respond_is_no_conflict() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 80, &PoolConfig::lan(1));

        // More than are checked at a time.
        for &node in &nodes[1..] {
            let name = world.name(node);
            hear_elsewhere(world, nodes[0], &name, 7);
        }
        world.run_for(10 * SECOND);

        assert_eq!(world.machine(nodes[0]).stats().swim.conflicts, 0);
    });
}

#[test]
fn the_last_of_several_quick_moves_is_followed_within_five_seconds() {
    for_each_seed(60, |world| {
        let nodes = cluster(world, 9, &PoolConfig::lan(1));
        world.run_for(5 * SECOND);
        let moved = nodes[5];
        let end = [World::kill, World::crash][world.rng().below(2)];

        for _ in 0..2 + world.rng().below(3) {
            let lifetime = world.rng().up_to(3 * SECOND);
            world.run_for(lifetime);
            end(world, moved);
            world.restart_elsewhere(moved);
            world.join(moved, nodes[0]);
        }

        world.run_until(5 * SECOND, |world| all_follow(world, &nodes, moved));
        world.run_for(20 * SECOND);
        assert!(all_follow(world, &nodes, moved));
        assert_eq!(conflicts(world, &nodes, moved), 0);
    });
}

#[test]
fn claims_beyond_those_that_are_checked_at_a_time_wait_for_their_turn() {
    for_each_seed(1, |world| {
        let config = PoolConfig { push_pull_interval: Duration::ZERO, gossip_nodes: 0, ..PoolConfig::lan(1) };
        let nodes = world.spawn_crowd(81, &config);
        world.acquaint(&nodes);
        let (seed, moved) = (nodes[0], &nodes[1..]);

        for &node in moved {
            world.restart_elsewhere(node);
        }
        for &node in moved {
            let addr = world.addr(node);
            let IpAddr::V4(ip) = addr.ip() else { unreachable!() };
            let name = world.name(node);
            let alive = Alive {
                incarnation: 1,
                node: name.as_bytes().into(),
                addr: Some(ip.octets().to_vec().into()),
                port: addr.port(),
                versions: Some([1, 5, 2, 0, 0, 0].as_slice().into()),
                ..Alive::default()
            };
            let mut bytes = Vec::new();
            encode_alive(&alive, &mut bytes);
            world.command(seed, |machine, now| {
                machine.handle_packet(now, Received { from: addr, at: now, bytes: &mut bytes })
            });
        }

        world.run_until(5 * SECOND, |world| moved.iter().all(|&node| all_follow(world, &[seed], node)));
    });
}

/// Nodes that start together greet each other, so an ack can arrive when its sender is already a member. That
/// response must not outlast the process.
#[test]
fn a_late_announcement_does_not_move_a_crashed_member_back() {
    for seed in 0..20 {
        let world = &mut World::new(seed);
        let nodes = world.spawn(4, &PoolConfig::lan(1));
        let path = (nodes[1], nodes[3]);
        let slow = world.rule(move |packet: &Packet<'_>| match (packet.from, packet.to) == path {
            true => PacketFate::Deliver(SECOND * 2 / 5),
            false => PacketFate::Pass,
        });
        for &node in nodes[1..].iter().rev() {
            world.join(node, nodes[0]);
            world.run_for(SECOND / 100);
        }
        world.run_for(SECOND / 4);
        drop(slow);
        world.run_for(SECOND * 2);
        let (moved, name, first) = (nodes[3], world.name(nodes[3]), world.addr(nodes[3]));
        world.kill(moved);
        world.run_for(SECOND);
        world.restart_elsewhere(moved);
        world.join(moved, nodes[0]);
        world.run_for(SECOND * 3);
        world.kill(moved);
        world.run_for(SECOND);

        let IpAddr::V4(ip) = first.ip() else { unreachable!() };
        let late = Alive {
            incarnation: 1,
            node: name.as_bytes().into(),
            addr: Some(ip.octets().to_vec().into()),
            port: first.port(),
            ..Alive::default()
        };
        for &node in &nodes[1..3] {
            let (from, mut bytes) = (world.addr(nodes[0]), Vec::new());
            encode_alive(&late, &mut bytes);
            world.command(node, |machine, at| {
                machine.handle_packet(at, Received { from, at, bytes: &mut bytes })
            });

            assert_eq!(world.state(node, moved), Some(State::Dead), "seed {seed}");
        }
    }
}
