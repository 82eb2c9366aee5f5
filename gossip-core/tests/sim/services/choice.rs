//! Which server gets a call: `sticky_keys`, `prefer_idle_servers`, and the check of a topic's only server.

use gossip_core::internal::pool::api::request::{Rejection, RequestError};
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Refusal, Time};

use super::calls::{begin, finish, finish_with, is_from, order};
use super::{SECOND, TOPIC, service, service_with};
use crate::for_each_seed;

#[test]
fn only_a_sticky_key_stays_with_an_overloaded_owner() {
    for refusal in [Refusal::TopicFull, Refusal::QueueFull, Refusal::Declined] {
        for sticky_keys in [false, true] {
            for_each_seed(1, |world| {
                let nodes = service_with(world, 3, 2, &PoolConfig { sticky_keys, ..PoolConfig::lan(1) });
                let owner = order(world, &nodes, "key")[0];
                let handler = |_: &World, server| {
                    if server == owner { Err(Rejection::NotTaken(refusal)) } else { Ok("".into()) }
                };

                for caller in [nodes[2], owner] {
                    for key in [Some("key"), None, None, None, None] {
                        let call = begin(world, caller, key);
                        let expected =
                            (sticky_keys && key.is_some()).then_some(RequestError::NotTaken(refusal));
                        assert_eq!(finish_with(world, call, &nodes, handler).result.err(), expected);
                    }
                }
            });
        }
    }
}

#[test]
fn a_key_moves_when_its_owner_is_no_longer_listed() {
    let faults: [fn(&mut World, HostId); 5] = [
        World::power_off,
        World::pause,
        World::kill,
        |world, host| _ = world.leave(host),
        |world, host| world.stop_serving(host, TOPIC),
    ];
    for fault in faults {
        for_each_seed(2, |world| {
            let nodes = service(world, 3, 2);
            let order = order(world, &nodes, "key");

            fault(world, order[0]);
            let end = loop {
                let call = begin(world, nodes[2], Some("key"));
                let end = finish(world, call, &order[1..]);
                if !matches!(end.result, Err(RequestError::NotTaken(_))) {
                    break end;
                }
                assert!(world.now().since(Time::ZERO) < SECOND * 120, "{end:?}");
            };

            assert!(is_from(world, &end, order[1]), "{end:?}");
            assert_eq!(world.machine(nodes[2]).servers(TOPIC).len(), 1);
        });
    }
}

#[test]
fn by_default_a_call_waits_for_an_owner_that_pauses() {
    for (config, place) in
        [(PoolConfig::lan(1), 0), (PoolConfig { sticky_keys: false, ..PoolConfig::lan(1) }, 1)]
    {
        for has_connection in [false, true] {
            for_each_seed(2, |world| {
                let nodes = service_with(world, 3, 2, &config);
                let owners = order(world, &nodes, "key");
                if has_connection {
                    let call = begin(world, nodes[2], Some("key"));
                    finish(world, call, &owners);
                    world.run_for(SECOND);
                }
                let owner = owners[0];
                world.pause(owner);
                world.after(SECOND * 3, move |world| world.resume(owner));

                let call = begin(world, nodes[2], Some("key"));
                let end = finish(world, call, &owners);

                assert!(is_from(world, &end, owners[place]), "{end:?}");
            });
        }
    }
}

/// How many of 100 calls the first of four servers gets. `handling` is the time of its handler and of the others, in
/// intervals between calls.
fn share_of_first(world: &mut World, prefer_idle_servers: bool, handling: [u32; 2], rejects: bool) -> usize {
    let nodes = service_with(world, 5, 4, &PoolConfig { prefer_idle_servers, ..PoolConfig::lan(1) });
    let (interval, mut share) = (SECOND / 100, 0);
    for _ in 0..100 {
        begin(world, nodes[4], None);
        world.run_for(interval);
        for (index, &server) in nodes.iter().enumerate() {
            for request in world.take_requests(server) {
                share += usize::from(index == 0);
                let response =
                    if rejects && index == 0 { Err(Rejection::Rejected("no".into())) } else { Ok("".into()) };
                world.after(interval * handling[index.min(1)], move |world| {
                    world.respond(server, request.id, response)
                });
            }
        }
    }
    share
}

#[test]
fn a_slow_server_gets_few_calls_if_the_caller_prefers_idle_ones() {
    for_each_seed(3, |world| assert!(share_of_first(world, true, [200, 0], false) <= 2));
    for_each_seed(3, |world| assert!(share_of_first(world, false, [200, 0], false) > 10));
}

#[test]
fn equal_servers_share_the_calls_and_one_that_rejects_at_once_attracts_none() {
    for_each_seed(3, |world| assert!((15..35).contains(&share_of_first(world, true, [5, 5], false))));
    for_each_seed(3, |world| assert!(share_of_first(world, true, [0, 200], true) < 45));
}

#[test]
fn a_call_to_the_only_server_waits_for_its_successor_if_its_host_is_lost() {
    for_each_seed(3, |world| {
        let nodes = service(world, 3, 1);
        let call = begin(world, nodes[2], None);
        finish(world, call, &nodes);
        world.power_off(nodes[0]);
        world.run_for(SECOND);

        let task = world.call_service(nodes[2], TOPIC, None, "", 50 * SECOND).unwrap();
        world.serve(nodes[1], TOPIC, 1).unwrap();
        let end = finish(world, (nodes[2], task), &nodes[1..]);

        assert!(is_from(world, &end, nodes[1]), "{end:?}");
    });
}

#[test]
fn the_only_server_is_not_checked_if_that_would_use_up_the_timeout() {
    for_each_seed(1, |world| {
        let nodes = service(world, 2, 1);
        world.set_quality(Quality::lan().with_latency(Latency::Fixed(SECOND / 20)));

        for timeout in [5 * SECOND, SECOND * 18 / 100] {
            world.run_for(SECOND);
            let task = world.call_service(nodes[1], TOPIC, None, "", timeout).unwrap();
            assert!(finish(world, (nodes[1], task), &nodes).result.is_ok());
        }
    });
}
