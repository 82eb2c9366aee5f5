//! A node that only others report is a member after it has answered, and not before: members that left stay gone.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::encode::encode_alive;
use gossip_core::internal::wire::message::Alive;
use gossip_core::sim::HostId;
use gossip_core::sim::app::{Habit, News, Script};
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::world::World;

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

fn acquainted(world: &mut World, count: usize) -> Vec<HostId> {
    let nodes = world.spawn(count, &PoolConfig::lan(1));
    world.acquaint(&nodes);
    world.run_for(3 * SECOND);
    nodes
}

/// Each observer has seen the departed members join and leave, nothing else, and doesn't try to reconnect to them.
fn assert_stayed_gone(world: &World, observers: &[HostId], departed: &[HostId]) {
    for &observer in observers {
        for &subject in departed {
            let told = world.app(observer).news_of(&world.name(subject));
            let (host, name) = (world.name(observer), world.name(subject));
            assert_eq!(told, [News::Joined, News::Left(State::Left)], "{host} of {name}");
        }
        assert_eq!(world.machine(observer).stats().members_lost, 0);
    }
}

/// Lets nodes leave; the processes of every second one end.
fn depart(world: &mut World, departing: &[HostId]) {
    for &node in departing {
        world.leave(node);
    }
    world.run_for(3 * SECOND);
    for &node in departing.iter().step_by(2) {
        world.crash(node);
    }
}

#[test]
fn a_host_that_was_away_does_not_bring_back_members_that_left_meanwhile() {
    away(200, 35, 25);
    away(5, 600, 0);
}

/// A host is cut off or suspended for `least` seconds, and up to `more`, while others leave.
fn away(seeds: u64, least: u32, more: usize) {
    for_each_seed(seeds, |world| {
        let nodes = acquainted(world, 6);
        let (away, rest) = nodes.split_first().unwrap();
        let (staying, departing) = rest.split_at(3);
        let seconds = least + world.rng().below(more + 1) as u32;

        let cut = (world.rng().below(2) == 0).then(|| world.isolate(*away));
        if cut.is_none() {
            world.pause(*away);
        }
        depart(world, departing);
        world.run_for(seconds * SECOND);
        match cut {
            Some(cut) => drop(cut),
            None => world.resume(*away),
        }
        world.run_for(30 * SECOND);

        assert_stayed_gone(world, staying, departing);
        assert!(staying.iter().all(|&node| world.state(node, *away) == Some(State::Alive)));
    });
}

#[test]
fn late_datagrams_of_a_departed_member_do_not_bring_it_back() {
    for_each_seed(200, |world| {
        let nodes = acquainted(world, 3);
        let late = Quality::lan().with_latency(Latency::Fixed(MINUTE));
        let departed = world.spawn(1, &PoolConfig::lan(1))[0];
        for &from in &nodes[1..] {
            world.set_quality_between(from, nodes[0], late.clone());
        }
        world.join(departed, nodes[1]);
        world.run_for(SECOND / 2);
        for &from in &nodes[1..] {
            world.set_quality_between(from, nodes[0], Quality::lan());
        }
        depart(world, &[departed]);
        world.run_for(80 * SECOND);

        let told = world.app(nodes[0]).news_of(&world.name(departed));
        assert!(!told.contains(&News::Left(State::Dead)) && told.len() != 1, "{told:?}");
        assert_eq!(world.machine(nodes[0]).stats().members_lost, 0);
    });
}

/// A node that joined and left is forgotten. Then datagrams arrive that it sent itself.
#[test]
fn its_own_late_datagrams_do_not_bring_back_a_departed_member() {
    for_each_seed(200, |world| {
        let nodes = acquainted(world, 3);
        let departed = world.spawn(1, &PoolConfig::lan(1))[0];
        world.set_quality_between(
            departed,
            nodes[0],
            Quality::lan().with_latency(Latency::Fixed(2 * MINUTE)),
        );
        world.join(departed, nodes[1]);
        world.run_for(3 * SECOND);
        world.set_quality_between(departed, nodes[0], Quality::lan());
        depart(world, &[departed]);
        world.run_for(3 * MINUTE);

        assert_stayed_gone(world, &nodes, &[departed]);
    });
}

