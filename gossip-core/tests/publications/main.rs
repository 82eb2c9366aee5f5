//! The promises of publish and subscribe, checked in simulated pools.
//!
//! Each seed is one of the `stories`: a healthy pool, late seeds, faults, or a burst beside a bad member. Every other
//! seed also has one of the `shapes` of real programs, and each has a story about `rooms` or `readers`.
//!
//! A `run` drives the programs of its `process`es and records what
//! they publish and read, which the `checks` then judge. The other files have scripted tests of single rules.
//!
//! `campaign` runs the seeds, and lists the variables that select them.

#![allow(unreachable_pub, reason = "a test program exports nothing")]

#[path = "../campaign/mod.rs"]
mod campaign;
mod checks;
mod hints;
mod process;
mod queues;
mod readers;
mod refusals;
mod rooms;
mod run;
mod scenarios;
mod shapes;
mod stories;

#[test]
fn deployments_keep_the_promises() {
    let failed = campaign::run(checks::CHECKS.iter().map(|(check, _)| *check), stories::play);

    assert!(failed.is_empty(), "promises are broken");
}

#[test]
fn seeds_that_once_failed_pass() {
    let seeds = [
        (990782429, "a near member got an allowance for distance"),
        (990782431, "a batch went to a member that had left"),
        (990783892, "a batch went to the successor of its member"),
        (141421455, "the response of a dead process let a late announcement move its name back"),
    ];
    for (seed, fault) in seeds {
        assert_eq!(stories::play(seed, false).broken, [], "{fault}");
    }
}
