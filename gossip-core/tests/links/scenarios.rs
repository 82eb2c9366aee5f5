//! Scripted tests of single rules, and of the limits that the campaign's small pools don't reach.

mod changes;
mod endings;
mod headers;
mod leaves;
mod limits;
mod security;
mod silence;

use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use bytes::Bytes;
use gossip_core::sim::app::Script;
use gossip_core::sim::fabric::StreamWrite;
use gossip_core::sim::{HostId, RequestError, World};
use gossip_core::{Delivery, Keyring, Outcome, PoolConfig, TaskId};

use crate::plan::{MILLISECOND, SECOND, key};

const MIB: usize = 1 << 20;
const MINUTE: Duration = Duration::from_secs(60);

/// A pool that opens connections only for calls, and never suspects a member.
fn quiet() -> PoolConfig {
    PoolConfig {
        push_pull_interval: Duration::ZERO,
        probe_interval: Duration::ZERO,
        crash_detection: false,
        ..PoolConfig::lan(1)
    }
}

fn encrypted() -> PoolConfig {
    PoolConfig { keyring: Keyring::new([key(0)], Some(key(0))).unwrap(), ..quiet() }
}

/// Replaces the key of one host only.
fn replace_key(world: &mut World, host: HostId) {
    let result = world.command(host, |machine, _| {
        machine.add_key(key(1))?;
        machine.use_key(&key(1))?;
        machine.remove_key(&key(0))
    });
    result.unwrap();
}

/// Records what the hosts write to their connections.
fn record(world: &mut World) -> Receiver<StreamWrite> {
    let (sender, writes) = mpsc::channel();
    world.intercept(move |write| {
        // The test may have stopped recording.
        let _ = sender.send(write.clone());
        write.bytes
    });
    writes
}

/// A caller, and a receiver that serves the topic `echo`. Its message callback takes the time `callback`.
fn two(world: &mut World, config: &PoolConfig, callback: Duration) -> (HostId, HostId) {
    let script = Script { takes_for: callback, ..Script::default() };
    let hosts = [world.spawn(1, config)[0], world.spawn_with(1, config, &script)[0]];
    world.acquaint(&hosts);
    world.serve(hosts[1], "echo", 1024).unwrap();
    (hosts[0], hosts[1])
}

fn send(world: &mut World, from: HostId, to: HostId, data: impl Into<Bytes>, timeout: Duration) -> TaskId {
    let (to, data) = (world.target(to), data.into());
    world.task(from, |machine, now| machine.send_reliable(now, to, data, Some(timeout)))
}

fn request(world: &mut World, from: HostId, to: HostId, data: impl Into<Bytes>, timeout: Duration) -> TaskId {
    world.request(from, world.target(to), "echo", data, timeout).unwrap()
}

/// Replies to the requests for `echo` that have arrived at `host`. Those for other topics stay unfinished.
fn echo(world: &mut World, host: HostId) {
    for request in world.take_requests(host) {
        if &*request.topic == "echo" {
            world.respond(host, request.id, Ok(request.message.bytes));
        }
    }
}

/// Lets `to` reply until the request has ended.
fn result(world: &mut World, from: HostId, to: HostId, task: TaskId) -> Result<Bytes, RequestError> {
    loop {
        echo(world, to);
        if let Some(result) = world.take_request_result(from, task) {
            return result;
        }
        world.run_for(MILLISECOND * 5);
    }
}

fn assert_echoes(world: &mut World, from: HostId, to: HostId, timeout: Duration) {
    let task = request(world, from, to, "hello", timeout);
    assert_eq!(result(world, from, to, task), Ok("hello".into()));
}

fn assert_acknowledged(world: &mut World, from: HostId, tasks: &[TaskId]) {
    world.run_until(SECOND * 600, |world| world.tasks_in_progress(from) == 0);
    for &task in tasks {
        let outcome = world.outcome(from, task);
        assert!(matches!(outcome, Some(Outcome::Sent(Delivery::Acknowledged))), "{outcome:?}");
    }
}

fn connections(world: &World, host: HostId) -> usize {
    world.connections(host).count()
}