/// The visitor's ping, with its announcement, arrives after the others have reported its leave.
#[test]
fn its_late_ping_does_not_make_a_member_of_a_node_that_came_and_left() {
    for_each_seed(200, |world| {
        let nodes = acquainted(world, 3);
        let visitor = world.spawn(1, &PoolConfig::lan(1))[0];
        world.set_quality_between(visitor, nodes[0], Quality::lan().with_latency(Latency::Fixed(2 * SECOND)));

        world.join(visitor, nodes[1]);
        let stay = Duration::from_millis(10 + world.rng().below(500) as u64);
        world.run_for(stay);
        let task = world.leave(visitor);
        world.run_until(10 * SECOND, |world| world.outcome(visitor, task).is_some());
        world.crash(visitor);
        world.run_for(12 * SECOND);

        let told = world.app(nodes[0]).news_of(&world.name(visitor));
        assert!(told.is_empty() || told == [News::Joined, News::Left(State::Left)], "{told:?}");
    });
}

#[test]
fn pings_do_not_bring_back_a_failed_member_that_cannot_be_reached() {
    for_each_seed(10, |world| {
        let nodes = world.spawn(3, &PoolConfig { indirect_checks: 0, ..PoolConfig::lan(1) });
        let [observer, seed, remote] = nodes[..] else { unreachable!() };
        world.acquaint(&[observer, seed]);
        let _firewall = world.rule(move |packet: &Packet<'_>| {
            let is_outgoing = packet.from == remote && packet.carrier == Carrier::Datagram;
            let is_between = ![packet.from, packet.to].contains(&seed);
            if is_between && !is_outgoing { PacketFate::Drop } else { PacketFate::Pass }
        });
        world.join(remote, seed);
        world.run_for(SECOND);
        let cut = world.isolate(remote);
        world.run_for(MINUTE);
        drop(cut);

        world.update(remote, vec![1]);
        world.run_for(MINUTE);

        let told = world.app(observer).news_of(&world.name(remote));
        assert!(told.is_empty() || told == [News::Joined, News::Left(State::Dead)], "{told:?}");
    });
}

/// Many invented names cause few pings to the address that they are said to have.
#[test]
fn forged_members_cause_no_flood() {
    for_each_seed(1, |world| {
        let nodes = acquainted(world, 1);
        let victim = world.spawn(1, &PoolConfig::lan(2))[0];
        let addr = world.addr(victim);

        for number in 0..250 {
            let (name, mut bytes) = (format!("made up {number}"), Vec::new());
            let ip = [10, 0, 0, 2];
            assert_eq!(addr.ip(), std::net::IpAddr::from(ip));
            let alive = Alive {
                incarnation: 1,
                node: name.as_bytes().into(),
                addr: Some(ip[..].into()),
                port: addr.port(),
                ..Alive::default()
            };
            encode_alive(&alive, &mut bytes);
            world.command(nodes[0], |machine, now| {
                let from = ([10, 9, 9, 9], 7946).into();
                machine.handle_packet(now, Received { from, at: now, bytes: &mut bytes });
            });
        }
        let before = world.machine(nodes[0]).stats().packets_sent;
        world.run_for(5 * SECOND);

        assert!(world.machine(nodes[0]).stats().packets_sent - before <= 3);
        assert_eq!(world.machine(nodes[0]).members().len(), 1);
    });
}

