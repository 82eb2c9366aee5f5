//! Calls while members leave or die, and while keys change.

use std::time::Duration;

use gossip_core::sim::for_each_seed;
use gossip_core::{Outcome, PoolConfig, State};

use super::{
    MINUTE, assert_acknowledged, assert_echoes, echo, encrypted, quiet, replace_key, request, result, send,
    two,
};
use crate::plan::{MILLISECOND, SECOND, key};

#[test]
fn a_leave_waits_for_a_caller_that_must_reconnect() {
    for_each_seed(2, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        let task = request(world, from, to, "hello", MINUTE);
        world.run_for(SECOND);
        world.forget_connections(from, to);
        world.pause(from);

        let leave = world.leave_within(to, SECOND * 20);
        echo(world, to);
        world.after(SECOND * 2, move |world| world.resume(from));
        world.run_until(SECOND * 10, |world| world.outcome(to, leave).is_some());

        assert!(matches!(world.outcome(to, leave), Some(Outcome::Left)));
        assert_eq!(world.request_result(from, task), Some(&Ok("hello".into())));
    });
}

#[test]
fn a_leave_does_not_wait_for_a_caller_that_has_died() {
    for_each_seed(2, |world| {
        let (from, to) = two(world, &PoolConfig::lan(1), Duration::ZERO);
        request(world, from, to, "hello", MINUTE * 5);
        world.run_for(SECOND);
        world.kill(from);
        world.run_until(MINUTE, |world| world.state(to, from) == Some(State::Dead));

        let leave = world.leave_within(to, MINUTE);
        world.run_until(SECOND * 5, |world| world.outcome(to, leave).is_some());

        assert!(matches!(world.outcome(to, leave), Some(Outcome::Left)));
    });
}

#[test]
fn the_death_of_a_member_spares_the_requests_to_its_successor_at_that_address() {
    for_each_seed(2, |world| {
        let config = PoolConfig { crash_detection: false, ..PoolConfig::lan(1) };
        let (from, old) = two(world, &config, Duration::ZERO);
        let new = world.spawn(1, &config)[0];
        world.crash(old);
        world.restart_at(new, world.addr(old));
        world.serve(new, "echo", 1).unwrap();
        world.join(new, from);
        world.run_until(SECOND, |world| world.state(from, new) == Some(State::Alive));
        assert_ne!(world.state(from, old), Some(State::Dead));

        let task = request(world, from, new, "hello", MINUTE * 2);
        world.run_until(MINUTE, |world| world.state(from, old) == Some(State::Dead));

        assert_eq!(result(world, from, new, task), Ok("hello".into()));
    });
}

#[test]
fn a_message_whose_callback_removes_the_key_is_acknowledged() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &encrypted(), MILLISECOND * 100);
        let task = send(world, from, to, "change the key", SECOND);
        world.run_until(SECOND, |world| world.app(to).got(b"change the key"));

        replace_key(world, to);
        send(world, from, to, "with the removed key", SECOND);

        assert_acknowledged(world, from, &[task]);
        assert!(!world.app(to).got(b"with the removed key"));
    });
}

#[test]
fn a_new_key_fails_no_request_while_a_callback_is_stuck() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &encrypted(), MINUTE);
        send(world, from, to, "stuck", MINUTE);
        world.run_for(SECOND);

        world.command(to, |machine, _| machine.add_key(key(1))).unwrap();

        assert_echoes(world, from, to, MILLISECOND * 100);
    });
}
