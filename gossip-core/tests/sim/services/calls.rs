//! Calls by topic.

use std::collections::BTreeMap;

use bytes::Bytes;
use gossip_core::internal::pool::api::request::{Rejection, RequestError};
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Refusal, RequestEnd, TaskId, owners};

use super::{SECOND, TOPIC, seeded, service, service_with};
use crate::for_each_seed;

/// Runs until the call has ended. Meanwhile each of `servers` responds with the result of `handler`.
pub(super) fn finish_with(
    world: &mut World,
    (caller, task): (HostId, TaskId),
    servers: &[HostId],
    handler: impl Fn(&World, HostId) -> Result<Bytes, Rejection>,
) -> RequestEnd {
    for _ in 0..60_000 {
        for server in servers {
            for request in world.take_requests(*server) {
                world.respond(*server, request.id, handler(world, *server));
            }
        }
        if let Some(end) = world.take_request_end(caller, task) {
            return end;
        }
        world.run_for(SECOND / 1000);
    }
    world.fail("the call has not ended")
}

/// Each server replies with its name.
pub(super) fn finish(world: &mut World, call: (HostId, TaskId), servers: &[HostId]) -> RequestEnd {
    finish_with(world, call, servers, |world, server| Ok(world.name(server).to_string().into()))
}

pub(super) fn begin(world: &mut World, caller: HostId, key: Option<&str>) -> (HostId, TaskId) {
    (caller, world.call_service(caller, TOPIC, key.map(str::as_bytes), "data", 5 * SECOND).unwrap())
}

/// The servers in the order of `key`.
pub(super) fn order(world: &World, servers: &[HostId], key: &str) -> Vec<HostId> {
    let members = world.machine(servers[0]).servers(TOPIC);
    let host = |name| *servers.iter().find(|host| world.name(**host) == name).unwrap();
    owners(key, &members).map(|member| host(member.name().clone())).collect()
}

pub(super) fn is_from(world: &World, end: &RequestEnd, server: HostId) -> bool {
    let name = world.name(server);
    end.result.as_deref() == Ok(name.as_bytes()) && *end.chosen.as_ref().unwrap().member.name() == name
}

#[test]
fn a_call_goes_to_the_owner_of_its_key_among_the_servers() {
    for_each_seed(2, |world| {
        let nodes = service(world, 6, 3);

        for number in 0..30 {
            let key = format!("user:{number}");
            let call = begin(world, nodes[number % 6], Some(&key));
            let end = finish(world, call, &nodes);

            assert!(is_from(world, &end, order(world, &nodes, &key)[0]), "{key}: {end:?}");
        }
    });
}

#[test]
fn calls_without_a_key_are_spread_over_the_servers() {
    for_each_seed(2, |world| {
        let nodes = service(world, 4, 3);
        let mut counts = BTreeMap::<_, u32>::new();

        for _ in 0..300 {
            let call = begin(world, nodes[3], None);
            *counts.entry(finish(world, call, &nodes).result.unwrap()).or_default() += 1;
        }

        assert!(counts.len() == 3 && counts.values().all(|count| (60..140).contains(count)), "{counts:?}");
    });
}

#[test]
fn without_sticky_keys_a_call_moves_on_from_an_owner_that_is_silent_killed_or_leaving() {
    let faults: [fn(&mut World, HostId); 3] =
        [World::power_off, World::kill, |world, host| _ = world.leave(host)];
    for fault in faults {
        for_each_seed(3, |world| {
            let nodes = service_with(world, 4, 3, &PoolConfig { sticky_keys: false, ..PoolConfig::lan(1) });
            let order = order(world, &nodes, "key");

            fault(world, order[0]);
            let call = begin(world, nodes[3], Some("key"));
            let end = finish(world, call, &order[1..]);

            assert!(is_from(world, &end, order[1]), "{end:?}");
        });
    }
}

#[test]
fn a_call_that_is_still_connecting_moves_on_from_an_owner_that_has_left() {
    // In one of these runs, the process ends between its welcome and the arrival of the call.
    for steps_until_exit in 0..8 {
        for_each_seed(1, |world| {
            let nodes = service(world, 3, 2);
            let order = order(world, &nodes, "key");
            world.set_quality(Quality::lan().with_latency(Latency::Fixed(SECOND / 50)));

            let call = begin(world, nodes[2], Some("key"));
            let leave = world.leave(order[0]);
            world.run_until(SECOND, |world| world.outcome(order[0], leave).is_some());
            world.run_for(SECOND / 100 * steps_until_exit);
            world.kill(order[0]);
            let end = finish(world, call, &order[1..]);

            assert!(is_from(world, &end, order[1]), "{steps_until_exit}: {end:?}");
        });
    }
}