/// A list of thousands takes a few round trips, and a part of it may be out of date.
#[test]
#[ignore = "slow: make test-release"]
fn a_node_knows_all_members_of_a_large_pool_when_its_join_ends() {
    for_each_seed(1, |world| {
        let nodes = world.spawn_crowd(3000, &PoolConfig::lan(1));
        world.acquaint(&nodes);
        let newcomer = world.spawn(1, &PoolConfig::lan(1))[0];

        let task = world.join(newcomer, nodes[7]);
        let took = world.run_until(10 * SECOND, |world| world.outcome(newcomer, task).is_some());

        println!("{took:?}");
        assert!(took < SECOND / 4, "{took:?}");
        assert_eq!(world.machine(newcomer).stats().members[0], 3001);
    });
}

/// While the application considers a node, that leaves.
#[test]
fn a_node_that_leaves_before_it_is_admitted_is_no_member_afterwards() {
    for_each_seed(200, |world| {
        let slow = Some(Habit::Grants { least: SECOND / 5, most: SECOND });
        let script = Script { admit_alive: slow, ..Script::default() };
        let nodes = world.spawn_with(3, &PoolConfig::lan(1), &script);
        world.acquaint(&nodes);
        world.run_for(3 * SECOND);
        let visitor = world.spawn(1, &PoolConfig::lan(1))[0];

        world.join(visitor, nodes[0]);
        let stay = Duration::from_millis(20 + world.rng().below(500) as u64);
        world.run_for(stay);
        depart(world, &[visitor]);
        world.run_for(20 * SECOND);

        for &node in &nodes {
            let told = world.app(node).news_of(&world.name(visitor));
            assert!(told.is_empty() || told == [News::Joined, News::Left(State::Left)], "{told:?}");
        }
    });
}

/// Pools without a label cannot be distinguished. So a node at the address of a lost member must not receive updates.
#[test]
fn a_pool_does_not_merge_with_that_of_a_node_that_got_the_address_of_a_lost_member() {
    for_each_seed(20, |world| {
        let nodes = acquainted(world, 3);
        let others = world.spawn(2, &PoolConfig::lan(1));
        world.join(others[1], others[0]);
        world.crash(nodes[2]);
        world.run_for(MINUTE);

        let addr = world.addr(nodes[2]);
        world.restart_elsewhere(nodes[2]);
        world.crash(nodes[2]);
        world.restart_at(others[0], addr);
        world.join(others[0], others[1]);
        for number in 0..120 {
            world.update(nodes[0], vec![number]);
            world.run_for(SECOND);
        }

        assert!(nodes[..2].iter().all(|&node| world.state(node, others[0]).is_none()));
        assert!(others.iter().all(|&other| world.state(other, nodes[0]).is_none()));
    });
}

#[test]
fn a_seed_does_not_answer_for_the_crashed_member_whose_address_it_got() {
    for_each_seed(50, |world| {
        let [stays, crashed] = acquainted(world, 2)[..] else { unreachable!() };
        let [heir, newcomer] = world.spawn(2, &PoolConfig::lan(1))[..] else { unreachable!() };
        let addr = world.addr(crashed);
        world.restart_elsewhere(crashed);
        world.crash(crashed);
        world.restart_at(heir, addr);
        world.join(heir, stays);
        world.run_for(SECOND / 10);

        let mut seeds = vec![world.target(heir), world.target(stays)];
        world.rng().shuffle(&mut seeds);
        world.task(newcomer, |machine, now| machine.join(now, seeds, None));
        world.run_for(SECOND);

        assert_eq!(world.app(newcomer).news_of(&world.name(crashed)), []);
        assert_eq!(world.app(newcomer).news_of(&world.name(heir)), [News::Joined]);
    });
}

#[test]
fn a_joining_node_is_a_member_everywhere_before_gossip_could_have_spread() {
    for_each_seed(5, |world| {
        let nodes = acquainted(world, 100);
        let newcomer = world.spawn(1, &PoolConfig::lan(1))[0];

        world.join(newcomer, nodes[7]);

        world.run_until(SECOND / 50, |world| nodes.iter().all(|&node| world.state(node, newcomer).is_some()));
    });
}

