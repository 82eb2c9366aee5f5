//! What the checks have found, in one seed and in a whole campaign.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use crate::campaign::Outcome;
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

impl Findings {
    pub fn outcome(self) -> Outcome<Promise> {
        let describe =
            |((promise, kind), what): (Fault, _)| (format!("{promise:?} ({kind:?})"), promise.text(), what);
        Outcome {
            steps: self.steps,
            armed: self.armed,
            broken: self.broken.into_iter().map(describe).collect(),
        }
    }
}

/// The cost of a campaign, and the failures that count towards its budget.
#[derive(Default)]
pub struct Totals {
    seeds: u64,
    events: u64,
    /// The most events in one seed, and that seed.
    longest: (u64, u64),
    /// The seeds that have broken a promise of each kind.
    broken: BTreeSet<(Kind, u64)>,
    /// With its seed.
    worst_delay: Option<((Duration, Promise), u64)>,
}

impl Totals {
    pub fn add(&mut self, findings: &Findings) {
        self.seeds += 1;
        self.worst_delay = self.worst_delay.max(findings.worst_delay.map(|delay| (delay, findings.seed)));
        self.events += findings.events;
        self.longest = self.longest.max((findings.events, findings.seed));
        self.broken.extend(findings.broken.keys().map(|(_, kind)| (*kind, findings.seed)));
    }

    fn failed(&self, kind: Kind) -> u64 {
        self.broken.iter().filter(|(broken, _)| *broken == kind).count() as u64
    }

    pub fn is_within_budget(&self) -> bool {
        // Among a few hundred seeds, two late ones are still chance.
        let late_max = (self.seeds / LATE_ONE_IN).max((self.seeds / 200).min(2));
        self.failed(Kind::Safety) + self.failed(Kind::Eventually) == 0
            && self.failed(Kind::Timeliness) <= late_max
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (most, seed) = self.longest;
        writeln!(f, "{} events, of which {most} in seed {seed}", self.events)?;
        match self.worst_delay {
            Some(((delay, promise), seed)) => {
                write!(f, "worst delay: {delay:.1?} beyond the limit of {promise:?}, in seed {seed}")?
            }
            None => write!(f, "worst delay: none")?,
        }
        for kind in Kind::ALL {
            let name = format!("{kind:?}").to_lowercase();
            write!(f, "\n{name}: {} of {} seeds failed", self.failed(kind), self.seeds)?;
        }
        Ok(())
    }
}

#[test]
fn only_timeliness_has_a_budget() {
    let passes = |kind: Kind, failed: u64, seeds: u64| {
        let mut totals = Totals::default();
        for seed in 0..seeds {
            let broken = (seed < failed).then(|| ((Promise::WritesSpread, kind), String::new()));
            totals.add(&Findings { seed, broken: broken.into_iter().collect(), ..Findings::default() });
        }
        totals.is_within_budget()
    };

    assert_eq!(Kind::ALL.map(|kind| passes(kind, 1, 10_000)), [false, false, true]);
    for (budget, seeds) in [(0, 1), (2, 400), (20, 10_000)] {
        assert!(passes(Kind::Timeliness, budget, seeds) && !passes(Kind::Timeliness, budget + 1, seeds));
    }
}
