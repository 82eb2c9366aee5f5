//! The shared map. What must hold after every event is checked by the simulator itself.

mod bulk;
mod campaign;
mod completeness;
mod confirmed_leaves;
mod deletions;
mod entries;
mod files;
mod freshness;
mod histories;
mod joins;
mod leaves;
mod restarts;
mod scale;
mod scans;
mod scripts;

use std::time::Duration;

use gossip_core::sim::HostId;
use gossip_core::sim::world::World;
use gossip_core::{MapEntry, MapView, Outcome, PoolConfig, Put, TaskId};

const SECOND: Duration = Duration::from_secs(1);
const YEAR: i64 = 365 * 24 * 3600 * 1_000_000;
const SHARED: Put = Put { own: false, ttl: None };
const OWN: Put = Put { own: true, ttl: None };

fn config() -> PoolConfig {
    PoolConfig { map_size: 64 << 20, ..PoolConfig::lan(1) }
}

fn with_file() -> PoolConfig {
    PoolConfig { map_file: "map".into(), ..config() }
}

/// A pool whose members know each other and have an empty map.
fn pool(world: &mut World, count: usize, config: &PoolConfig) -> Vec<HostId> {
    let nodes = world.spawn(count, config);
    world.acquaint(&nodes);
    world.run_for(SECOND);
    nodes
}

fn map(world: &World, node: HostId) -> &MapView {
    world.machine(node).map().unwrap()
}

fn value<'a>(world: &'a World, node: HostId, key: &str) -> Option<&'a [u8]> {
    map(world, node).get(key).map(MapEntry::value)
}

fn all_have(world: &World, nodes: &[HostId], key: &str, expected: Option<&[u8]>) -> bool {
    nodes.iter().all(|&node| value(world, node, key) == expected)
}

fn are_equal(world: &World, nodes: &[HostId]) -> bool {
    let whole = |node| map(world, node).entries("").map(|entry| (entry, entry.written_at(), entry.value()));
    nodes.iter().all(|&node| map(world, node).len() == map(world, nodes[0]).len())
        && nodes.iter().all(|&node| whole(node).eq(whole(nodes[0])))
}

fn fill(world: &mut World, node: HostId, prefix: &str, count: usize) {
    for number in 0..count {
        world.put(node, &format!("{prefix}/{number}"), &[number as u8; 100], SHARED).unwrap();
    }
}

/// Ends each process at the moment at which its leave ends, and expects that to be a success.
fn exit_after(world: &mut World, mut leaves: Vec<(HostId, TaskId)>) {
    loop {
        let ended: Vec<_> =
            leaves.extract_if(.., |(node, task)| world.outcome(*node, *task).is_some()).collect();
        for (node, task) in ended {
            assert!(matches!(world.outcome(node, task), Some(Outcome::Left)));
            world.crash(node);
        }
        if leaves.is_empty() {
            return;
        }
        assert!(!world.run_some(world.now() + SECOND * 10, 1));
    }
}

/// Runs event by event until the joins have ended, and calls `check` at the very moment at which one succeeds.
fn finish_joins(world: &mut World, mut joins: Vec<(HostId, TaskId)>, check: impl Fn(&World, HostId)) {
    let end = world.now() + SECOND * 60;
    while !joins.is_empty() {
        assert!(!world.run_some(end, 1), "{} joins have not ended", joins.len());
        joins.retain(|&(node, task)| {
            let Some(outcome) = world.outcome(node, task) else { return true };
            assert!(matches!(outcome, Outcome::Join(report) if !report.reached.is_empty()), "{outcome:?}");
            check(world, node);
            false
        });
    }
}
