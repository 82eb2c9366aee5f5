//! The cases in which a large pool must gossip after all, or has to reach a member in another way.

use std::net::SocketAddr;
use std::time::Duration;

use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::wire::encode::encode_alive;
use gossip_core::internal::wire::message::Alive;
use gossip_core::sim::link::Quality;
use gossip_core::sim::{self, HostId, World};
use gossip_core::{PoolConfig, State};

use super::fleet::{MILLISECOND, SECOND};
use crate::for_each_seed;

const LARGE: usize = 20;

/// A pool in which no update is queued.
fn calm_pool(world: &mut World, size: usize, config: &PoolConfig) -> Vec<HostId> {
    world.set_quality(Quality::lan());
    let nodes = world.spawn(size, config);
    world.acquaint(&nodes);
    world.run_for(5 * SECOND);
    nodes
}

fn datagrams(world: &World) -> u64 {
    world.report().traffic.datagrams
}

/// Whether the members gossip after the first of them has left. Without gossip, a tenth of a second has a goodbye and an
/// ack for each member, and a few probes.
fn gossips_a_leave(world: &mut World, nodes: &[HostId]) -> bool {
    let before = datagrams(world);
    world.leave(nodes[0]);
    world.run_for(SECOND * 3 / 10);
    datagrams(world) - before > 5 * nodes.len() as u64
}

#[test]
fn a_pool_is_large_from_seventeen_members_unless_its_gossip_is_tuned() {
    let lan = PoolConfig::lan(1);
    for (staying, config, gossips) in [
        (16, lan.clone(), true),
        (17, lan.clone(), false),
        (LARGE, PoolConfig::local(1), false),
        (LARGE, PoolConfig { gossip_nodes: 4, ..lan.clone() }, true),
        (LARGE, PoolConfig { gossip_interval: SECOND / 10, ..lan.clone() }, true),
        (LARGE, PoolConfig { retransmit_mult: 5, ..lan.clone() }, true),
        (LARGE, PoolConfig { probe_interval: Duration::ZERO, ..lan.clone() }, true),
    ] {
        for_each_seed(3, |world| {
            let nodes = calm_pool(world, staying + 1, &config);

            assert_eq!(gossips_a_leave(world, &nodes), gossips, "{staying} members with {config:?}");
        });
    }
}

#[test]
fn members_gossip_as_before_beside_a_go_node() {
    for_each_seed(3, |world| {
        let nodes = calm_pool(world, LARGE, &PoolConfig::lan(1));
        // A member's record looks like that of a Go node if it has come through one.
        let member = world.belief(nodes[1], nodes[1]).unwrap();
        let alive = Alive {
            incarnation: member.incarnation + 1,
            node: member.name().as_bytes().into(),
            addr: Some(member.node.addr.ip.as_bytes().into()),
            port: member.addr().port(),
            versions: Some([1, 5, 2, 0, 0, 0].as_slice().into()),
            ..Alive::default()
        };
        let _silence = world.isolate(nodes[1]);
        world.update(nodes[1], "");
        for &node in &nodes[2..] {
            let (mut bytes, from) = (Vec::new(), SocketAddr::from(([10, 9, 9, 9], 7946)));
            encode_alive(&alive, &mut bytes);
            world.command(node, |machine, at| {
                machine.handle_packet(at, Received { from, at, bytes: &mut bytes })
            });
        }
        world.run_for(SECOND * 3 / 2);

        assert!(gossips_a_leave(world, &nodes));
    });
}

#[test]
fn a_dead_member_that_has_restarted_without_seeds_still_gets_gossip() {
    for_each_seed(10, |world| {
        // No member reconnects, so only gossip can find it.
        let config = PoolConfig { reconnect_timeout: Duration::ZERO, ..PoolConfig::lan(1) };
        let nodes = calm_pool(world, LARGE, &config);
        world.kill(nodes[0]);
        world.run_for(10 * SECOND);
        world.restart(nodes[0]);

        world.serve(nodes[1], "price", 1).unwrap();

        world.run_until(SECOND, |world| world.machine(nodes[0]).members().count() > 1);
        world.run_until(3 * SECOND, World::converged);
    });
}

#[test]
fn a_member_that_the_node_cannot_reach_gets_its_change_by_gossip() {
    for_each_seed(10, |world| {
        let nodes = calm_pool(world, LARGE, &PoolConfig::lan(1));
        let _cut = world.cut_one_way(&nodes[..1], &nodes[1..2]);

        for &node in [&nodes[0]].into_iter().chain(&nodes[LARGE / 2..]) {
            world.serve(node, "price", 1).unwrap();
        }

        world.run_until(SECOND / 2, |world| world.machine(nodes[1]).servers("price").len() == LARGE / 2 + 1);
    });
}

#[test]
fn a_member_that_the_node_cannot_reach_learns_of_its_leave_from_others() {
    for_each_seed(10, |world| {
        let nodes = calm_pool(world, LARGE, &PoolConfig::lan(1));
        let _cut = world.cut_one_way(&nodes[..1], &nodes[1..2]);

        world.leave(nodes[0]);

        // Half of that time is the member's check of the report.
        world.run_until(SECOND, |world| world.state(nodes[1], nodes[0]) == Some(State::Left));
    });
}

