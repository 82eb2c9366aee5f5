//! Notices that a member of a large pool lacks CPU time: rule 26 of `MEMBERSHIP.md`.
//!
//! To a slow node, the members look as if they had failed. The usual response, more pings and new connections, would make
//! all of them slower still, until no attempt ends within its time limit. So such a node tries less, and waits longer.
//! The slower it is, the longer it waits, because a fixed limit would only move the load at which the retries pile up.
//!
//! Only the node's own timers count as evidence. Late responses also follow a network partition.

use std::time::Duration;

use crate::base::time::Time;
use crate::swim::large_pool::Starvation;
use crate::swim::swim::Swim;

/// One or two pauses aren't starvation.
const DELAYS_MIN: u32 = 3;

/// A timer that is overdue by this fraction of `probe_timeout` is *delayed*.
const DELAY_DIVISOR: u32 = 2;

/// A timer that is overdue by this fraction is only *late*. That begins no starvation, but keeps one from ending. A node
/// that tries less also has shorter delays, so their absence doesn't show that the CPU time would suffice again.
const LATE_DIVISOR: u32 = 16;

/// A starvation ends after so many probe intervals without a late timer.
const KEPT_PROBES: u32 = 10;

/// The extra wait is this multiple of the node's own delay. A response is delayed at both ends, and seeds are
/// much busier than other members.
const WAIT_FACTOR: u32 = 8;

/// The longest extra wait, in probe intervals.
const WAIT_PROBES_MAX: u32 = 60;

impl Swim {
    /// Begins an input, and notes by how much the first timer is overdue.
    pub(in crate::swim) fn note_delay(&mut self, now: Time) {
        if !self.is_large_pool() {
            return;
        }
        let Some(due) = self.poll_timeout(false) else { return };
        let delay = now.since(due.max(self.large_pool.starvation.last_delay));
        if delay <= self.tuning.probe_timeout / LATE_DIVISOR {
            return;
        }
        self.large_pool.starvation.last_late = now;
        if delay <= self.tuning.probe_timeout / DELAY_DIVISOR {
            return;
        }
        if due >= self.forgets_delays_at() {
            self.large_pool.starvation = Starvation::default();
        }
        let (longest, second_longest) =
            (self.large_pool.starvation.longest * 3 / 4, self.large_pool.starvation.second_longest * 3 / 4);
        self.large_pool.starvation = Starvation {
            delays: self.large_pool.starvation.delays.saturating_add(1),
            last_delay: now,
            last_late: now,
            longest: longest.max(delay),
            second_longest: second_longest.max(longest.min(delay)),
        };
    }

    pub(crate) fn is_starved(&self, now: Time) -> bool {
        self.is_large_pool() && self.large_pool.starvation.delays >= DELAYS_MIN && now < self.starvation_end()
    }

    /// How much longer than usual this node waits for a response. It is zero unless the node is starved.
    pub(crate) fn extra_wait(&self, now: Time) -> Duration {
        if self.is_starved(now) { self.wait_for_delays() } else { Duration::ZERO }
    }

    /// When the starvation ends, unless a timer is late again. The checks of a failure look again then, so that a node that
    /// has recovered doesn't finish a long wait.
    pub(in crate::swim) fn starvation_end(&self) -> Time {
        let recovered = self.large_pool.starvation.last_late + self.tuning.probe_interval * KEPT_PROBES;
        recovered.min(self.forgets_delays_at())
    }

    /// How long this node waits for the ack of a ping.
    pub(crate) fn ack_timeout(&self, now: Time) -> Duration {
        self.tuning.probe_timeout + self.extra_wait(now)
    }

    /// The extra wait that the recent delays call for.
    fn wait_for_delays(&self) -> Duration {
        if self.large_pool.starvation.delays < DELAYS_MIN {
            return Duration::ZERO;
        }
        // One long pause says nothing about the next response.
        let wait = self.large_pool.starvation.second_longest.saturating_mul(WAIT_FACTOR);
        wait.min(self.tuning.probe_interval * WAIT_PROBES_MAX)
    }

    /// Until this time, a late timer prolongs a starvation, or brings it back. The attempts that the node has put off are
    /// due by then, so a further delay would show whether it still lacks CPU time.
    fn forgets_delays_at(&self) -> Time {
        let kept = self.tuning.probe_interval * KEPT_PROBES + self.wait_for_delays();
        self.large_pool.starvation.last_delay + kept
    }
}
