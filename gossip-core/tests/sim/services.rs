//! Which members serve a topic, and how the pool learns it.

mod calls;
mod choice;
mod first_calls;
mod handlers;
mod leaving;
mod light_loss;
mod min_members;
mod older_nodes;
mod to_all;

use std::time::Duration;

use gossip_core::internal::pool::machine::Task;
use gossip_core::sim::{HostId, World};
use gossip_core::{BroadcastMode, MAX_ANNOUNCED_TOPICS, PoolConfig};

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);
const TOPIC: &str = "sessions";

/// Whether `observer` lists exactly these servers of `topic`.
fn lists(world: &World, observer: HostId, topic: &str, servers: &[HostId]) -> bool {
    let mut expected: Vec<_> = servers.iter().map(|host| world.name(*host)).collect();
    expected.sort();
    world.machine(observer).servers(topic).iter().map(|member| member.name()).eq(&expected)
}

fn all_list(world: &World, observers: &[HostId], servers: &[HostId]) -> bool {
    observers.iter().all(|observer| lists(world, *observer, TOPIC, servers))
}

/// A calm pool whose first `servers` members serve the topic.
fn service(world: &mut World, members: usize, servers: usize) -> Vec<HostId> {
    service_with(world, members, servers, &PoolConfig::lan(1))
}

fn service_with(world: &mut World, members: usize, servers: usize, config: &PoolConfig) -> Vec<HostId> {
    let nodes = cluster(world, members, config);
    for server in &nodes[..servers] {
        world.serve(*server, TOPIC, 1024).unwrap();
    }
    world.run_until(SECOND, |world| all_list(world, &nodes, &nodes[..servers]));
    world.run_for(SECOND);
    nodes
}

fn seeded(seed: &str) -> PoolConfig {
    PoolConfig { seeds: vec![seed.into()], ..PoolConfig::lan(1) }
}

#[test]
fn all_members_learn_within_a_second_that_a_server_has_come_or_gone() {
    for mode in [BroadcastMode::Auto, BroadcastMode::Plain] {
        for_each_seed(10, |world| {
            let nodes = cluster(world, 8, &PoolConfig { broadcast_mode: mode, ..PoolConfig::lan(1) });
            world.run_for(5 * SECOND);
            let events = world.app(nodes[7]).events.len();

            world.serve(nodes[2], TOPIC, 1).unwrap();
            world.run_until(SECOND, |world| all_list(world, &nodes, &nodes[2..3]));
            world.stop_serving(nodes[2], TOPIC);
            world.run_until(SECOND, |world| all_list(world, &nodes, &[]));

            assert_eq!(world.app(nodes[7]).servers_changed.len(), 2);
            assert_eq!(world.app(nodes[7]).events.len(), events, "the metadata has not changed");
        });
    }
}

#[test]
fn a_new_member_knows_the_servers_when_it_has_joined() {
    for_each_seed(5, |world| {
        let nodes = service(world, 5, 3);
        let new = world.spawn(1, &PoolConfig::lan(1))[0];

        let join = world.join(new, nodes[4]);
        world.run_until(SECOND, |world| world.outcome(new, join).is_some());

        assert!(lists(world, new, TOPIC, &nodes[..3]));
    });
}

#[test]
fn a_node_with_seeds_serves_only_when_it_is_ready() {
    for_each_seed(5, |world| {
        let [joiner, waiter] = [seeded("late"), seeded("never")].map(|config| world.spawn(1, &config)[0]);
        let timed = world.spawn(1, &PoolConfig { ready_timeout: 30 * SECOND, ..seeded("never") })[0];
        let serves = |world: &World, host| lists(world, host, TOPIC, &[host]);
        for host in [joiner, waiter, timed] {
            world.serve(host, TOPIC, 1).unwrap();
        }

        world.run_for(29 * SECOND);
        assert_eq!([joiner, waiter, timed].map(|host| serves(world, host)), [false; 3]);
        world.run_for(2 * SECOND);
        assert_eq!([joiner, waiter, timed].map(|host| serves(world, host)), [false, false, true]);

        let seed = world.spawn(1, &PoolConfig::lan(1))[0];
        world.set_dns("late", &[seed]);
        world.begin_task(waiter, Task::Ready, Some(SECOND)).unwrap();
        world.run_until(5 * SECOND, |world| lists(world, seed, TOPIC, &[joiner]) && serves(world, waiter));
    });
}

