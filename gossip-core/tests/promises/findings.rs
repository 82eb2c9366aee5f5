//! What the checks have found, in one seed and in a whole campaign.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use crate::table::{Kind, Promise};

/// A broken promise. One of timeliness that is never kept also counts as [`Kind::Eventually`].
pub type Fault = (Promise, Kind);

/// The part of the seeds that may break promises of timeliness.
const LATE_ONE_IN: u64 = 500;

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
    /// The first violation of each promise.
    pub broken: BTreeMap<Fault, String>,
    /// The longest time by which a promise has missed its limit.
    pub worst_delay: Option<(Duration, Promise)>,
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
    /// With its seed.
    worst_delay: Option<((Duration, Promise), u64)>,
}

struct Violation {
    seed: u64,
    steps: u64,
    what: String,
}

impl Summary {
    pub fn add(&mut self, findings: Findings) {
        self.seeds += 1;
        self.worst_delay = self.worst_delay.max(findings.worst_delay.map(|delay| (delay, findings.seed)));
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

    /// The seeds that have broken a promise of these kinds.
    pub fn failed(&self, kinds: &[Kind]) -> BTreeSet<u64> {
        let faults = self.broken.iter().filter(|((_, kind), _)| kinds.contains(kind));
        faults.flat_map(|(_, all)| all).map(|violation| violation.seed).collect()
    }

    pub fn is_within_budget(&self) -> bool {
        // Among a few hundred seeds, two late ones are still chance.
        let late_max = (self.seeds / LATE_ONE_IN).max((self.seeds / 200).min(2));
        self.failed(&[Kind::Safety, Kind::Eventually]).is_empty()
            && self.failed(&[Kind::Timeliness]).len() as u64 <= late_max
    }

    /// The broken promises, with their shortest runs.
    pub fn failures(&self) -> String {
        let mut text = String::new();
        for ((promise, kind), violations) in &self.broken {
            text +=
                &format!("BROKEN {promise:?} ({kind:?}) in {} seeds: {}\n", violations.len(), promise.text());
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
        write!(f, "{}", self.failures())?;
        writeln!(
            f,
            "replay with: GOSSIP_SEED=N cargo test -p gossip-core --test promises deployments -- --nocapture"
        )?;
        let failed = self.failed(&Kind::ALL);
        writeln!(f, "{} of {} seeds failed: {failed:?}", failed.len(), self.seeds)?;
        match self.worst_delay {
            Some(((delay, promise), seed)) => {
                write!(f, "worst delay: {delay:.1?} beyond the limit of {promise:?}, in seed {seed}")?
            }
            None => write!(f, "worst delay: none")?,
        }
        for kind in Kind::ALL {
            let name = format!("{kind:?}").to_lowercase();
            write!(f, "\n{name}: {} of {} seeds failed", self.failed(&[kind]).len(), self.seeds)?;
        }
        Ok(())
    }
}

#[test]
fn only_timeliness_has_a_budget() {
    let passes = |kind: Kind, failed: u64, seeds: u64| {
        let mut summary = Summary::default();
        for seed in 0..seeds {
            let broken = (seed < failed).then(|| ((Promise::WritesSpread, kind), String::new()));
            summary.add(Findings { seed, broken: broken.into_iter().collect(), ..Findings::default() });
        }
        summary.is_within_budget()
    };

    assert_eq!(Kind::ALL.map(|kind| passes(kind, 1, 10_000)), [false, false, true]);
    for (budget, seeds) in [(0, 1), (2, 400), (20, 10_000)] {
        assert!(passes(Kind::Timeliness, budget, seeds) && !passes(Kind::Timeliness, budget + 1, seeds));
    }
}
