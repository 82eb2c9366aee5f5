//! The invariants of links, checked in simulated pools.
//!
//! Each seed makes a `plan`: a small pool, calls between its members, and faults. A `run` carries it out and records a
//! `history`, which the `checks` then judge. `recovery` says how long a fault may delay a call, and `forgery` tampers
//! with frames. Each seed also runs a trial of `load`, which reaches the limits. `findings` lists the checks.
//! `scenarios` are scripted tests of the limits and of single rules.
//!
//! `campaign` runs the seeds, and lists the variables that select them.

#![allow(unreachable_pub, reason = "a test program exports nothing")]

#[path = "../campaign/mod.rs"]
mod campaign;
mod checks;
mod findings;
mod forgery;
mod history;
mod load;
mod plan;
mod recovery;
mod run;
mod scenarios;

#[test]
fn deployments_keep_the_invariants() {
    let checks = findings::CHECKS.iter().map(|(check, _)| *check);

    let failed = campaign::run(checks, |seed, is_replay| run::play(seed, is_replay).outcome());

    assert!(failed.is_empty(), "invariants are broken");
}