#[test]
fn a_node_that_serves_before_it_has_seeds_waits_until_it_has_joined() {
    let ways: [fn(&mut World, HostId, HostId); 2] = [
        |world, host, seed| _ = world.join(host, seed),
        |world, host, seed| world.add_seeds(host, &[world.addr(seed).to_string()]).unwrap(),
    ];
    for begin_to_join in ways {
        for_each_seed(3, |world| {
            let [host, seed] = world.spawn(2, &PoolConfig::lan(1))[..] else { unreachable!() };
            world.serve(host, TOPIC, 1).unwrap();
            world.run_until(SECOND, |world| lists(world, host, TOPIC, &[host]));
            world.pause(seed);

            begin_to_join(world, host, seed);
            world.run_for(SECOND);
            assert!(lists(world, host, TOPIC, &[]));

            world.resume(seed);
            world.run_until(2 * SECOND, |world| all_list(world, &[host, seed], &[host]));
        });
    }
}

#[test]
fn a_node_that_was_reported_alone_keeps_serving_while_it_joins() {
    for_each_seed(1, |world| {
        let [host, seed] = world.spawn(2, &PoolConfig::lan(1))[..] else { unreachable!() };
        world.serve(host, TOPIC, 1).unwrap();
        world.begin_task(host, Task::Ready, Some(SECOND)).unwrap();
        world.pause(seed);

        world.join(host, seed);
        world.run_for(SECOND);

        assert!(lists(world, host, TOPIC, &[host]));
    });
}

#[test]
fn the_ready_timeout_begins_when_seeds_are_added() {
    for_each_seed(2, |world| {
        let host = world.spawn(1, &PoolConfig { ready_timeout: 30 * SECOND, ..PoolConfig::lan(1) })[0];
        world.run_for(60 * SECOND);

        world.add_seeds(host, &["never"]).unwrap();
        world.serve(host, TOPIC, 1).unwrap();

        world.run_for(29 * SECOND);
        assert!(lists(world, host, TOPIC, &[]));
        world.run_until(10 * SECOND, |world| lists(world, host, TOPIC, &[host]));
    });
}

#[test]
fn a_node_that_is_its_own_only_seed_serves_once_another_has_joined_it() {
    for_each_seed(5, |world| {
        let nodes = world.spawn(2, &seeded("first"));
        world.set_dns("first", &nodes[..1]);

        world.serve(nodes[0], TOPIC, 1).unwrap();

        world.run_until(5 * SECOND, |world| all_list(world, &nodes, &nodes[..1]));
    });
}

#[test]
fn a_server_is_withdrawn_when_its_leave_begins_and_returns_with_its_join() {
    for_each_seed(5, |world| {
        let nodes = service(world, 3, 1);
        let [server, caller, _] = nodes[..] else { unreachable!() };
        world.request(caller, world.target(server), TOPIC, "slow", 60 * SECOND).unwrap();
        world.run_for(SECOND);
        let request = world.take_requests(server).remove(0);

        let leave = world.leave_within(server, 60 * SECOND);
        world.run_until(SECOND, |world| all_list(world, &nodes, &[]));
        assert!(world.outcome(server, leave).is_none(), "the handler still runs");
        world.respond(server, request.id, Ok("done".into()));
        world.run_until(5 * SECOND, |world| world.outcome(server, leave).is_some());

        world.join(server, caller);
        world.run_until(2 * SECOND, |world| all_list(world, &nodes, &[server]));
    });
}

#[test]
fn a_suspect_stays_a_server_until_it_is_dead() {
    for_each_seed(3, |world| {
        let nodes = service(world, 4, 2);

        world.pause(nodes[0]);
        world.run_until(10 * SECOND, |world| !world.app(nodes[3]).suspected.is_empty());
        assert!(lists(world, nodes[3], TOPIC, &nodes[..2]));
        world.run_until(30 * SECOND, |world| all_list(world, &nodes[1..], &nodes[1..2]));

        world.resume(nodes[0]);
        world.run_until(30 * SECOND, |world| all_list(world, &nodes, &nodes[..2]));
    });
}

