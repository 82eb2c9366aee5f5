//! The invariants for pools whose limits are reached. Each seed runs one trial, with sizes and faults of its own.
//!
//! The hosts have a small limit on memory, so that calls of a few kilobytes reach it. `scenarios/limits.rs` has the real
//! sizes.

mod failover;
mod isolation;
mod messages;
mod overload;
mod service;

use gossip_core::sim::World;

use crate::findings::Findings;

pub fn play(seed: u64, findings: &mut Findings) {
    let trials = [
        isolation::trial,
        overload::lasting,
        overload::burst,
        overload::parallel,
        failover::trial,
        messages::trial,
    ];
    let trial = trials[(seed % trials.len() as u64) as usize];
    trial(service::Service::new(World::new(seed).quiet()), findings);
}
