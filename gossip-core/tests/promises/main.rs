//! The promises of the manual, checked in simulated deployments.
//!
//! `table` lists the promises that are checked here. The limits come from the `manual`.
//!
//! Each seed picks a `mix` of settings, `traffic`, `episodes` and `troubles`, and leaves the others out altogether, so
//! that rare combinations become common. A `run` plays the mix: its `programs` make the calls, and the `checks` look at
//! each promise at the moment when it applies. `findings` decides how many seeds may fail.
//! `scenarios` are scripted runs under the same checks. `starts` adds load balancers, workers, keys and alerts to each seed.
//!
//! `campaign` runs the seeds, and lists the variables that select them.

#![allow(unreachable_pub, reason = "a test program exports nothing")]

#[path = "../campaign/mod.rs"]
mod campaign;
mod checks;
mod episodes;
mod findings;
mod firewalls;
mod judging;
mod manual;
mod mix;
mod network;
mod process;
mod programs;
mod run;
mod scenarios;
mod services;
mod starts;
mod table;
mod traffic;
mod troubles;

use std::sync::Mutex;

use crate::findings::{Findings, Totals};
use crate::table::Promise;

#[test]
fn deployments_keep_the_promises() {
    check_seeds(Promise::ALL, |seed, is_replay| run::play(seed, is_replay, episodes::plan), starts::play);
}

#[test]
#[ignore = "make test-release"]
fn pools_behind_firewalls_keep_the_promises() {
    check_seeds(&[], |seed, is_replay| run::play(seed, is_replay, episodes::plan_with_firewall), |_, _| {});
}

/// These parts of a seed are cheap, so many more can be played without the rest.
#[test]
#[ignore = "make test-release"]
fn balancers_and_workers_keep_the_promises() {
    check_seeds(&[], |seed, _| Findings { seed, ..Findings::default() }, starts::play);
}

#[test]
#[ignore = "make test-release"]
fn hosts_with_workers_keep_the_promises() {
    check_seeds(&[], |seed, _| Findings { seed, ..Findings::default() }, starts::play_workers);
}

#[test]
#[ignore = "make test-release"]
fn keyless_and_locked_out_workers_keep_the_promises() {
    check_seeds(&[], |seed, _| Findings { seed, ..Findings::default() }, starts::play_keys);
}

#[test]
#[ignore = "make test-release"]
fn alerts_are_true_in_every_shape() {
    check_seeds(&[], |seed, _| Findings { seed, ..Findings::default() }, starts::play_shapes);
}

/// In these seeds, a member hears of a worker's loopback address after the worker has moved, or the worker dies before
/// its neighbours have heard of the move. In the last seed, another host lists the loopback address without a boot id.
#[test]
fn an_early_address_causes_no_conflict_move_or_alert() {
    for seed in [850_000_062, 860_000_203, 860_000_581, 860_001_742, 860_001_911, 860_002_989, 880_010_150] {
        let mut findings = Findings { seed, ..Findings::default() };
        starts::play_workers(&mut findings, false);
        assert!(findings.broken.is_empty(), "seed {seed}: {:?}", findings.broken.values());
    }
}

fn check_seeds(armed: &[Promise], play: fn(u64, bool) -> Findings, add: fn(&mut Findings, bool)) {
    let totals = Mutex::new(Totals::default());

    campaign::run(armed.iter().copied(), |seed, is_replay| {
        let mut findings = play(seed, is_replay);
        add(&mut findings, is_replay);
        totals.lock().unwrap().add(&findings);
        findings.outcome()
    });

    let totals = totals.into_inner().unwrap();
    println!("{totals}");
    assert!(totals.is_within_budget(), "promises are broken");
}

/// In this seed, a restarted node lists a member, and is cut off before its first push/pull has ended.
#[test]
fn a_node_that_was_cut_off_during_its_join_gets_the_broadcasts_since_then() {
    let findings = run::play(771_122_751, false, episodes::plan);

    assert!(findings.broken.is_empty(), "{:#?}", findings.broken);
}

/// Without tunnels, a node in these seeds accepts a false death from across a partition (rule 11).
#[test]
fn a_large_pool_with_tunnels_checks_reported_deaths_without_udp() {
    for seed in [1_461_356_587, 3_771_985_307, 3_666_132_047] {
        let findings = run::play(seed, false, |run| {
            run.network.firewall.all_have_tunnels = true;
            episodes::plan(run);
        });

        assert!(findings.broken.is_empty(), "seed {seed}: {:#?}", findings.broken);
    }
}
