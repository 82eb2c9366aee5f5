//! Runs the seeds of a campaign on all cores, and sums up what its checks have found.
//!
//! `GOSSIP_SIM_SEEDS` and `GOSSIP_SIM_FIRST` select the seeds. `GOSSIP_SEED` replays one, and prints all that happens.
//! `GOSSIP_SIM_LOG=debug` adds the library's log to a replay.
//! `GOSSIP_SIM_STOP_AFTER` ends the campaign once so many seeds have failed.

#[path = "../../../tests/support/progress.rs"]
mod progress;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, thread};

use gossip_core::sim::seed::seeds;

use self::progress::Progress;

/// Enough seeds for every check to be armed.
const SEEDS: u64 = 400;

/// The result of one seed.
pub struct Outcome<Check> {
    /// The summary shows the violations with the fewest steps, because they are easy to read.
    pub steps: u64,
    /// How often each check could have failed.
    pub armed: BTreeMap<Check, u64>,
    /// The name of each broken check, its text, and the first violation.
    pub broken: Vec<(String, &'static str, String)>,
}

struct Summary<Check> {
    seeds: u64,
    failed: BTreeSet<u64>,
    /// How often each check was armed, and in how many seeds.
    armed: BTreeMap<Check, (u64, u64)>,
    /// By the name and text of the check.
    broken: BTreeMap<(String, &'static str), BTreeSet<Violation>>,
}

/// The steps, the seed, and what has happened.
type Violation = (u64, u64, String);

/// Calls `play(seed, is_replay)` for each seed, prints the summary, and returns the seeds that have failed. A full
/// campaign must have armed every check.
pub fn run<Check: Ord + Debug + Send>(
    checks: impl Iterator<Item = Check>,
    play: impl Fn(u64, bool) -> Outcome<Check> + Sync,
) -> BTreeSet<u64> {
    let seeds = seeds(SEEDS);
    println!("seeds {} to {}", seeds.start, seeds.end - 1);
    let enough = env::var("GOSSIP_SIM_STOP_AFTER").map_or(usize::MAX, |text| text.trim().parse().unwrap());
    let next = AtomicU64::new(seeds.start);
    let armed = checks.map(|check| (check, (0, 0))).collect();
    let summary = Mutex::new(Summary { seeds: 0, failed: BTreeSet::new(), armed, broken: BTreeMap::new() });
    let progress = Progress::new(seeds.end - seeds.start, "seeds");
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end || summary.lock().unwrap().failed.len() >= enough {
                return;
            }
            progress.begin(format_args!("seed {seed}"));
            let outcome = play(seed, seeds.end - seeds.start == 1);
            summary.lock().unwrap().add(seed, outcome);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let summary = summary.into_inner().unwrap();
    summary.print();
    let unarmed: Vec<_> =
        summary.armed.iter().filter(|(_, (times, _))| *times == 0).map(|(check, _)| check).collect();
    assert!(summary.seeds < SEEDS || unarmed.is_empty(), "{unarmed:?} could not have failed in any seed");
    summary.failed
}

impl<Check: Ord + Debug> Summary<Check> {
    fn add(&mut self, seed: u64, outcome: Outcome<Check>) {
        self.seeds += 1;
        for (check, count) in outcome.armed {
            let (times, seeds) = self.armed.entry(check).or_default();
            *times += count;
            *seeds += 1;
        }
        for (name, text, what) in outcome.broken {
            self.failed.insert(seed);
            self.broken.entry((name, text)).or_default().insert((outcome.steps, seed, what));
        }
    }

    fn print(&self) {
        for (check, (times, seeds)) in &self.armed {
            println!("{:<30}armed {times:>9} times in {seeds:>6} seeds", format!("{check:?}"));
        }
        for ((name, text), violations) in &self.broken {
            println!("BROKEN {name} in {} seeds: {text}", violations.len());
            for (_, seed, what) in violations.iter().take(4) {
                println!("    seed {seed}, {what}");
            }
        }
        let program = env!("CARGO_CRATE_NAME");
        println!(
            "replay with: GOSSIP_SEED=N cargo test -p gossip-core --test {program} deployments -- --nocapture"
        );
        println!("{} of {} seeds failed: {:?}", self.failed.len(), self.seeds, self.failed);
    }
}
