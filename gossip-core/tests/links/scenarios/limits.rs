//! The table of limits in `LINKS.md`.

use std::time::Duration;

use bytes::Bytes;
use gossip_core::sim::{RequestError, for_each_seed};
use gossip_core::{ExchangeError, MAX_REQUEST_LEN, MAX_TOPIC_LEN, Outcome, PoolConfig, Refusal};

use super::{
    MIB, MINUTE, assert_acknowledged, assert_echoes, connections, echo, quiet, record, request, result, send,
    two,
};
use crate::plan::{MILLISECOND, SECOND};

#[test]
fn one_node_calls_2000_members_with_1024_descriptors() {
    for_each_seed(1, |world| {
        let mut members = world.spawn_crowd(2001, &quiet());
        // The simulator's checks of the first host allow only 256 connections.
        let caller = members.remove(1);
        for &member in &members {
            // In this order it has no member to announce its topic to, so the members don't learn of each other.
            world.serve(member, "echo", 1).unwrap();
            world.acquaint(&[caller, member]);
        }

        let tasks: Vec<_> = members.iter().map(|&to| request(world, caller, to, "hello", SECOND)).collect();
        let mut most = 0;
        while world.tasks_in_progress(caller) > 0 {
            world.run_for(MILLISECOND);
            most = most.max(connections(world, caller));
            members.iter().for_each(|&member| echo(world, member));
        }

        assert_eq!(most, 512);
        assert!(tasks.iter().all(|&task| world.request_result(caller, task) == Some(&Ok("hello".into()))));
    });
}

#[test]
fn callers_take_turns_at_a_receiver_with_few_descriptors() {
    for_each_seed(1, |world| {
        let mut callers = world.spawn(101, &quiet());
        let receiver = callers.remove(0);
        world.set_descriptors(receiver, 128);
        world.restart(receiver);
        world.serve(receiver, "echo", 100).unwrap();
        let mut tasks = Vec::new();
        for &caller in &callers {
            world.acquaint(&[caller, receiver]);
            tasks.push(request(world, caller, receiver, "hello", SECOND * 10));
            world.run_for(MILLISECOND * 10);
        }

        // All callers are waiting for their handlers.
        world.run_for(SECOND * 2);
        echo(world, receiver);
        world.run_for(SECOND * 3);

        for (caller, task) in callers.into_iter().zip(tasks) {
            assert_eq!(world.request_result(caller, task), Some(&Ok("hello".into())));
        }
        assert!((1..=32).contains(&connections(world, receiver)), "{}", connections(world, receiver));
    });
}

#[test]
fn a_link_has_256_unacknowledged_messages_and_requests_pass_the_others() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), SECOND * 5);

        let tasks: Vec<_> =
            (0..600).map(|number| send(world, from, to, number.to_string(), MINUTE)).collect();
        assert_echoes(world, from, to, MILLISECOND * 100);

        assert_eq!(world.machine(to).stats().messages_open, 256);
        assert_acknowledged(world, from, &tasks);
        let delivered = world.app(to).messages.iter().map(|message| message.bytes.clone());
        assert!(delivered.eq((0..600).map(|number| number.to_string())));
    });
}

#[test]
fn a_link_has_4_mib_of_unacknowledged_messages_or_one_longer_message() {
    for (len, count, written) in [(MIB, 5, 4), (5 * MIB, 2, 1)] {
        for_each_seed(1, |world| {
            let (from, to) = two(world, &quiet(), SECOND * 5);
            let data = Bytes::from(vec![7; len]);

            let tasks: Vec<_> = (0..count).map(|_| send(world, from, to, data.clone(), MINUTE)).collect();
            world.run_for(SECOND);

            assert_eq!(world.app(to).messages.len(), written);
            assert_acknowledged(world, from, &tasks);
        });
    }
}

#[test]
fn the_application_has_256_messages_from_all_its_senders() {
    for_each_seed(1, |world| {
        let (first, to) = two(world, &quiet(), SECOND * 5);
        let second = world.spawn(1, &quiet())[0];
        world.acquaint(&[second, to]);

        let tasks =
            [first, second].map(|from| (from, [(); 200].map(|()| send(world, from, to, "x", MINUTE))));
        world.run_for(SECOND);

        assert_eq!(world.app(to).messages.len(), 256);
        for (from, tasks) in tasks {
            assert_acknowledged(world, from, &tasks);
        }
    });
}

