//! Requests to all servers of a topic, or to all members of a list.

use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::pool::api::request::{Callee, RequestError};
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Refusal, RequestEnd, TaskId};

use super::{SECOND, TOPIC, lists, seeded, service};
use crate::for_each_seed;

/// Runs until the request has ended. Meanwhile each of `servers` replies with its name.
fn finish(world: &mut World, caller: HostId, task: TaskId, servers: &[HostId]) -> Vec<RequestEnd> {
    for _ in 0..1000 {
        for server in servers {
            for request in world.take_requests(*server) {
                world.respond(*server, request.id, Ok(world.name(*server).to_string().into()));
            }
        }
        if let Some(ends) = world.take_request_ends(caller, task) {
            return ends;
        }
        world.run_for(SECOND / 100);
    }
    world.fail("the request has not ended")
}

fn has_replied(end: &RequestEnd) -> bool {
    end.chosen.as_ref().is_some_and(|chosen| end.result.as_deref() == Ok(chosen.member.name().as_bytes()))
}

#[test]
fn a_frozen_server_costs_only_its_own_result() {
    for_each_seed(3, |world| {
        let nodes = service(world, 5, 4);
        world.pause(nodes[1]);
        let begun = world.now();

        let task = world.request_all(nodes[0], None, TOPIC, "data", SECOND).unwrap();
        let ends = finish(world, nodes[0], task, &[nodes[0], nodes[2], nodes[3]]);

        assert_eq!(ends.iter().map(has_replied).collect::<Vec<_>>(), [true, false, true, true]);
        assert!(ends.iter().map(|end| end.chosen.as_ref().unwrap().index).eq(0..4));
        assert!(world.now().since(begun) < SECOND * 11 / 10);
    });
}

#[test]
fn each_given_member_gets_a_result_in_the_order_of_the_list() {
    for_each_seed(1, |world| {
        let nodes = service(world, 3, 2);
        let names = [world.name(nodes[2]), "nobody".into(), world.name(nodes[0])];

        let task = world
            .request_all(nodes[1], Some(names.map(Callee::Named).into()), TOPIC, "data", SECOND)
            .unwrap();
        let ends = finish(world, nodes[1], task, &nodes);

        assert_eq!(ends[0].result, Err(RequestError::NotTaken(Refusal::UnknownTopic)));
        assert_eq!(ends[1].result, Err(RequestError::NotTaken(Refusal::NoMember)));
        assert!(ends.len() == 3 && has_replied(&ends[2]), "{ends:?}");
    });
}

#[test]
fn only_a_request_that_names_it_reaches_a_restarted_server_before_that_is_ready() {
    for_each_seed(3, |world| {
        let caller = world.spawn(1, &PoolConfig::lan(1))[0];
        let server = world.spawn(1, &seeded("seed"))[0];
        world.set_dns("seed", &[caller]);
        world.serve(server, TOPIC, 1).unwrap();
        world.run_until(5 * SECOND, |world| lists(world, caller, TOPIC, &[server]));
        world.set_dns("seed", &[]);
        let _udp = world.block_datagrams(&[server]);
        world.power_off(server);
        world.restart(server);
        world.serve(server, TOPIC, 1).unwrap();

        let [by_topic, by_name] = [None, Some(vec![Callee::Named(world.name(server))])].map(|members| {
            let task = world.request_all(caller, members, TOPIC, "data", SECOND / 4).unwrap();
            finish(world, caller, task, &[server]).remove(0)
        });

        assert_eq!(by_topic.result, Err(RequestError::NotTaken(Refusal::UnknownTopic)));
        assert!(has_replied(&by_name), "{by_name:?}");
    });
}

#[test]
fn a_result_names_its_server_even_without_time_to_ask() {
    for_each_seed(1, |world| {
        let nodes = service(world, 2, 1);

        let task = world.request_all(nodes[1], None, TOPIC, "data", Duration::ZERO).unwrap();

        let end = finish(world, nodes[1], task, &[]).remove(0);
        assert_eq!(end.result, Err(RequestError::NotTaken(Refusal::Expired)));
        assert_eq!(*end.chosen.unwrap().member.name(), world.name(nodes[0]));
    });
}

#[test]
fn a_topic_without_servers_has_no_results() {
    for_each_seed(1, |world| {
        let nodes = service(world, 2, 0);

        let task = world.request_all(nodes[0], None, TOPIC, "data", SECOND).unwrap();

        assert!(world.take_request_ends(nodes[0], task).unwrap().is_empty());
    });
}

#[test]
fn a_cancellation_ends_the_requests_to_all_members() {
    for_each_seed(1, |world| {
        let nodes = service(world, 3, 3);
        let task = world.request_all(nodes[0], None, TOPIC, "data", 60 * SECOND).unwrap();
        world.run_for(SECOND);

        world.cancel_call(nodes[0], task);

        let ends = world.take_request_ends(nodes[0], task).unwrap();
        assert_eq!(
            ends.into_iter().map(|end| end.result).collect::<Vec<_>>(),
            vec![Err(RequestError::Cancelled); 3]
        );
        assert_eq!(world.machine(nodes[0]).stats().call_bytes_outbound, 0);
    });
}

#[test]
#[ignore = "slow"]
fn three_hundred_servers_reply_beside_a_frozen_one() {
    for_each_seed(1, |world| {
        let nodes = world.spawn_crowd(300, &PoolConfig::lan(1));
        for server in &nodes {
            world.serve(*server, TOPIC, 1).unwrap();
        }
        world.acquaint(&nodes);
        // The simulator's checks of the first host allow only 256 connections.
        let caller = nodes[1];
        world.run_until(SECOND, |world| lists(world, caller, TOPIC, &nodes));
        world.pause(nodes[299]);

        // Together they exceed the caller's limit on memory.
        let data = Bytes::from(vec![0; 256 << 10]);
        let task = world.request_all(caller, None, TOPIC, data, SECOND).unwrap();
        let ends = finish(world, caller, task, &nodes[..299]);

        assert_eq!((ends.len(), ends.iter().filter(|end| has_replied(end)).count()), (300, 299));
    });
}
