//! A suspicion of a member (Lifeguard, section IV.B). The member that begins it may be at fault itself, so the
//! timeout is long at first, and each confirmation shortens it.

use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::scale::suspicion_total;
use crate::swim::timers::TimerKey;

/// A running suspicion. Confirmations by other members shorten it.
#[derive(Debug)]
pub struct Suspicion {
    /// The timer that ends it.
    pub timer: TimerKey,
    start: Time,
    pub(in crate::swim) terms: Terms,
    /// The member that began it comes first.
    pub(in crate::swim) suspecters: Vec<NodeName>,
}

/// What determines the length of a suspicion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    /// Confirmations; more are ignored.
    pub expected: u32,
    /// Timeout with all confirmations.
    pub min: Duration,
    /// Timeout without any.
    pub max: Duration,
}

impl Terms {
    /// The timeout without confirmations.
    pub fn initial(&self) -> Duration {
        if self.expected == 0 { self.min } else { self.max }
    }
}

impl Suspicion {
    /// A suspicion that the member `from` has raised.
    pub fn new(now: Time, terms: Terms, from: NodeName, timer: TimerKey) -> Self {
        Self { timer, start: now, terms, suspecters: vec![from] }
    }

    /// Adds a confirmation. Returns the new end, or `None` if the confirmation is a repetition or isn't needed.
    pub fn confirm(&mut self, from: &[u8]) -> Option<Time> {
        let Terms { expected, min, max } = self.terms;
        if self.confirmations() >= expected || self.suspecters.iter().any(|name| name.as_bytes() == from) {
            return None;
        }
        self.suspecters.push(from.into());
        Some(self.start + suspicion_total(self.confirmations(), expected, min, max))
    }

    /// How many other members have confirmed it.
    pub fn confirmations(&self) -> u32 {
        self.suspecters.len() as u32 - 1
    }

    /// When the suspect will be declared dead, unless it refutes.
    pub fn ends(&self) -> Time {
        self.timer.at()
    }

    /// Whether it lacks confirmations: this node may be cut off.
    pub fn is_degraded(&self) -> bool {
        self.confirmations() < self.terms.expected
    }
}
