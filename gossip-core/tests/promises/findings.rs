//! What the checks have found, in one seed and in a whole campaign.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::table::Promise;

/// A broken promise, and the name of its cause if that is known.
pub type Fault = (Promise, Option<&'static str>);

/// The result of one seed.
#[derive(Default)]
pub struct Findings {
    pub seed: u64,
    /// The number of things that programs and faults did. A run with few is easy to read.
    pub steps: u64,
    /// The number of events in the simulator, which determines the cost.
    pub events: u64,
    /// How often each check could have failed.
    pub armed: BTreeMap<Promise, u64>,
    /// The first violation of each kind.
    pub broken: BTreeMap<Fault, String>,
}

#[derive(Default)]
pub struct Summary {
    seeds: u64,
    events: u64,
    /// The most events in one seed, and that seed.
    longest: (u64, u64),
    /// How often each check could have failed, and in how many seeds.
    armed: BTreeMap<Promise, (u64, u64)>,
    broken: BTreeMap<Fault, Vec<Violation>>,
}

struct Violation {
    seed: u64,
    steps: u64,
    what: String,
}

impl Summary {
    pub fn add(&mut self, findings: Findings) {
        self.seeds += 1;
        self.events += findings.events;
        self.longest = self.longest.max((findings.events, findings.seed));
        for (promise, count) in findings.armed {
            let (times, seeds) = self.armed.entry(promise).or_default();
            *times += count;
            *seeds += 1;
        }
        for (fault, what) in findings.broken {
            let violations = self.broken.entry(fault).or_default();
            violations.push(Violation { seed: findings.seed, steps: findings.steps, what });
            violations.sort_by_key(|violation| (violation.steps, violation.seed));
        }
    }

    pub fn never_armed(&self) -> Vec<Promise> {
        Promise::ALL.iter().copied().filter(|promise| !self.armed.contains_key(promise)).collect()
    }

    /// The number of seeds that have failed for a known cause, or with `None` for an unknown one.
    pub fn failed_by(&self, cause: Option<&str>) -> usize {
        self.failed(|other| other == cause)
    }

    fn failed(&self, is_meant: impl Fn(Option<&str>) -> bool) -> usize {
        let faults = self.broken.iter().filter(|((_, cause), _)| is_meant(*cause));
        faults.flat_map(|(_, all)| all).map(|violation| violation.seed).collect::<BTreeSet<_>>().len()
    }

    /// The broken promises without a known cause, with their shortest runs.
    pub fn unknown_failures(&self) -> String {
        let mut text = String::new();
        for ((promise, _), violations) in self.broken.iter().filter(|((_, cause), _)| cause.is_none()) {
            text += &format!("BROKEN {promise:?} in {} seeds: {}\n", violations.len(), promise.text());
            for violation in violations.iter().take(4) {
                text += &format!("    seed {}, {}\n", violation.seed, violation.what);
            }
        }
        text
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (most, seed) = self.longest;
        writeln!(f, "{} events, of which {most} in seed {seed}", self.events)?;
        for promise in Promise::ALL {
            let (times, seeds) = self.armed.get(promise).copied().unwrap_or_default();
            writeln!(f, "{:<30}armed {times:>9} times in {seeds:>6} seeds", format!("{promise:?}"))?;
        }
        for ((promise, cause), violations) in &self.broken {
            if let Some(cause) = cause {
                let (count, seed) = (violations.len(), violations[0].seed);
                writeln!(f, "known: {cause}: {promise:?} in {count} seeds, such as {seed}")?;
            }
        }
        write!(f, "{}", self.unknown_failures())?;
        writeln!(
            f,
            "replay with: GOSSIP_SEED=N cargo test -p gossip-core --test promises deployments -- --nocapture"
        )?;
        let unknown = self.failed_by(None);
        write!(
            f,
            "{} of {} seeds failed, {unknown} of them for an unknown cause",
            self.failed(|_| true),
            self.seeds
        )
    }
}
