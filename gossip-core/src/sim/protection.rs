//! Starts nodes without some of the defences against false positives, to measure the effect of each.

use crate::pool::api::config::PoolConfig;
use crate::sim::app::Script;
use crate::sim::network::ports::HostId;
use crate::sim::world::World;
use crate::swim::tuning::Guards;

/// The parts of Lifeguard (arXiv 1707.00788), and this library's own checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Protection {
    /// LHA-Probe: a node whose probes fail probes more slowly.
    pub probe: bool,
    /// LHA-Suspicion: a suspicion lasts longer until other members confirm it.
    pub suspicion: bool,
    /// The buddy system: a ping to a suspect includes the suspicion.
    pub buddy: bool,
    /// The checks that memberlist lacks: a node verifies the reports of other members, and that it isn't isolated
    /// itself.
    pub doubt: bool,
}

impl World {
    /// Starts `count` nodes that use only the enabled defences.
    pub fn spawn_protected(&mut self, count: usize, config: &PoolConfig, by: Protection) -> Vec<HostId> {
        let mut pool = self.checked(config);
        if !by.probe {
            pool.tuning.awareness_max = 1;
        }
        if !by.suspicion {
            pool.tuning.suspicion_max_timeout_mult = 1;
        }
        pool.tuning.guards = Guards { buddy: by.buddy, verify_reports: by.doubt };
        (0..count).map(|_| self.add(None, None, pool.clone(), Script::default())).collect()
    }
}