#[test]
fn a_joining_node_sends_one_datagram_to_each_member() {
    for_each_seed(5, |world| {
        let nodes = acquainted(world, 100);
        let newcomer = world.spawn(1, &PoolConfig::lan(1))[0];

        let task = world.join(newcomer, nodes[7]);
        world.run_until(SECOND, |world| world.outcome(newcomer, task).is_some());

        assert!(nodes.iter().all(|&node| world.state(node, newcomer).is_some()));
        assert!(world.machine(newcomer).stats().packets_sent < 120);
    });
}

/// The visitor's ping, with its announcement, waits in the socket of the suspended host.
#[test]
fn a_suspended_host_does_not_list_a_node_that_came_and_left_meanwhile() {
    for_each_seed(200, |world| {
        let nodes = acquainted(world, 3);
        let visitor = world.spawn(1, &PoolConfig::lan(1))[0];
        world.pause(nodes[0]);
        world.join(visitor, nodes[1]);
        world.run_for(SECOND);
        depart(world, &[visitor]);
        let seconds = world.rng().below(40) as u32;
        world.run_for(seconds * SECOND);

        world.resume(nodes[0]);
        world.run_for(10 * SECOND);

        assert_eq!(world.app(nodes[0]).news_of(&world.name(visitor)), []);
    });
}

/// A node that was suspended ignores the announcement in a ping, and a large one doesn't fit.
#[test]
fn a_joining_node_announces_itself_separately_where_its_ping_is_not_enough() {
    for (pause, meta) in [(2 * SECOND, 0), (Duration::ZERO, 400)] {
        for_each_seed(5, |world| {
            let probing = PoolConfig { gossip_nodes: 0, udp_buffer_size: 600, ..PoolConfig::lan(1) };
            let config = PoolConfig { probe_interval: Duration::ZERO, ..probing.clone() };
            let nodes = [world.spawn(1, &probing), world.spawn(2, &config)].concat();
            world.acquaint(&nodes);
            let newcomer = world.spawn(1, &PoolConfig { meta: vec![7; meta].into(), ..config })[0];
            world.pause(nodes[0]);
            world.run_for(pause);
            world.resume(nodes[0]);

            world.join(newcomer, nodes[1]);

            world.run_until(SECOND / 50, |world| world.state(nodes[0], newcomer).is_some());
        });
    }
}

#[test]
fn late_acks_cause_few_tcp_pings() {
    for_each_seed(5, |world| {
        let nodes = acquainted(world, 60);
        let newcomer = world.spawn(1, &PoolConfig::lan(1))[0];
        for &node in &nodes[1..] {
            world.set_quality_between(node, newcomer, Quality::lan().with_latency(Latency::Fixed(SECOND)));
        }
        world.run_for(SECOND / 10);
        let accepted = |world: &World| -> u64 {
            nodes.iter().map(|&node| world.machine(node).stats().streams_accepted).sum()
        };
        let watches = accepted(world);

        world.join(newcomer, nodes[0]);
        world.run_until(SECOND * 2, |world| world.machine(newcomer).stats().members[0] == 61);

        assert!(accepted(world) - watches < 30);
    });
}

#[test]
fn a_node_without_udp_finds_all_members_over_tcp() {
    for_each_seed(5, |world| {
        let nodes = acquainted(world, 60);
        let newcomer = world.spawn(1, &PoolConfig::lan(1))[0];
        let _firewall = world.rule(move |packet: &Packet<'_>| {
            let is_blocked =
                packet.carrier == Carrier::Datagram && [packet.from, packet.to].contains(&newcomer);
            if is_blocked { PacketFate::Drop } else { PacketFate::Pass }
        });

        world.join(newcomer, nodes[0]);

        world.run_until(SECOND, |world| world.machine(newcomer).stats().members[0] == 61);
    });
}
