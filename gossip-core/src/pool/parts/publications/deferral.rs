//! Rule 3, at the publisher: publications that a member's hint doesn't match wait for that member's next batch.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::exchange::IDLE_TIMEOUT;
use crate::pool::parts::publications::log::Log;
use crate::wire::publications::{Interest, Record};

/// The longest such wait.
pub(super) const DEFERRED_FOR: Duration = Duration::from_millis(4500);

/// A hint lapses this long after its member's last hint or batch. The member's link would close soon after, and its next
/// hint would then be late by a handshake.
const VALID_FOR: Duration = IDLE_TIMEOUT.saturating_sub(Duration::from_secs(1));

#[derive(Debug)]
pub(super) struct Deferral {
    interest: Interest,
    pub(super) valid_until: Time,
    /// The number after the deferred publications, their size, and when they must be sent.
    end: u64,
    size: usize,
    due: Time,
}

impl Deferral {
    pub(super) fn new(now: Time, interest: Interest) -> Self {
        Self { interest, valid_until: now + VALID_FOR, end: 0, size: 0, due: Time::FAR }
    }

    pub(super) fn renew(&mut self, now: Time) {
        self.valid_until = now + VALID_FOR;
    }

    /// Until when the publications from the number `next` on can wait. `None` if a batch must begin now.
    pub(super) fn defer(&mut self, now: Time, log: &Log, next: u64, size_max: usize) -> Option<Time> {
        if self.end <= next {
            (self.end, self.size, self.due) = (next, 0, Time::FAR);
        }
        // Unless this call defers them, the next one begins afresh.
        for entry in log.newest(std::mem::take(&mut self.end)) {
            self.size += entry.records.size();
            self.due = self.due.min(entry.made + DEFERRED_FOR);
            let mut rest = &*entry.records.bytes;
            let mut records = std::iter::from_fn(|| Record::read(&mut rest));
            if self.size > size_max || records.any(|record| self.interest.may_want(record.subject)) {
                return None;
            }
        }
        if self.due <= now {
            return None;
        }
        self.end = log.end;
        Some(self.due.min(self.valid_until))
    }
}
