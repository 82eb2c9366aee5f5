//! Clusters of many nodes in this process, over real sockets on loopback. All join through the first.

use std::net::Ipv4Addr;
use std::thread;
use std::time::Duration;

use gossip_core::{Config, Gossip, Pool, PoolConfig};

use crate::measure::Since;

/// The time limit for all nodes to list all members.
const PATIENCE: Duration = Duration::from_secs(20);
/// The wait between two checks.
const AGAIN: Duration = Duration::from_millis(100);
/// How long a cluster is left alone once its queues are empty.
const SETTLE: Duration = Duration::from_secs(1);

/// Nodes that run, with their pools.
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Gossip>,
    pub(crate) pools: Vec<Pool>,
}

impl Cluster {
    /// Starts `count` nodes that don't know each other yet.
    pub(crate) fn start(count: usize, pool: &PoolConfig) -> Self {
        let (mut nodes, mut pools) = (Vec::new(), Vec::new());
        for number in 0..count {
            let config = Config {
                name: name(number),
                bind_addr: vec![Ipv4Addr::LOCALHOST.into()],
                bind_port: 0,
                // Many nodes share the process: one thread each for the network.
                threads: 1,
                ..Config::default()
            };
            let node = Gossip::new(config).expect("a node");
            pools.push(node.register_pool(pool.clone(), None).expect("a pool"));
            node.start().expect("a start");
            nodes.push(node);
        }
        Self { nodes, pools }
    }

    /// Joins the nodes that lack members one after the other, and waits until no update is queued.
    pub(crate) fn settle(&self) {
        let begun = Since::now();
        let wait = || {
            assert!(begun.wall() < 3.0 * PATIENCE.as_secs_f64(), "the cluster does not settle");
            thread::sleep(AGAIN);
        };
        let seed = self.nodes[0].local_addr().to_string();
        let is_incomplete = |pool: &&Pool| pool.num_members() != self.pools.len();
        while self.pools.iter().any(|pool| is_incomplete(&pool)) {
            for pool in self.pools[1..].iter().filter(is_incomplete) {
                let _ = pool.join(&[&seed], PATIENCE);
            }
            wait();
        }
        while self.pools.iter().any(|pool| pool.stats().expect("it runs").machine.broadcasts_queued > 0) {
            wait();
        }
        thread::sleep(SETTLE);
    }

    /// Ends all nodes at once, rather than one after the other.
    pub(crate) fn end(self) {
        thread::scope(|scope| {
            for node in self.nodes {
                scope.spawn(move || node.shutdown(PATIENCE).expect("an end"));
            }
        });
    }
}

pub(crate) fn name(number: usize) -> String {
    format!("node-{number:04}")
}