#[test]
fn a_restart_takes_the_topics_of_the_former_process_away() {
    for_each_seed(5, |world| {
        let nodes = service(world, 3, 1);

        world.crash(nodes[0]);
        world.restart(nodes[0]);
        world.join(nodes[0], nodes[1]);

        world.run_until(2 * SECOND, |world| all_list(world, &nodes, &[]));
    });
}

#[test]
fn a_restart_at_another_address_is_a_change_of_the_servers() {
    for_each_seed(5, |world| {
        let [server, observer] = service(world, 2, 1)[..] else { unreachable!() };
        let events = world.app(observer).servers_changed.len();

        world.crash(server);
        world.restart_elsewhere(server);
        world.serve(server, TOPIC, 1).unwrap();
        world.join(server, observer);
        let has_moved = |world: &World| {
            world.machine(observer).servers(TOPIC).iter().any(|member| member.addr() == world.addr(server))
        };
        world.run_until(5 * SECOND, has_moved);

        assert!(world.app(observer).servers_changed.len() > events);
    });
}

#[test]
fn topics_beyond_the_limit_are_announced_when_there_is_room() {
    for_each_seed(1, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        let topics: Vec<_> = (0..=MAX_ANNOUNCED_TOPICS).map(|number| format!("{number:>255}")).collect();
        let announced = |world: &World| -> Vec<_> {
            topics.iter().map(|topic| lists(world, nodes[1], topic, &nodes[..1])).collect()
        };

        for topic in &topics {
            world.serve(nodes[0], topic, 1).unwrap();
        }
        world.run_for(SECOND);
        assert_eq!(announced(world), [[true; MAX_ANNOUNCED_TOPICS].as_slice(), &[false]].concat());

        world.stop_serving(nodes[0], &topics[0]);
        world.run_for(SECOND);
        assert_eq!(announced(world), [[false].as_slice(), &[true; MAX_ANNOUNCED_TOPICS]].concat());
    });
}

#[test]
fn metadata_comes_before_topics_in_a_small_datagram() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 3, &PoolConfig { udp_buffer_size: 512, ..PoolConfig::lan(1) });
        let limit = world.machine(nodes[0]).meta_limit();
        world.serve(nodes[0], TOPIC, 1).unwrap();
        world.run_until(SECOND, |world| all_list(world, &nodes, &nodes[..1]));
        assert_eq!(world.machine(nodes[0]).meta_limit(), limit);

        world.update(nodes[0], vec![7; limit]);
        world.run_until(5 * SECOND, |world| all_list(world, &nodes, &[]));
        assert_eq!(world.belief(nodes[1], nodes[0]).unwrap().meta().len(), limit);

        world.update(nodes[0], "short");
        world.run_until(SECOND, |world| all_list(world, &nodes, &nodes[..1]));
    });
}

#[test]
fn rapid_changes_share_an_announcement() {
    for_each_seed(1, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        let incarnation = |world: &World| world.belief(nodes[0], nodes[0]).unwrap().incarnation;
        let before = incarnation(world);

        for _ in 0..500 {
            world.stop_serving(nodes[0], TOPIC);
            world.run_for(SECOND / 1000);
            world.serve(nodes[0], TOPIC, 1).unwrap();
            world.run_for(SECOND / 1000);
        }
        world.run_for(SECOND);

        assert!(all_list(world, &nodes, &nodes[..1]));
        assert!(incarnation(world) - before <= 6, "{before} to {}", incarnation(world));
    });
}

#[test]
fn an_idle_pool_with_servers_sends_no_more_datagrams() {
    let datagrams = |servers| {
        let world = &mut World::new(1);
        let nodes = service(world, 5, servers);
        let sent =
            |world: &World| nodes.iter().map(|host| world.machine(*host).stats().packets_sent).sum::<u64>();
        world.run_for(120 * SECOND);
        let before = sent(world);
        world.run_for(100 * SECOND);
        sent(world) - before
    };

    assert_eq!(datagrams(5), datagrams(0));
}