#[test]
fn quiet_updates_neither_delay_a_change_of_metadata_nor_stay_queued() {
    for_each_seed(2, |world| {
        let nodes = calm_pool(world, 60, &PoolConfig::lan(1));
        for &node in &nodes {
            (0..20).for_each(|topic| world.serve(node, &format!("topic{topic}"), 1).unwrap());
        }
        world.run_for(SECOND);
        let queued = |world: &World| world.machine(nodes[0]).stats().broadcasts_queued;
        assert!(queued(world) > 50);

        let update = world.update(nodes[0], "new");

        world.run_until(SECOND, |world| world.outcome(nodes[0], update).is_some());
        world.run_until(22 * SECOND, |world| queued(world) == 0);
    });
}

#[test]
fn the_members_learn_of_a_leave_that_a_kill_has_cut_short() {
    for_each_seed(10, |world| {
        let nodes = calm_pool(world, LARGE, &PoolConfig::lan(1));
        let cut = world.cut_one_way(&nodes[..1], &nodes[LARGE / 2..]);

        world.leave(nodes[0]);
        world.run_for(5 * MILLISECOND);
        world.crash(nodes[0]);
        drop(cut);

        world.run_until(4 * SECOND, World::converged);
    });
}

#[test]
fn a_refutation_is_gossiped_at_once() {
    for_each_seed(10, |world| {
        let nodes = calm_pool(world, LARGE, &PoolConfig::lan(1));
        world.pause(nodes[0]);
        world.run_until(20 * SECOND, |world| world.all_see(nodes[0], State::Suspect));

        world.resume(nodes[0]);

        world.run_until(SECOND, |world| world.all_see(nodes[0], State::Alive));
    });
}

#[test]
fn a_new_node_that_joins_two_large_pools_unites_them_at_once() {
    for_each_seed(5, |world| {
        let config = PoolConfig::lan(1);
        let pools = [(); 2].map(|()| calm_pool(world, LARGE, &config));
        let seeds = pools.iter().map(|pool| world.target(pool[0])).collect();
        let bridge = world.spawn(1, &config)[0];

        world.task(bridge, |machine, now| machine.join(now, seeds, None));

        world.run_until(SECOND, World::converged);
    });
}

#[test]
fn a_seed_gossips_a_new_node_that_cannot_greet_the_members() {
    for_each_seed(10, |world| {
        let config = PoolConfig::lan(1);
        let nodes = calm_pool(world, LARGE, &config);
        let new = world.spawn(1, &config)[0];
        let _firewall = world.block_datagrams(&[new]);

        world.join(new, nodes[0]);

        world.run_until(2 * SECOND, |world| world.all_see(new, State::Alive));
    });
}

#[test]
fn a_new_node_finds_the_only_running_one_of_many_seeds_at_once() {
    for_each_seed(10, |world| {
        world.set_quality(Quality::lan());
        let seeds = world.spawn(2 * LARGE, &PoolConfig::lan(1));
        world.set_dns("service", &seeds);
        seeds[1..].iter().for_each(|&seed| world.crash(seed));

        let new = world.spawn(1, &PoolConfig { seeds: vec!["service".into()], ..PoolConfig::lan(1) })[0];

        world.run_until(100 * MILLISECOND, |world| {
            world.state(seeds[0], new) == Some(State::Alive)
                && world.state(new, seeds[0]) == Some(State::Alive)
        });
    });
}

/// Subscribes, and returns the links that the node has opened for that, and the time that it took.
fn subscribe_and_publish(world: &mut World, subscriber: HostId, publisher: HostId) -> (u64, Duration) {
    world.publish(publisher, "news", b"earlier", SECOND).unwrap();
    let (subscription, task) = world.subscribe(subscriber, "news").unwrap();
    let took = world.run_until(3 * SECOND, |world| world.outcome(subscriber, task).is_some());
    let links = world.machine(subscriber).stats().links_outbound;

    world.publish(publisher, "news", b"later", SECOND).unwrap();
    world.run_for(SECOND);

    let events: Vec<_> = std::iter::from_fn(|| world.next_publication(subscriber, subscription)).collect();
    assert!(matches!(&events[..], [sim::Received::Publication(it)] if *it.data() == *b"later"), "{events:?}");
    (links, took)
}

#[test]
fn a_first_subscription_needs_no_link_to_the_members_that_acknowledge_it() {
    for_each_seed(5, |world| {
        let nodes = calm_pool(world, LARGE, &PoolConfig::lan(1));

        let (links, took) = subscribe_and_publish(world, nodes[0], nodes[1]);

        assert!(links <= 1 && took <= 20 * MILLISECOND, "{links} links, after {took:?}");
    });
}

#[test]
fn a_first_subscription_asks_over_links_if_the_acks_are_lost() {
    for_each_seed(5, |world| {
        let nodes = calm_pool(world, LARGE, &PoolConfig::lan(1));
        let subscriber = nodes[0];
        let _loss = world.rule(move |packet: &sim::fabric::Packet<'_>| {
            let is_lost = packet.to == subscriber && packet.carrier == sim::fabric::Carrier::Datagram;
            if is_lost { sim::fabric::PacketFate::Drop } else { sim::fabric::PacketFate::Pass }
        });

        let (links, took) = subscribe_and_publish(world, subscriber, nodes[1]);

        assert!(links >= LARGE as u64 - 1 && took <= 600 * MILLISECOND, "{links} links, after {took:?}");
    });
}
