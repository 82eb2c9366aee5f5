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
mod endings;
mod first_events;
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
mod without_tcp;

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::campaign::Outcome;
use crate::checks::Check;

/// The same share of late seeds as in `make promises`; see `design/RELIABILITY.md`. Below 500 seeds, none may be late.
const LATE_IN_10_000: usize = 20;

#[test]
fn deployments_keep_the_promises() {
    check_seeds(checks::CHECKS.iter().map(|(check, _)| *check), stories::play);
}

#[test]
#[ignore = "make test-release"]
fn large_pools_keep_the_promises() {
    check_seeds(std::iter::empty(), stories::play_large);
}

fn check_seeds(armed: impl Iterator<Item = Check>, play: fn(u64, bool) -> Outcome<Check>) {
    let (played, late) = (AtomicUsize::new(0), AtomicUsize::new(0));

    let failed = campaign::run(armed, |seed, is_replay| {
        let outcome = play(seed, is_replay);
        let is_only_late =
            matches!(&outcome.broken[..], [(name, ..)] if *name == format!("{:?}", Check::WantedComesAtOnce));
        played.fetch_add(1, Relaxed);
        late.fetch_add(is_only_late.into(), Relaxed);
        outcome
    });

    let (played, late) = (played.into_inner(), late.into_inner());
    assert_eq!(failed.len(), late, "promises are broken");
    assert!(late * 10_000 <= played * LATE_IN_10_000, "{late} of {played} seeds are late");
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