#[test]
fn calls_wait_for_a_first_server_and_keep_their_order() {
    for_each_seed(3, |world| {
        let nodes = service(world, 2, 0);
        let call = |world: &mut World, number: u8| {
            world.call_service(nodes[1], TOPIC, None, vec![number], 5 * SECOND).unwrap()
        };

        let tasks = [0, 1, 2, 3].map(|number| call(world, number));
        world.cancel_call(nodes[1], tasks[1]);
        world.run_for(2 * SECOND);
        world.serve(nodes[0], TOPIC, 10).unwrap();
        world.run_for(SECOND);

        let arrived: Vec<_> =
            world.take_requests(nodes[0]).iter().map(|request| request.message.bytes[0]).collect();
        assert_eq!(arrived, [0, 2, 3]);
        assert_eq!(world.request_result(nodes[1], tasks[1]), Some(&Err(RequestError::Cancelled)));
    });
}

#[test]
fn without_a_server_a_call_is_not_taken_at_its_timeout() {
    for_each_seed(1, |world| {
        let nodes = service(world, 2, 0);
        let begun = world.now();

        let call = begin(world, nodes[0], None);
        let end = finish(world, call, &[]);

        assert_eq!(world.now().since(begun).as_secs(), 5);
        assert_eq!(end.result, Err(RequestError::NotTaken(Refusal::NoServer)));
        assert_eq!(end.subject.unwrap().to_string(), "topic \"sessions\"");
    });
}

#[test]
fn calls_that_wait_for_a_server_have_a_limit_that_spares_other_topics() {
    for_each_seed(1, |world| {
        let host = world.spawn(1, &PoolConfig::lan(1))[0];
        let data = Bytes::from(vec![0; 1 << 20]);
        let mut call = |topic| {
            let task = world.call_service(host, topic, None, data.clone(), SECOND).unwrap();
            world.take_request_result(host, task)
        };

        let refused = (0..100).filter_map(|_| call(TOPIC)).collect::<Vec<_>>();

        assert_eq!(refused, vec![Err(RequestError::NotTaken(Refusal::Backlog)); 36]);
        assert_eq!(call("other"), None);
    });
}

#[test]
fn a_call_that_all_servers_decline_ends_at_once() {
    for_each_seed(2, |world| {
        let nodes = service(world, 3, 2);
        let begun = world.now();

        let call = begin(world, nodes[2], Some("key"));
        let end = finish_with(world, call, &nodes, |_, _| Err(Rejection::NotTaken(Refusal::Declined)));

        assert_eq!(end.result, Err(RequestError::NotTaken(Refusal::Declined)));
        assert!(world.now().since(begun) < SECOND / 2);
    });
}

#[test]
fn a_call_waits_for_the_successor_of_the_only_server() {
    for_each_seed(5, |world| {
        let nodes = service(world, 3, 1);

        world.kill(nodes[0]);
        let call = begin(world, nodes[2], None);
        world.run_for(SECOND);
        world.serve(nodes[1], TOPIC, 1).unwrap();
        let end = finish(world, call, &nodes[1..]);

        assert!(is_from(world, &end, nodes[1]), "{end:?}");
    });
}

#[test]
fn a_call_does_not_reach_a_restarted_server_before_that_is_ready() {
    for_each_seed(5, |world| {
        let caller = world.spawn(1, &PoolConfig::lan(1))[0];
        let server = world.spawn(1, &seeded("seed"))[0];
        world.set_dns("seed", &[caller]);
        world.serve(server, TOPIC, 1).unwrap();
        world.run_until(5 * SECOND, |world| super::lists(world, caller, TOPIC, &[server]));

        world.set_dns("seed", &[]);
        let _udp = world.block_datagrams(&[server]);
        world.power_off(server);
        world.restart(server);
        world.serve(server, TOPIC, 1).unwrap();
        let task = world.call_service(caller, TOPIC, None, "data", SECOND / 4).unwrap();
        let end = finish(world, (caller, task), &[server]);

        assert!(matches!(end.result, Err(RequestError::NotTaken(_))), "{end:?}");
    });
}