#[test]
fn a_caller_holds_64_mib_of_requests_and_lets_all_messages_wait() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        let _cut = world.isolate(to);
        let data = Bytes::from(vec![7; MIB]);

        let messages: Vec<_> = (0..80).map(|_| send(world, from, to, data.clone(), SECOND)).collect();
        let requests: Vec<_> = (0..80).map(|_| request(world, from, to, data.clone(), SECOND)).collect();

        let is_refused = |task: &&_| {
            matches!(
                world.outcome(from, **task),
                Some(Outcome::Failed(ExchangeError::NotTaken(Refusal::Backlog)))
            ) || world.request_result(from, **task) == Some(&Err(RequestError::NotTaken(Refusal::Backlog)))
        };
        assert_eq!([&messages, &requests].map(|tasks| tasks.iter().filter(is_refused).count()), [0, 16]);
        world.run_for(SECOND * 2);
        assert_eq!(world.machine(from).stats().call_bytes_outbound, 0);
    });
}

#[test]
fn a_stuck_topic_that_holds_64_mib_does_not_block_another() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        world.serve(to, "stuck", 1024).unwrap();
        let data = Bytes::from(vec![7; MIB]);

        // Calls of a node to itself don't copy their data.
        let tasks =
            [(); 65].map(|()| world.request(to, world.target(to), "stuck", data.clone(), MINUTE).unwrap());

        assert_eq!(world.request_result(to, tasks[63]), None);
        assert_eq!(
            world.request_result(to, tasks[64]),
            Some(&Err(RequestError::NotTaken(Refusal::QueueFull)))
        );
        assert_echoes(world, from, to, MILLISECOND * 100);
    });
}

#[test]
fn topics_requests_and_replies_have_a_longest_size() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &quiet(), Duration::ZERO);
        let (topic, target) = ("t".repeat(MAX_TOPIC_LEN), world.target(to));
        let too_long = Bytes::from(vec![7; MAX_REQUEST_LEN + 1]);
        world.serve(to, &topic, 1).unwrap();

        assert!(world.request(from, target.clone(), &format!("{topic}t"), "", SECOND).is_err());
        assert!(world.request(from, target.clone(), "echo", too_long.clone(), SECOND).is_err());
        let task = world.request(from, target, &topic, "", SECOND).unwrap();
        world.run_for(MILLISECOND * 20);
        let id = world.take_requests(to)[0].id;
        world.respond(to, id, Ok(too_long));

        assert!(
            matches!(result(world, from, to, task), Err(RequestError::Failed(text)) if text.contains("1048576"))
        );
    });
}

#[test]
fn a_flood_of_hellos_displaces_unused_links_first() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &PoolConfig { enable_compression: false, ..quiet() }, Duration::ZERO);
        let writes = record(world);
        let task = request(world, from, to, "hello", MINUTE);
        world.run_for(SECOND);
        let mut hello = writes.recv().unwrap().bytes.to_vec();
        drop(writes);
        // The caller's instance precedes the dialled address, which is an IPv4 address in the form of IPv6.
        let instance = hello.windows(6).position(|bytes| bytes == [0xff, 0xff, 10, 0, 0, 2]).unwrap() - 18;
        world.pause(from);
        world.reset_connections(from, to);

        for number in 0..16_500_u64 {
            hello[instance..instance + 8].copy_from_slice(&number.to_be_bytes());
            // An invalid frame ends the connection.
            world.replay(from, to, &[hello.clone().into(), vec![0xff; 4].into()]);
            world.run_for(MILLISECOND);
        }
        world.run_for(SECOND);

        assert_eq!(world.machine(to).stats().links_inbound, 16_384);
        world.resume(from);
        assert_eq!(result(world, from, to, task), Ok("hello".into()));
        world.run_for(MINUTE + SECOND * 11);
        assert_eq!(world.machine(to).stats().links_inbound, 0);
    });
}
