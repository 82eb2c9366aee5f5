//! Many pools on one port that have nothing to do.

use std::thread;
use std::time::Duration;

use gossip_core::{Pool, PoolConfig};

use crate::cluster::name;
use crate::measure::{Since, resident, tell};
use crate::node;

/// A pool with one member stops its timers, so it would cost nothing.
const MEMBERS: usize = 3;
const PATIENCE: Duration = Duration::from_secs(20);
/// The wait between two checks.
const AGAIN: Duration = Duration::from_millis(10);

/// Measures three nodes that are members of the same `count` pools, `rest` after their joins.
/// It reports the cost of one node.
pub(crate) fn pools(count: u16, rest: Duration, span: Duration) {
    let resident_before = resident();
    let nodes: Vec<_> = (0..MEMBERS).map(|number| node::new(&name(number))).collect();
    for node in &nodes {
        node.start().expect("a start");
    }
    let seed = nodes[0].local_addr().to_string();
    let mut pools: Vec<Pool> = Vec::new();
    for id in 0..count {
        for (number, node) in nodes.iter().enumerate() {
            let config = PoolConfig { allow_unencrypted: true, ..PoolConfig::lan(id as u8) };
            let pool = node.register_pool(config, None).expect("a pool");
            if number > 0 {
                pool.join(&[&seed], PATIENCE).expect("the join succeeds");
            }
            pools.push(pool);
        }
    }
    thread::sleep(rest);
    // The first node to join learns of the second one by gossip, which takes longer than the rest of a short run.
    let is_complete = || pools.iter().all(|pool| pool.num_members() == MEMBERS);
    let rested = Since::now();
    while !is_complete() && rested.wall() < PATIENCE.as_secs_f64() {
        thread::sleep(AGAIN);
    }

    let begun = Since::now();
    thread::sleep(span);
    let cpu_ms = begun.cpu() / begun.wall() * 1e3 / MEMBERS as f64;
    assert!(is_complete(), "a pool lacks members");
    tell("idle", &[("cpu_ms", cpu_ms), ("memory", (resident() - resident_before) / pools.len() as f64)]);
}
