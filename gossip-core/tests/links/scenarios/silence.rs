//! When a caller replaces a connection, and when it must not.

use std::time::Duration;

use gossip_core::Refusal;
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{RequestError, World, for_each_seed};

use super::{
    MIB, MINUTE, assert_acknowledged, assert_echoes, connections, quiet, record, request, result, send, two,
};
use crate::plan::{MILLISECOND, SECOND};

#[test]
fn silence_opens_a_second_connection_after_3_s_or_a_quarter_of_the_timeout() {
    for (timeout, silence) in [(MINUTE, SECOND * 3), (SECOND * 2, MILLISECOND * 500)] {
        for_each_seed(1, |world| {
            let (from, to) = two(world, &quiet(), Duration::ZERO);
            assert_echoes(world, from, to, SECOND);
            world.forget_connections(from, to);

            let task = request(world, from, to, "again", timeout);
            world.run_for(silence - MILLISECOND * 20);
            assert_eq!(world.traffic(from).streams, 1);
            world.run_for(MILLISECOND * 40);
            assert_eq!(world.traffic(from).streams, 2);

            assert_eq!(result(world, from, to, task), Ok("again".into()));
            assert_eq!([from, to].map(|host| connections(world, host)), [1, 1]);
        });
    }
}

#[test]
fn a_slow_handler_is_not_silence() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);

        let task = request(world, from, to, "hello", MINUTE);
        world.run_for(SECOND * 50);

        assert_eq!(result(world, from, to, task), Ok("hello".into()));
        assert_eq!(world.traffic(from).streams, 1);
    });
}

#[test]
fn a_refused_second_connection_ends_nothing() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        assert_echoes(world, from, to, SECOND);
        world.stop_accepting(to);
        world.pause(to);

        let task = request(world, from, to, "again", MINUTE);
        world.run_for(SECOND * 8);
        world.resume(to);

        assert!(world.traffic(from).streams > 1);
        assert_eq!(result(world, from, to, task), Ok("again".into()));
    });
}

#[test]
fn a_large_message_crosses_a_slow_path() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        // 4 KiB in each round trip of 400 ms: a full frame needs more than 6 s.
        world.set_quality(Quality::lan().with_latency(Latency::Fixed(MILLISECOND * 200)));
        world.set_send_buffer(4096);
        let data: Vec<_> = (0..MIB / 32).flat_map(|_| world.rng().child_seed().to_be_bytes()).collect();

        // The bytes alone need 26 s.
        let task = send(world, from, to, data.clone(), MINUTE);

        assert_acknowledged(world, from, &[task]);
        assert!(world.app(to).got(&data));
    });
}

#[test]
fn a_cancelled_call_that_waits_for_the_send_buffer_is_not_sent() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        world.set_send_buffer(16 << 10);
        assert_echoes(world, from, to, SECOND);
        world.pause(to);

        let tasks = [vec![1; MIB], vec![2; 10]].map(|data| request(world, from, to, data, MINUTE));
        for task in tasks {
            world.cancel_call(from, task);
            assert_eq!(world.request_result(from, task), Some(&Err(RequestError::Cancelled)));
        }
        world.resume(to);

        assert_echoes(world, from, to, SECOND);
        assert_eq!(world.machine(to).stats().served_replied, 2);
    });
}

#[test]
fn a_replayed_hello_displaces_nothing() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        let writes = record(world);
        assert_echoes(world, from, to, SECOND);

        world.replay(from, to, &[writes.recv().unwrap().bytes]);
        world.run_for(SECOND);
        assert_eq!(connections(world, to), 2);

        assert_echoes(world, from, to, SECOND);
        assert_eq!(world.traffic(from).streams, 2, "only the replay has opened a connection");
    });
}

#[test]
fn an_attempt_outlives_a_call_that_is_shorter_than_the_handshake() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        world.set_quality(Quality::lan().with_latency(Latency::Fixed(MILLISECOND * 40)));

        // The handshake takes two round trips, and a request one.
        let first = request(world, from, to, "hello", MILLISECOND * 120);
        assert_eq!(result(world, from, to, first), Err(RequestError::NotTaken(Refusal::Expired)));
        world.run_for(MILLISECOND * 100);

        assert_echoes(world, from, to, MILLISECOND * 120);
    });
}

#[test]
fn a_short_timeout_stops_counting_when_it_has_passed() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        world.serve(to, "stuck", 1).unwrap();
        world.request(from, world.target(to), "stuck", "", MINUTE).unwrap();
        assert_echoes(world, from, to, MILLISECOND * 100);
        world.run_for(SECOND);

        world.pause(to);
        world.run_for(SECOND);

        assert_eq!(world.traffic(from).streams, 1);
    });
}

#[test]
fn replacements_during_a_slow_handler_do_not_prolong_the_patience() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        world.serve(to, "stuck", 1).unwrap();
        world.request(from, world.target(to), "stuck", "", MINUTE * 5).unwrap();
        for _ in 0..4 {
            world.run_for(SECOND * 30);
            world.forget_connections(from, to);
        }

        assert_echoes(world, from, to, SECOND);
    });
}

#[test]
fn the_pauses_between_attempts_begin_again_after_a_connection_has_lasted() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        world.serve(to, "stuck", 1).unwrap();
        world.request(from, world.target(to), "stuck", "", MINUTE).unwrap();
        let run_until_connected = |world: &mut World| {
            world.run_for(MILLISECOND);
            world.run_until(SECOND * 2, |world| world.connections(from).any(|connection| connection.is_link))
        };
        let mut waits = Vec::new();
        for _ in 0..10 {
            waits.push(run_until_connected(world));
            world.reset_connections(from, to);
        }
        assert!(waits[1] <= MILLISECOND * 20 && waits[9] >= MILLISECOND * 500, "{waits:?}");
        world.run_for(SECOND * 3);
        world.forget_connections(from, to);
        assert_echoes(world, from, to, SECOND);

        world.reset_connections(from, to);

        assert_echoes(world, from, to, MILLISECOND * 100);
    });
}

#[test]
fn the_next_shortest_timeout_counts_when_the_shortest_has_passed() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        assert_echoes(world, from, to, SECOND);
        request(world, from, to, "short", MILLISECOND * 50);
        let task = request(world, from, to, "longer", SECOND * 2);
        world.run_for(MILLISECOND * 200);

        world.forget_connections(from, to);

        assert_eq!(result(world, from, to, task), Ok("longer".into()));
    });
}
