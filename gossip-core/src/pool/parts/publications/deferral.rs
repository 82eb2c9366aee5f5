//! Hints, at the publisher: publications that a member doesn't want begin no batch. Its next batch omits them.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::parts::publications::log::Log;
use crate::wire::publications::Interest;

/// A member learns of an omission after this time at the latest. So a lost hint only delays.
pub(super) const DEFERRED_FOR: Duration = Duration::from_millis(4500);

#[derive(Debug)]
pub(super) struct Deferral {
    pub(super) interest: Interest,
    /// The interest matches no publication from the number `wanted_end` up to `checked_end`.
    wanted_end: u64,
    checked_end: u64,
}

impl Deferral {
    pub(super) fn new(interest: Interest) -> Self {
        Self { interest, wanted_end: 0, checked_end: 0 }
    }

    /// Checks the entries that are new since the last call, as far as they aren't before the number `next`.
    pub(super) fn follow(&mut self, log: &Log, next: u64) {
        let first = std::mem::replace(&mut self.checked_end, log.end).max(next);
        let wanted =
            log.newest(first).find(|entry| self.interest.select(&entry.records.bytes).next().is_some());
        if let Some(entry) = wanted {
            self.wanted_end = entry.end();
        } else if first < log.start() {
            // Those that were dropped without a check may have been wanted.
            self.wanted_end = log.start();
        }
    }

    /// Whether the member wants no publication from the number `next` on.
    pub(super) fn wants_none(&self, log: &Log, next: u64) -> bool {
        self.wanted_end <= next && self.checked_end == log.end
    }

    /// Until when the publications from the number `next` on can wait. `None` if a batch must begin now.
    pub(super) fn defer(&self, now: Time, log: &Log, next: u64, size_max: usize) -> Option<Time> {
        let (made, size) = log.backlog(next)?;
        let can_wait = self.wants_none(log, next) && size <= size_max as u64;
        (can_wait && now < made + DEFERRED_FOR).then_some(made + DEFERRED_FOR)
    }
}
