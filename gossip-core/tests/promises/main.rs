//! The promises of the manual, checked in simulated deployments.
//!
//! `table` lists the promises that are checked here. The limits come from the `manual`.
//!
//! Each seed picks a `mix` of settings, `traffic`, `episodes` and `troubles`, and leaves the others out altogether, so
//! that rare combinations become common. A `run` plays the mix: its `programs` make the calls, and the `checks` look at
//! each promise at the moment when it applies. Only promises of timeliness may fail, in one seed of 500.
//! `scenarios` are scripted runs under the same checks.
//!
//! `GOSSIP_SIM_SEEDS` and `GOSSIP_SIM_FIRST` select the seeds. `GOSSIP_SEED` replays one, and prints all that happens.
//! `GOSSIP_SIM_STOP_AFTER` ends the campaign once so many seeds have failed.

#![allow(unreachable_pub, reason = "a test program exports nothing")]

mod checks;
mod episodes;
mod findings;
mod judging;
mod manual;
mod mix;
mod network;
mod process;
mod programs;
mod run;
mod scenarios;
mod table;
mod traffic;
mod troubles;

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, thread};

use gossip_core::sim::seed::seeds;

use crate::findings::Summary;
use crate::table::Kind;

/// Enough seeds for every check to be armed.
const SEEDS: u64 = 400;

#[test]
fn deployments_keep_the_promises() {
    let seeds = seeds(SEEDS);
    println!("seeds {} to {}", seeds.start, seeds.end - 1);
    let summary = campaign(seeds.clone());
    println!("{summary}");

    assert!(summary.is_within_budget(), "promises are broken");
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
            if seed >= seeds.end || summary.lock().unwrap().failed(&Kind::ALL).len() >= enough {
                return;
            }
            let findings = run::play(seed, is_replay, episodes::plan);
            summary.lock().unwrap().add(findings);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    summary.into_inner().unwrap()
}
