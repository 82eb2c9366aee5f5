//! Limits the rate of warnings about topics and members.

use crate::base::limit::{Limiter, Quota};
use crate::base::time::Time;

/// How many warnings about topics, and how many about members, a pool logs in a minute.
const WARNINGS_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct SharedLimit {
    quota: Quota,
    /// The warnings that the quota has held back. The next one that passes counts them as suppressed.
    suppressed: u64,
}

/// Limits the warnings about one topic or member, so that it doesn't hide the others, and those about all of them.
pub(super) struct Warnings<'a> {
    pub(super) own: &'a mut Limiter,
    pub(super) all: &'a mut SharedLimit,
}

impl Warnings<'_> {
    /// As [`Limiter::pass`].
    pub(super) fn pass(&mut self, now: Time, reason: &'static str) -> Option<u64> {
        self.all.suppressed += self.own.pass(now, reason)?;
        if self.all.quota.take(now, WARNINGS_MAX, Limiter::PERIOD) {
            return Some(std::mem::take(&mut self.all.suppressed));
        }
        self.all.suppressed += 1;
        None
    }
}
