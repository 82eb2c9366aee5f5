//! The invariants for pools whose limits are reached. Each seed runs one trial, with sizes and faults of its own.
//!
//! The hosts have a small limit on memory, so that calls of a few kilobytes reach it. `scenarios/limits.rs` has the real
//! sizes.

mod callers;
mod failover;
mod healthy;
mod isolation;
mod messages;
mod overload;
mod service;

use gossip_core::sim::World;

use crate::findings::Findings;

pub use healthy::RECOVERY;

pub fn play(seed: u64, findings: &mut Findings) {
    let trials = [
        isolation::trial,
        overload::lasting,
        overload::burst,
        overload::parallel,
        failover::trial,
        messages::trial,
        healthy::trial,
        healthy::trial,
        healthy::trial,
        callers::flood,
        callers::stuck_owner,
    ];
    let trial = trials[(seed % trials.len() as u64) as usize];
    trial(service::Service::new(World::new(seed).quiet()), findings);
}

#[test]
#[ignore = "slow"]
fn callers_that_take_turns_for_file_descriptors_lose_no_request() {
    use crate::load::service::{Handler, Service, TICK};

    let mut service = Service::new(World::new(1));
    let hosts = service.spawn::<29>(TICK);
    service.world.set_descriptors(hosts[0], 64);
    service.world.restart(hosts[0]);
    service.world.acquaint(&hosts);
    service.serve(hosts[0], "work", Handler { time: TICK * 20, ..Handler::QUICK });

    for &caller in hosts[1..].iter().cycle().take(500) {
        service.request(caller, &hosts[..1], "work", 0, TICK * 100);
        service.run_for(TICK);
    }
    service.run_for(TICK * 100);

    assert_eq!(service.requests.iter().filter(|request| !request.has_reply()).count(), 0);
    let closed = service.world.machine(hosts[0]).stats().streams_crowded_out;
    // A caller pauses for about 50 ms, so it reconnects about four times while its handler runs.
    assert!((1..2500).contains(&closed), "{closed} connections were closed for 500 requests");
}
