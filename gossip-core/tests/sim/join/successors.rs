//! `join` waits for members that have restarted or moved.

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::encode::encode;
use gossip_core::internal::wire::message::{Dead, Message};

use super::SECOND;
use crate::{cluster, for_each_seed};

#[test]
fn a_join_brings_the_members_that_have_left_and_restarted() {
    for_each_seed(50, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        let (joiner, seed, other) = (nodes[0], nodes[1], nodes[2]);
        for node in [seed, other] {
            world.leave(node);
            world.run_for(SECOND);
            world.crash(node);
        }
        // Only the joiner remembers the former processes, and it doesn't look for nodes that have left.
        world.run_for(5 * SECOND);
        world.restart(seed);
        world.restart(other);
        world.join(other, seed);
        world.run_for(SECOND);

        let began = world.now();
        let join = world.join(joiner, seed);
        while world.outcome(joiner, join).is_none() {
            world.run_for(SECOND / 10_000);
        }

        assert_eq!([seed, other].map(|node| world.state(joiner, node)), [Some(State::Alive); 2]);
        assert!(world.now().since(began) < SECOND / 10);
    });
}

#[test]
#[ignore = "slow"]
fn questions_to_many_restarted_members_displace_no_other_datagrams() {
    for_each_seed(1, |world| {
        let nodes = world.spawn(160, &PoolConfig::lan(1));
        world.acquaint(&nodes);
        let (&joiner, others) = nodes.split_first().unwrap();
        for &node in others {
            world.leave(node);
        }
        world.run_until(20 * SECOND, |world| {
            others.iter().all(|&it| world.state(joiner, it) == Some(State::Left))
        });
        others.iter().for_each(|&node| world.crash(node));
        let away = world.isolate(joiner);
        others.iter().for_each(|&node| world.restart(node));
        world.acquaint(others);
        drop(away);
        let before = world.machine(joiner).stats().swim.datagrams_overflowed;

        let join = world.join(joiner, others[0]);
        world.run_until(SECOND, |world| world.outcome(joiner, join).is_some());

        assert_eq!(world.machine(joiner).stats().swim.datagrams_overflowed, before);
        assert_eq!(world.state(joiner, others[0]), Some(State::Alive));
    });
}

#[test]
fn a_join_brings_a_member_that_has_moved_although_its_former_process_is_declared_dead_meanwhile() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        let (joiner, mover) = (nodes[0], nodes[1]);
        let former = world.belief(joiner, mover).unwrap();
        let others = world.spawn(2, &PoolConfig::lan(1));
        let away = world.isolate(joiner);
        world.restart_elsewhere(mover);
        world.acquaint(&[mover, others[0], others[1]]);
        // The join waits for the first ping of this member.
        world.power_off(others[1]);
        drop(away);

        let join = world.join(joiner, others[0]);
        world.run_for(SECOND / 10);
        let (node, from) = (former.name().as_bytes().into(), b"witness".as_slice().into());
        let mut bytes = Vec::new();
        encode(&Message::Dead(Dead { incarnation: former.incarnation, node, from }), &mut bytes);
        world.command(joiner, |machine, now| {
            machine.handle_packet(now, Received { from: former.addr(), at: now, bytes: &mut bytes });
        });
        world.run_until(3 * SECOND, |world| world.outcome(joiner, join).is_some());

        let listed = world.belief(joiner, mover).unwrap();
        assert_eq!((listed.state, listed.addr()), (State::Alive, world.addr(mover)));
    });
}

#[test]
fn a_join_waits_little_for_a_restarted_member_that_has_failed_since() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        let (joiner, other) = (nodes[0], nodes[1]);
        world.leave(other);
        world.run_for(SECOND);
        world.crash(other);
        world.run_for(5 * SECOND);
        world.restart(other);
        let seed = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(other, seed);
        world.run_for(SECOND);
        world.power_off(other);

        let join = world.join(joiner, seed);

        world.run_until(SECOND * 6 / 10, |world| world.outcome(joiner, join).is_some());
        assert_eq!(world.state(joiner, other), Some(State::Left));
    });
}
