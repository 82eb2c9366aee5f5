//! The one schedule of seeds, lost members and lookups.

use std::time::Duration;

use crate::base::time::Time;

/// The shortest wait between two attempts.
pub(super) const FIRST_WAIT: Duration = Duration::from_millis(250);

/// The longest wait of a node that has no member, or isn't ready.
pub(super) const EAGER_WAIT: Duration = Duration::from_secs(1);

/// Each wait is as long as the attempts have lasted so far: 0.25, 0.25, 0.5, 1, 2 s and so on. The longest wait is an
/// argument, so that it also applies to a wait that has already begun.
#[derive(Debug, Clone, Copy)]
pub(super) struct Backoff {
    pub(super) since: Time,
    last: Option<Time>,
}

impl Backoff {
    pub(super) const fn at_once(now: Time) -> Self {
        Self { since: now, last: None }
    }

    pub(super) const fn soon(now: Time) -> Self {
        Self { since: now, last: Some(now) }
    }

    pub(super) fn on_attempt(&mut self, now: Time) {
        self.last = Some(now);
    }

    /// The time of the next attempt. If `longest` is zero, nothing is repeated.
    pub(super) fn due(&self, longest: Duration) -> Time {
        self.last.map_or(self.since, |last| self.after(last, longest))
    }

    /// The time of the attempt that follows one at `time`.
    pub(super) fn after(&self, time: Time, longest: Duration) -> Time {
        if longest.is_zero() { Time::FAR } else { time + time.since(self.since).max(FIRST_WAIT).min(longest) }
    }

    /// The time of the next attempt, if all waits are equal.
    pub(super) fn every(&self, wait: Duration) -> Time {
        if wait.is_zero() { Time::FAR } else { self.last.unwrap_or(self.since) + wait }
    }
}
