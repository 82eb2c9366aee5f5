//! What changes of the membership cost, and what they leave behind, in the simulator. The counts don't depend on the
//! machine or on the build.

use std::time::Duration;

use gossip_core::sim::{HostId, World};
use gossip_core::{Outcome, PoolConfig, Put};

use crate::measure::tell;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// Gossip about a change has ended after this time.
const WINDOW: Duration = Duration::from_secs(10);

const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);

/// The members that stay while workers come and go.
const STABLE: usize = 4;

fn config() -> PoolConfig {
    PoolConfig { map_size: 1 << 20, allow_unencrypted: true, ..PoolConfig::lan(1) }
}

/// What all members together send for a `join`, a `leave` or a `stop` of a pool of `count`, beyond their idle traffic.
pub(crate) fn change(kind: &str, count: usize) {
    let (mut world, nodes) = with_presence(count);
    let sent = if kind == "stop" {
        Sent::during(&mut world, |world| leave_and_exit(world, &nodes))
    } else {
        let busy = Sent::during(&mut world, |world| {
            let end = world.now() + WINDOW;
            match kind {
                "join" => _ = join(world, nodes[0]),
                "leave" => leave_and_exit(world, &nodes[..1]),
                _ => panic!("{kind} is not a change"),
            }
            world.run_for(end.since(world.now()));
        });
        // A world with the same seed has its periodic push/pulls at the same times.
        busy.beyond(&Sent::during(&mut with_presence(count).0, |world| world.run_for(WINDOW)))
    };
    tell("change", &[("connections", sent.connections), ("bytes", sent.bytes)]);
}

/// A pool whose members have written an own entry two seconds ago.
fn with_presence(count: usize) -> (World, Vec<HostId>) {
    let mut world = World::new(1);
    let nodes = world.spawn_crowd(count, &config());
    world.acquaint(&nodes);
    world.run_for(WINDOW);
    for &node in &nodes {
        world.put(node, "here", b"yes", Put { own: true, ttl: None }).expect("the map has room");
    }
    world.run_for(SECOND * 2);
    (world, nodes)
}

/// The idle traffic of a member, ten minutes after the last of `workers` has ended, and the cost of a join then.
///
/// A worker starts every minute under a new name, broadcasts once, and ends half a minute later: it `leaves`, is
/// `killed`, or goes `silent`.
pub(crate) fn aftermath(ending: &str, workers: usize) {
    let mut world = World::new(1);
    let nodes = world.spawn_crowd(STABLE, &config());
    world.join_all(&nodes);
    world.run_for(MINUTE);
    for _ in 0..workers {
        let worker = join(&mut world, nodes[0]);
        world.run_for(SECOND * 5);
        world.broadcast(worker, b"hello").expect("the message is small");
        world.run_for(SECOND * 25);
        match ending {
            "leaves" => leave_and_exit(&mut world, &[worker]),
            "killed" => world.kill(worker),
            "silent" => world.crash(worker),
            _ => panic!("{ending} is not an ending"),
        }
        world.run_for(SECOND * 30);
    }
    let span = MINUTE * 10;
    world.run_for(span);

    let idle = Sent::during(&mut world, |world| world.run_for(span));
    let joining = Sent::during(&mut world, |world| {
        join(world, nodes[0]);
        world.run_for(SECOND);
    });

    let each = |total: f64| total / STABLE as f64 / span.as_secs_f64();
    let join_bytes = joining.bytes - idle.bytes / span.as_secs_f64();
    tell(
        "churn",
        &[("bytes", each(idle.bytes)), ("connections", each(idle.connections)), ("join_bytes", join_bytes)],
    );
}

fn join(world: &mut World, seed: HostId) -> HostId {
    let node = world.spawn_crowd(1, &config())[0];
    world.join(node, seed);
    node
}

/// Each process exits as soon as its leave has succeeded.
fn leave_and_exit(world: &mut World, nodes: &[HostId]) {
    let mut leaves: Vec<_> =
        nodes.iter().map(|&node| (node, world.leave_within(node, LEAVE_TIMEOUT))).collect();
    while !leaves.is_empty() {
        world.run_for(SECOND / 100);
        leaves.retain(|&(node, task)| {
            let Some(outcome) = world.outcome(node, task) else { return true };
            assert!(matches!(outcome, Outcome::Left), "a leave has failed");
            world.kill(node);
            false
        });
    }
}

/// What all nodes have sent.
struct Sent {
    bytes: f64,
    connections: f64,
}

impl Sent {
    fn so_far(world: &World) -> Self {
        let traffic = world.report().traffic;
        Self {
            bytes: (traffic.datagram_bytes + traffic.stream_bytes) as f64,
            connections: traffic.streams as f64,
        }
    }

    fn during(world: &mut World, run: impl FnOnce(&mut World)) -> Self {
        let before = Self::so_far(world);
        run(world);
        Self::so_far(world).beyond(&before)
    }

    fn beyond(&self, other: &Self) -> Self {
        Self { bytes: self.bytes - other.bytes, connections: self.connections - other.connections }
    }
}
