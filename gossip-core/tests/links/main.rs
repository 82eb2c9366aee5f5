//! The invariants of links, checked in simulated pools.
//!
//! Each seed makes a `plan`: a small pool, calls between its members, and faults. A `run` carries it out and records a
//! `history`, which the `checks` then judge. `recovery` says how long a fault may delay a call, and `forgery` tampers
//! with frames. Each seed also runs a trial of `load`, which reaches the limits. `findings` lists the checks.
//! `scenarios` are scripted tests of the limits and of single rules.
//!
//! `GOSSIP_SIM_SEEDS` and `GOSSIP_SIM_FIRST` select the seeds. `GOSSIP_SEED` replays one, and prints all that happens.
//! `GOSSIP_SIM_STOP_AFTER` ends the campaign once so many seeds have failed.

#![allow(unreachable_pub, reason = "a test program exports nothing")]

mod checks;
mod findings;
mod forgery;
mod history;
mod load;
mod plan;
mod recovery;
mod run;
mod scenarios;

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, thread};

use gossip_core::sim::seed::seeds;

use crate::findings::Summary;

/// Enough seeds for every check to be armed.
const SEEDS: u64 = 400;

#[test]
fn deployments_keep_the_invariants() {
    let seeds = seeds(SEEDS);
    println!("seeds {} to {}", seeds.start, seeds.end - 1);
    let summary = campaign(seeds.clone());
    println!("{summary}");

    assert_eq!(summary.failed(), 0, "invariants are broken");
    if seeds.end - seeds.start >= SEEDS {
        assert_eq!(summary.never_armed(), [], "these checks could not have failed in any seed");
    }
}

/// Runs the seeds on all cores.
fn campaign(seeds: Range<u64>) -> Summary {
    let is_replay = seeds.end - seeds.start == 1;
    let enough = env::var("GOSSIP_SIM_STOP_AFTER").map_or(usize::MAX, |text| text.trim().parse().unwrap());
    let next = AtomicU64::new(seeds.start);
    let summary = Mutex::new(Summary::default());
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end || summary.lock().unwrap().failed() >= enough {
                return;
            }
            let findings = run::play(seed, is_replay);
            summary.lock().unwrap().add(seed, findings);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    summary.into_inner().unwrap()
}
