//! Calls whose caller, receiver or key is gone.

use std::time::Duration;

use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{Rejection, RequestError, World, for_each_seed};
use gossip_core::{Outcome, PoolConfig, Refusal};

use super::{MIB, MINUTE, assert_echoes, echo, encrypted, quiet, replace_key, request, result, two};
use crate::plan::{MILLISECOND, SECOND};

/// A connection then carries about 400 kB a second.
fn slow_down(world: &mut World, config: PoolConfig) -> PoolConfig {
    world.set_quality(Quality::lan().with_latency(Latency::Uniform(MILLISECOND * 19, MILLISECOND * 20)));
    world.set_send_buffer(16 << 10);
    PoolConfig { enable_compression: false, ..config }
}

#[test]
fn replies_that_expire_or_are_cancelled_do_not_occupy_a_slow_path() {
    for cancels in [false, true] {
        for_each_seed(1, |world| {
            let config = slow_down(world, quiet());
            let (from, to) = two(world, &config, Duration::ZERO);
            let tasks =
                [(); 10].map(|()| request(world, from, to, "", if cancels { MINUTE } else { SECOND * 2 }));
            world.run_for(SECOND);
            for request in world.take_requests(to) {
                world.respond(to, request.id, Ok(vec![7; MIB].into()));
            }

            world.run_for(SECOND + MILLISECOND * 10);
            tasks.into_iter().for_each(|task| world.cancel_call(from, task));

            assert_echoes(world, from, to, SECOND);
            world.run_for(SECOND);
            assert_eq!(world.machine(to).stats().call_bytes_inbound, 0);
        });
    }
}

#[test]
fn a_record_in_transit_is_not_delivered_after_its_key_is_removed() {
    for is_reply in [false, true] {
        for_each_seed(1, |world| {
            let config = slow_down(world, encrypted());
            let (from, to) = two(world, &config, Duration::ZERO);
            let task = request(world, from, to, vec![7; MIB / 4], SECOND * 10);
            if is_reply {
                world.run_for(SECOND * 2);
                echo(world, to);
            }
            world.run_for(MILLISECOND * 400);

            replace_key(world, if is_reply { from } else { to });

            world.run_for(SECOND * 10);
            assert_eq!(world.take_requests(to).len(), 0);
            assert_eq!(world.request_result(from, task), Some(&Err(RequestError::TimedOut)));
        });
    }
}

#[test]
fn a_leave_ignores_a_cancelled_request_and_the_node_still_calls_itself() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &PoolConfig::lan(1), Duration::ZERO);
        let task = request(world, from, to, "", MINUTE);
        world.run_for(SECOND);
        world.cancel_call(from, task);

        let leave = world.leave_within(to, MINUTE);

        world.run_for(SECOND);
        assert!(matches!(world.outcome(to, leave), Some(Outcome::Left)));
        assert_echoes(world, to, to, SECOND);
    });
}

#[test]
fn requests_to_a_member_that_has_left_end_only_when_it_goes_silent() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &PoolConfig::lan(1), Duration::ZERO);
        let task = request(world, from, to, "", MINUTE * 5);
        world.run_for(SECOND);
        world.leave_within(to, SECOND);
        world.run_for(MINUTE);
        assert_eq!(world.request_result(from, task), None);

        world.power_off(to);

        world.run_for(SECOND * 6);
        assert!(matches!(world.request_result(from, task), Some(Err(RequestError::Lost(_)))));
    });
}

#[test]
fn silent_members_give_up_their_file_descriptors() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        world.set_descriptors(from, 4);
        world.restart(from);
        world.acquaint(&[from, to]);
        for silent in world.spawn(2, &quiet()) {
            world.acquaint(&[from, silent]);
            world.power_off(silent);
            request(world, from, silent, "", MINUTE);
        }

        let task = request(world, from, to, "hello", SECOND * 4);

        assert_eq!(result(world, from, to, task), Ok("hello".into()));
    });
}

#[test]
fn a_request_that_one_member_declines_does_not_wait_for_a_silent_one() {
    for_each_seed(1, |world| {
        let (from, silent) = two(world, &quiet(), Duration::ZERO);
        world.serve(from, "echo", 1).unwrap();
        assert_echoes(world, from, silent, SECOND);
        world.power_off(silent);
        world.run_for(SECOND);
        let members = [silent, from].map(|host| world.target(host));
        let task = world.request_first(from, members, "echo", "", MINUTE).unwrap();
        world.run_for(SECOND);

        let id = world.take_requests(from)[0].id;
        world.respond(from, id, Err(Rejection::NotTaken(Refusal::Declined)));

        assert!(matches!(world.request_result(from, task), Some(Err(RequestError::NotTaken(_)))));
    });
}
