//! The cost of choosing a server: a simulated node calls itself by name, and by topic with a key that it owns.
//!
//! Both take the same path after the choice, so the difference between them is its cost.

use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use gossip_core::sim::{HostId, World};
use gossip_core::{CommandError, PoolConfig, TaskId, owners};

const TOPIC: &str = "sessions";
const TIMEOUT: Duration = Duration::from_secs(1);

/// A pool in which every member serves the topic, and one of its hosts.
fn pool_of(servers: usize) -> (World, HostId) {
    let mut world = World::new(1);
    let hosts = world.spawn_crowd(servers, &PoolConfig::lan(1));
    for host in &hosts {
        assert_eq!(world.serve(*host, TOPIC, 1), Ok(()));
    }
    world.acquaint(&hosts);
    // The simulator checks the first host of a crowd after every event.
    let host = hosts[1];
    assert_eq!(world.machine(host).servers(TOPIC).len(), servers);
    (world, host)
}

fn key_owned_by(world: &World, host: HostId) -> String {
    let servers = world.machine(host).servers(TOPIC);
    let is_owned =
        |key: &String| owners(key, &servers).next().is_some_and(|owner| *owner.name() == world.name(host));
    (0..u32::MAX).map(|number| format!("user:{number}")).find(is_owned).unwrap_or_default()
}

fn reply(world: &mut World, host: HostId, call: Result<TaskId, CommandError>) {
    for request in world.take_requests(host) {
        world.respond(host, request.id, Ok(request.message.bytes));
    }
    let result = call.ok().and_then(|task| world.take_request_result(host, task));
    assert!(matches!(result, Some(Ok(_))), "{result:?}");
}

fn choices(criterion: &mut Criterion) {
    for servers in [3, 300] {
        let (mut world, host) = pool_of(servers);
        let (target, key) = (world.target(host), key_owned_by(&world, host));
        let mut group = criterion.benchmark_group(format!("{servers} servers"));
        group.bench_function("request by name", |bencher| {
            bencher.iter(|| {
                let call = world.request(host, target.clone(), TOPIC, "data", TIMEOUT);
                reply(&mut world, host, call);
            });
        });
        group.bench_function("call by topic", |bencher| {
            bencher.iter(|| {
                let call = world.call_service(host, TOPIC, Some(key.as_bytes()), "data", TIMEOUT);
                reply(&mut world, host, call);
            });
        });
    }
}

criterion_group!(benches, choices);
criterion_main!(benches);
