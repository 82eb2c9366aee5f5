//! The first calls of a new node, and what a call says when it finds no server.

use bytes::Bytes;
use gossip_core::internal::pool::api::request::RequestError;
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Refusal};

use super::calls::{begin, finish, is_from, order};
use super::{SECOND, TOPIC, lists, seeded, service};
use crate::for_each_seed;

/// The ways to start a node with a seed.
const STARTS: [fn(&mut World, HostId) -> HostId; 3] = [
    |world, seed| world.spawn(1, &seeded(&world.addr(seed).to_string()))[0],
    |world, seed| {
        world.set_dns("seeds", &[seed]);
        world.spawn(1, &seeded("seeds"))[0]
    },
    |world, seed| {
        let host = world.spawn(1, &PoolConfig::lan(1))[0];
        world.run_for(5 * SECOND);
        world.set_dns("seeds", &[seed]);
        world.add_seeds(host, &["seeds"]).unwrap();
        host
    },
];

fn silent_host(world: &mut World) -> HostId {
    let host = world.spawn(1, &PoolConfig::lan(1))[0];
    world.power_off(host);
    host
}

#[test]
fn the_first_call_with_a_key_reaches_its_owner() {
    for start in STARTS {
        for_each_seed(5, |world| {
            let nodes = service(world, 4, 4);
            let order = order(world, &nodes, "key");

            let client = start(world, order[3]);
            let call = begin(world, client, Some("key"));
            let end = finish(world, call, &nodes);

            assert!(is_from(world, &end, order[0]), "{end:?}");
        });
    }
}

#[test]
fn the_first_request_to_all_reaches_every_server() {
    for start in STARTS {
        for_each_seed(5, |world| {
            let nodes = service(world, 5, 4);

            let client = start(world, nodes[4]);
            world.request_all(client, None, TOPIC, "", 5 * SECOND).unwrap();
            world.run_for(SECOND / 4);

            let counts: Vec<_> = nodes.iter().map(|node| world.take_requests(*node).len()).collect();
            assert_eq!(counts, [1, 1, 1, 1, 0]);
        });
    }
}

#[test]
fn nodes_that_start_together_and_are_each_others_seeds_reach_every_server() {
    for_each_seed(30, |world| {
        let nodes = service(world, 4, 4);
        let clients = world.spawn(6, &seeded("seeds"));
        world.set_dns("seeds", &[&clients, &nodes[..1]].concat());

        for &client in &clients {
            // Its first process has looked up the name too early.
            world.kill(client);
            world.restart(client);
            world.request_all(client, None, TOPIC, "", 5 * SECOND).unwrap();
        }
        world.run_for(SECOND);

        let counts: Vec<_> = nodes.iter().map(|node| world.take_requests(*node).len()).collect();
        assert_eq!(counts, [6; 4]);
    });
}

#[test]
fn a_dead_member_delays_only_the_first_calls_that_it_would_get() {
    for (dead, replier, limit) in [(1, 0, SECOND / 10), (0, 1, SECOND * 6 / 10)] {
        for_each_seed(3, |world| {
            let nodes = service(world, 3, 3);
            let order = order(world, &nodes, "key");
            world.power_off(order[dead]);

            let (client, begun) = (STARTS[0](world, order[2]), world.now());
            let call = begin(world, client, Some("key"));
            let end = finish(world, call, &[order[replier], order[2]]);

            assert!(is_from(world, &end, order[replier]) && world.now().since(begun) < limit, "{end:?}");
        });
    }
}

#[test]
fn a_silent_seed_holds_requests_for_two_seconds_or_half_of_their_timeout_and_only_once() {
    for start in &STARTS[1..] {
        for_each_seed(1, |world| {
            let seed = silent_host(world);
            let host = start(world, seed);
            for (timeout, tenths) in [(SECOND, 5), (30 * SECOND, 15), (30 * SECOND, 0)] {
                let task = world.request_all(host, None, TOPIC, "", timeout).unwrap();
                let mut waited = 0;
                while world.take_request_ends(host, task).is_none() {
                    world.run_for(SECOND / 10 + SECOND / 1000);
                    waited += 1;
                }
                assert_eq!(waited, tenths);
                world.add_seeds(host, &["seeds"]).unwrap();
            }
        });
    }
}

#[test]
fn held_requests_count_against_the_memory_limit_and_can_be_cancelled() {
    for_each_seed(1, |world| {
        let seed = silent_host(world);
        let host = STARTS[0](world, seed);
        let data = Bytes::from(vec![0; 1 << 20]);
        let results = |world: &mut World, task| -> Vec<_> {
            world.take_request_ends(host, task).unwrap().into_iter().map(|end| end.result).collect()
        };

        let tasks = [(); 65].map(|()| world.request_all(host, None, TOPIC, data.clone(), SECOND).unwrap());

        assert_eq!(results(world, tasks[64]), [Err(RequestError::NotTaken(Refusal::Backlog))]);
        assert!(world.machine(host).stats().call_bytes_outbound >= 64 << 20);
        for task in &tasks[..64] {
            world.cancel_call(host, *task);
            assert_eq!(results(world, *task), [Err(RequestError::Cancelled)]);
        }
        assert_eq!(world.machine(host).stats().call_bytes_outbound, 0);
    });
}

#[test]
fn a_call_without_a_server_says_why() {
    for_each_seed(1, |world| {
        let nodes = service(world, 4, 0);
        let [unjoined, unready] = world.spawn(2, &seeded("never"))[..] else { unreachable!() };
        let too_few = world.spawn(1, &PoolConfig { min_members: 3, ..PoolConfig::lan(1) })[0];
        world.serve(unready, TOPIC, 1).unwrap();
        world.serve(too_few, TOPIC, 1).unwrap();
        world.leave(nodes[3]);

        for (host, cause) in [
            (unjoined, "has not joined"),
            (unready, "serves it itself, but is not ready"),
            (too_few, "min_members needs 2 more"),
            (nodes[0], "none of the 3 members"),
            (nodes[3], "has left"),
        ] {
            let call = begin(world, host, None);
            let text = finish(world, call, &[]).with_error(SECOND).into_result().unwrap_err().to_string();
            assert!(text.contains("no member serves this topic") && text.contains(cause), "{text}");
        }
    });
}

#[test]
fn a_node_omits_itself_as_soon_as_it_stops_serving() {
    for_each_seed(1, |world| {
        let host = service(world, 2, 1)[0];
        // This announcement makes the next one wait.
        world.serve(host, "other", 1).unwrap();

        world.stop_serving(host, TOPIC);
        let task = world.request_all(host, None, TOPIC, "", SECOND).unwrap();
        assert!(lists(world, host, TOPIC, &[]) && world.take_request_ends(host, task).unwrap().is_empty());

        let events = world.app(host).servers_changed.len();
        world.serve(host, TOPIC, 1).unwrap();
        assert!(lists(world, host, TOPIC, &[host]) && world.app(host).servers_changed.len() > events);
    });
}
