//! What the checks have found, in one seed and in a whole campaign.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use crate::campaign::Outcome;
use crate::table::{Kind, Promise};

/// A broken promise. One of timeliness that is never kept also counts as [`Kind::Eventually`].
pub type Fault = (Promise, Kind);

/// How many of 10,000 seeds may break promises of timeliness.
const LATE_MAX: u64 = 20;

/// How many of 10,000 seeds may break other promises that aren't vital. Each needs a known cause.
const OTHERS_MAX: u64 = 3;

/// A deadline that is never met leaves members in disagreement for good.
fn blocks_release((promise, kind): Fault) -> bool {
    promise.is_vital() || kind != promise.kind()
}

/// The result of one seed.
#[derive(Default)]
pub struct Findings {
    pub seed: u64,
    /// The number of things that programs and faults did. A run with few is easy to read.
    pub steps: u64,
    /// The number of events in the simulator, which determines the cost.
    pub events: u64,
    pub fingerprint: u64,
    /// How often each check could have failed.
    pub armed: BTreeMap<Promise, u64>,
    /// The first violation of each promise.
    pub broken: BTreeMap<Fault, String>,
    /// The longest time by which a promise has missed its limit.
    pub worst_delay: Option<(Duration, Promise)>,
    pub starts: Starts,
}

/// The goal for a start beside a ready worker.
const QUICK: Duration = Duration::from_secs(3);

/// How many nodes have become ready, and how many of them within [`QUICK`].
#[derive(Default, Clone, Copy)]
struct Share {
    all: u64,
    quick: u64,
}

impl Share {
    fn add(&mut self, other: Self) {
        self.all += other.all;
        self.quick += other.quick;
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1} % of {}", 100.0 * self.quick as f64 / self.all.max(1) as f64, self.all)
    }
}

#[derive(Default)]
pub struct Starts {
    /// Many of these have to wait for hosts that the plan starts later.
    all: Share,
    beside_ready_node: Share,
}

impl Starts {
    pub fn count(&mut self, waited: Duration, is_beside_ready_node: bool) {
        let start = Share { all: 1, quick: (waited <= QUICK).into() };
        self.all.add(start);
        if is_beside_ready_node {
            self.beside_ready_node.add(start);
        }
    }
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
    /// Of all runs together. A change that only moves code keeps it.
    fingerprint: u64,
    /// The most events in one seed, and that seed.
    longest: (u64, u64),
    /// The seeds that have broken each promise.
    broken: BTreeSet<(Fault, u64)>,
    /// With its seed.
    worst_delay: Option<((Duration, Promise), u64)>,
    starts: Starts,
}

impl Totals {
    pub fn add(&mut self, findings: &Findings) {
        self.seeds += 1;
        self.starts.all.add(findings.starts.all);
        self.starts.beside_ready_node.add(findings.starts.beside_ready_node);
        self.worst_delay = self.worst_delay.max(findings.worst_delay.map(|delay| (delay, findings.seed)));
        self.events += findings.events;
        self.longest = self.longest.max((findings.events, findings.seed));
        self.broken.extend(findings.broken.keys().map(|fault| (*fault, findings.seed)));
        self.fingerprint ^= findings.fingerprint;
    }

    /// The number of seeds with such a fault.
    fn failed(&self, is_meant: impl Fn(Fault) -> bool) -> u64 {
        let seeds = self.broken.iter().filter(|(fault, _)| is_meant(*fault)).map(|(_, seed)| seed);
        seeds.collect::<BTreeSet<_>>().len() as u64
    }

    pub fn is_within_budget(&self) -> bool {
        // Among a few hundred seeds, two late ones are still chance.
        let late_max = (self.seeds * LATE_MAX / 10_000).max((self.seeds / 200).min(2));
        self.failed(blocks_release) == 0
            && self.failed(|(_, kind)| kind != Kind::Timeliness) <= self.seeds * OTHERS_MAX / 10_000
            && self.failed(|(_, kind)| kind == Kind::Timeliness) <= late_max
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (most, seed) = self.longest;
        writeln!(f, "{} events, of which {most} in seed {seed}", self.events)?;
        writeln!(f, "fingerprint: {:016x}", self.fingerprint)?;
        let Starts { all, beside_ready_node } = &self.starts;
        writeln!(f, "starts within {QUICK:?}: {all}; beside a ready node: {beside_ready_node}")?;
        writeln!(f, "seeds that block a release: {}", self.failed(blocks_release))?;
        match self.worst_delay {
            Some(((delay, promise), seed)) => {
                write!(f, "worst delay: {delay:.1?} beyond the limit of {promise:?}, in seed {seed}")?
            }
            None => write!(f, "worst delay: none")?,
        }
        for kind in Kind::ALL {
            let name = format!("{kind:?}").to_lowercase();
            write!(f, "\n{name}: {} of {} seeds failed", self.failed(|fault| fault.1 == kind), self.seeds)?;
        }
        Ok(())
    }
}

#[test]
fn the_budget_depends_on_the_harm() {
    let passes = |faults: &[Fault], failed: u64, seeds: u64| {
        let mut totals = Totals::default();
        for (seed, fault) in (0..seeds).zip(faults.iter().cycle()) {
            let broken = (seed < failed).then(|| (*fault, String::new()));
            totals.add(&Findings { seed, broken: broken.into_iter().collect(), ..Findings::default() });
        }
        totals.is_within_budget()
    };
    let fault = |promise: Promise| (promise, promise.kind());

    for (faults, budgets) in [
        (vec![fault(Promise::LossesAreReported)], [0, 0, 0]),
        (vec![fault(Promise::ReliableArrivesOnce)], [0, 0, 0]),
        (vec![fault(Promise::MembersAgree)], [0, 0, 0]),
        (vec![(Promise::WritesSpread, Kind::Eventually)], [0, 0, 0]),
        (vec![fault(Promise::RestartedIsTrue), fault(Promise::HealedFollows)], [0, 0, 3]),
        (vec![fault(Promise::WritesSpread)], [0, 2, 20]),
    ] {
        for (budget, seeds) in budgets.into_iter().zip([1, 400, 10_000]) {
            assert!(passes(&faults, budget, seeds) && !passes(&faults, budget + 1, seeds), "{faults:?}");
        }
    }
}
