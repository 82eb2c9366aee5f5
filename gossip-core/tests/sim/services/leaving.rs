//! A server that stops with `leave` alone.

use gossip_core::internal::pool::api::request::{Callee, RequestError, RequestId};
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{HostId, World};
use gossip_core::{CommandError, Outcome, PoolConfig, Put, Refusal, State, TaskId};

use super::calls::{begin, finish, is_from};
use super::{SECOND, TOPIC, service, service_with};
use crate::for_each_seed;

/// The first of three members serves the topic, and begins a leave of 4 s while a handler runs.
fn leave_beside_a_handler(world: &mut World) -> (Vec<HostId>, RequestId, TaskId) {
    let nodes = service_with(world, 3, 1, &PoolConfig { map_size: 1 << 20, ..PoolConfig::lan(1) });
    world.serve(nodes[0], "inner", 8).unwrap();
    // This slow request is over, so it must not count against later ones.
    world.call_service(nodes[0], "inner", None, "", 10 * SECOND).unwrap();
    world.run_for(5 * SECOND);
    let slow = world.take_requests(nodes[0])[0].id;
    world.respond(nodes[0], slow, Ok("".into()));
    begin(world, nodes[1], None);
    world.run_for(SECOND / 10);
    let request = world.take_requests(nodes[0])[0].id;
    let leave = world.leave_within(nodes[0], 4 * SECOND);
    world.run_for(SECOND / 10);
    (nodes, request, leave)
}

/// Switches the host off as soon as its leave has succeeded.
fn exit(world: &mut World, host: HostId, leave: TaskId) {
    world.run_until(5 * SECOND, |world| world.outcome(host, leave).is_some());
    assert!(matches!(world.outcome(host, leave), Some(Outcome::Left)));
    assert_eq!(world.broadcast(host, b"late"), Err(CommandError::HasLeft));
    world.power_off(host);
}

fn has_entry(world: &World, host: HostId, key: &str) -> bool {
    world.machine(host).map().unwrap().get(key).is_some()
}

#[test]
fn what_a_handler_sends_during_the_leave_arrives_also_beside_a_frozen_member() {
    for (handling, is_frozen) in
        [(SECOND / 2, false), (SECOND * 28 / 10, false), (SECOND, true), (SECOND * 28 / 10, true)]
    {
        for_each_seed(5, |world| {
            let (nodes, request, leave) = leave_beside_a_handler(world);
            world.update(nodes[0], "draining");
            if is_frozen {
                world.pause(nodes[2]);
            }
            world.run_for(handling);
            let listed = world.belief(nodes[1], nodes[0]).unwrap();
            assert_eq!((listed.state, listed.meta()), (State::Alive, &b"draining"[..]));

            let lost = world.block_datagrams(&nodes[..1]);
            world.put(nodes[0], "order", b"paid", Put::default()).unwrap();
            world.broadcast(nodes[0], b"paid").unwrap();
            world.run_for(SECOND / 100);
            drop(lost);
            world.send_reliable(nodes[0], nodes[1], "receipt");
            world.respond(nodes[0], request, Ok("".into()));
            exit(world, nodes[0], leave);

            assert!(has_entry(world, nodes[1], "order"));
            assert_eq!(world.app(nodes[1]).messages.len(), 2);
        });
    }
}

#[test]
fn a_handler_sees_short_and_long_entries_that_others_write_during_the_leave() {
    for_each_seed(3, |world| {
        let (nodes, ..) = leave_beside_a_handler(world);

        for len in [1, 20_000, 20_001, 20_002] {
            world.put(nodes[2], &len.to_string(), &vec![1; len], Put::default()).unwrap();
            world.run_until(SECOND / 5, |world| has_entry(world, nodes[0], &len.to_string()));
            world.run_for(SECOND / 10);
        }
    });
}

#[test]
fn a_handler_can_call_the_topics_that_only_its_node_serves_while_others_are_refused() {
    for_each_seed(3, |world| {
        let (nodes, request, leave) = leave_beside_a_handler(world);

        for topic in ["inner", TOPIC] {
            let task = world.call_service(nodes[0], topic, None, "", SECOND).unwrap();
            let end = finish(world, (nodes[0], task), &nodes);
            assert!(is_from(world, &end, nodes[0]), "{end:?}");
        }
        let task = world.request(nodes[2], world.target(nodes[0]), TOPIC, "", SECOND).unwrap();
        assert_eq!(
            finish(world, (nodes[2], task), &nodes).result,
            Err(RequestError::NotTaken(Refusal::Leaving))
        );

        world.respond(nodes[0], request, Ok("".into()));
        exit(world, nodes[0], leave);
    });
}

#[test]
fn a_program_that_keeps_calling_itself_neither_prolongs_the_leave_nor_breaks_a_handler() {
    for_each_seed(1, |world| {
        let (nodes, request, leave) = leave_beside_a_handler(world);
        let mut running = vec![request];

        for topic in [TOPIC, "inner"].repeat(10) {
            world.call_service(nodes[0], topic, None, "", 5 * SECOND).unwrap();
            let begun = world.take_requests(nodes[0]).iter().map(|request| request.id).collect();
            for request in std::mem::replace(&mut running, begun) {
                world.put(nodes[0], "order", b"paid", Put::default()).unwrap();
                world.respond(nodes[0], request, Ok("".into()));
            }
            world.run_for(SECOND / 50);
        }

        assert!(matches!(world.outcome(nodes[0], leave), Some(Outcome::Left)));
    });
}

#[test]
fn own_calls_that_cannot_finish_in_time_move_to_another_server() {
    for_each_seed(3, |world| {
        let [other, leaver] = service(world, 2, 1)[..] else { unreachable!() };
        world.serve_queued(leaver, TOPIC, 64).unwrap();
        let tasks: Vec<_> = (0..40)
            .map(|key| world.call_service(leaver, TOPIC, Some(&[key]), "", 30 * SECOND).unwrap())
            .collect();

        let leave = world.leave_within(leaver, 4 * SECOND);
        while let Some(request) = world.next_request(leaver, TOPIC) {
            world.run_for(SECOND / 2);
            world.respond(leaver, request.id, Ok("".into()));
        }

        assert!(tasks.into_iter().all(|task| finish(world, (leaver, task), &[other]).result.is_ok()));
        exit(world, leaver, leave);
    });
}

#[test]
fn a_graceful_stop_leaves_no_request_in_transit_in_doubt() {
    // The link is busy, has been idle, or has to connect.
    for idle in [0, 3, 30] {
        for len in [1, 300_000] {
            for_each_seed(10, |world| {
                let [server, caller] = service(world, 2, 1)[..] else { unreachable!() };
                let call = begin(world, caller, None);
                finish(world, call, &[server]);
                world.run_for(idle * SECOND);
                world.set_send_buffer(32 << 10);
                world.set_quality(Quality::lan().with_latency(Latency::Uniform(SECOND / 1000, SECOND / 20)));

                let leave = world.leave(server);
                let delay = world.rng().up_to(SECOND / 100);
                world.run_for(delay);
                let data: Vec<_> = (0..len).map(|_| world.rng().below(256) as u8).collect();
                let task = world
                    .request(caller, Callee::Named(world.name(server)), TOPIC, data, 5 * SECOND)
                    .unwrap();
                exit(world, server, leave);

                let result = finish(world, (caller, task), &[]).result;
                assert!(
                    matches!(result, Err(RequestError::NotTaken(_))),
                    "{idle} s, {len} bytes: {result:?}"
                );
            });
        }
    }
}
