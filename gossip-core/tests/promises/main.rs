//! The promises of the manual, checked in simulated deployments.
//!
//! `table` lists the promises that are checked here, and `elsewhere` the others.
//!
//! Each seed picks a `mix` of settings, `traffic` and `episodes`, and leaves the others out
//! altogether, so that rare combinations become common. A `run` plays the mix: its `programs` make the calls, and
//! the `checks` look at each promise at the moment when it applies.
//!
//! `GOSSIP_SIM_SEEDS` and `GOSSIP_SIM_FIRST` select the seeds. `GOSSIP_SEED` replays one, and prints all that happens.

#![allow(unreachable_pub, reason = "a test program exports nothing")]

mod checks;
mod elsewhere;
mod episodes;
mod findings;
mod known;
mod mix;
mod network;
mod process;
mod programs;
mod run;
mod table;
mod traffic;

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use gossip_core::sim::seed::seeds;

use crate::findings::Summary;
use crate::known::KNOWN_FAILURES;
use crate::table::Promise;

/// Enough seeds for every check to apply.
const SEEDS: u64 = 400;

#[test]
fn deployments_keep_the_promises() {
    let seeds = seeds(SEEDS);
    let summary = campaign(seeds.clone());
    println!("{summary}");

    for &promise in Promise::ALL {
        if !KNOWN_FAILURES.contains(&promise) {
            assert!(!summary.is_broken(promise), "{promise:?} is broken: {}", promise.text());
        }
        if seeds.start == 0 && seeds.end >= SEEDS {
            assert!(summary.was_checked(promise), "no seed has checked {promise:?}");
        }
    }
}

#[test]
fn rare_runs_keep_the_promises() {
    let rare = [
        (1666, "the members that could confirm a suspicion leave"),
        (1749, "a lone survivor whose probes are slow"),
        (3452, "a member is killed while the address of another is being checked"),
        (5604, "the only seed leaves during a join, and restarts"),
        (7679, "a node joins again, and a member has moved meanwhile"),
        (7827, "a join fails for the map after it has reached several seeds"),
        (8539, "nodes join while their seed suspects its only other member"),
    ];
    for (seed, what) in rare {
        let mut summary = Summary::default();
        summary.add(run::play(seed, false));

        assert!(!Promise::ALL.iter().any(|&promise| summary.is_broken(promise)), "{what}: {summary}");
    }
}

/// Runs the seeds on all cores.
fn campaign(seeds: Range<u64>) -> Summary {
    let is_replay = seeds.end - seeds.start == 1;
    let next = AtomicU64::new(seeds.start);
    let work = || {
        let mut results = Vec::new();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return results;
            }
            results.push(run::play(seed, is_replay));
        }
    };
    let mut summary = Summary::default();
    thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        for worker in workers {
            for findings in worker.join().unwrap() {
                summary.add(findings);
            }
        }
    });
    summary
}
