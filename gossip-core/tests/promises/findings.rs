//! What the checks have found, in one seed and in a whole campaign.

use std::collections::BTreeMap;
use std::fmt;

use crate::known::KNOWN_FAILURES;
use crate::table::Promise;

/// The result of one seed.
#[derive(Default)]
pub struct Findings {
    pub seed: u64,
    /// The number of things that programs and faults did. A run with few is easy to read.
    pub steps: u64,
    /// The number of events in the simulator, which determines the cost.
    pub events: u64,
    pub checked: BTreeMap<Promise, u64>,
    /// The first violation of each promise.
    pub broken: BTreeMap<Promise, String>,
}

#[derive(Default)]
pub struct Summary {
    seeds: u64,
    events: u64,
    /// The most events in one seed, and that seed.
    longest: (u64, u64),
    checked: BTreeMap<Promise, u64>,
    broken: BTreeMap<Promise, Vec<Violation>>,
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
        for (promise, count) in findings.checked {
            *self.checked.entry(promise).or_default() += count;
        }
        for (promise, what) in findings.broken {
            let violations = self.broken.entry(promise).or_default();
            violations.push(Violation { seed: findings.seed, steps: findings.steps, what });
            violations.sort_by_key(|violation| (violation.steps, violation.seed));
        }
    }

    pub fn was_checked(&self, promise: Promise) -> bool {
        self.checked.contains_key(&promise)
    }

    pub fn is_broken(&self, promise: Promise) -> bool {
        self.broken.contains_key(&promise)
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (most, seed) = self.longest;
        writeln!(f, "{} seeds, {} events, of which {most} in seed {seed}", self.seeds, self.events)?;
        for promise in Promise::ALL {
            let checked = self.checked.get(promise).unwrap_or(&0);
            write!(f, "{:<28}{checked:>10} checks", format!("{promise:?}"))?;
            let Some(violations) = self.broken.get(promise) else {
                writeln!(f)?;
                continue;
            };
            let first = violations.iter().map(|violation| violation.seed).min().unwrap();
            let known = if KNOWN_FAILURES.contains(promise) { " (known)" } else { "" };
            writeln!(f, ", BROKEN{known} in {} seeds, first in {first}; the shortest:", violations.len())?;
            for violation in violations.iter().take(4) {
                writeln!(f, "    seed {}, {}", violation.seed, violation.what)?;
            }
        }
        write!(
            f,
            "replay with: GOSSIP_SEED=N cargo test -p gossip-core --test promises deployments -- --nocapture"
        )
    }
}
