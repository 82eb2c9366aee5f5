//! The requests that a caller has given up after writing them. The receiver drops those that are still queued.

use std::collections::VecDeque;
use std::time::Duration;

use crate::base::time::Time;

/// A cancellation isn't acknowledged. Instead, each connection of the link gets it for this long.
const REPEATED_FOR: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Cancellations {
    /// The number of each request, and when it is forgotten.
    numbers: VecDeque<(u64, Time)>,
    /// How many of them the current connection has got.
    handed: usize,
}

impl Cancellations {
    pub(super) fn add(&mut self, now: Time, number: u64) {
        self.numbers.push_back((number, now + REPEATED_FOR));
    }

    pub(super) fn has_new(&self) -> bool {
        self.handed < self.numbers.len()
    }

    pub(super) fn take_new(&mut self) -> Vec<u64> {
        let first = std::mem::replace(&mut self.handed, self.numbers.len());
        self.numbers.range(first..).map(|(number, _)| *number).collect()
    }

    /// The link has lost its connection, or has a new one.
    pub(super) fn rewind(&mut self) {
        self.handed = 0;
    }

    /// Forgets the old ones, and returns when all are forgotten.
    pub(super) fn expire(&mut self, now: Time) -> Time {
        while self.numbers.pop_front_if(|(_, until)| *until <= now).is_some() {
            self.handed = self.handed.saturating_sub(1);
        }
        self.numbers.back().map_or(Time::FAR, |(_, until)| *until)
    }
}
