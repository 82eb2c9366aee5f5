//! Notices that a large pool lacks CPU time: rule 26 of `MEMBERSHIP.md`.
//!
//! Slow members look like failed ones. The usual response, more pings and new connections, would make them slower still,
//! until no attempt ends within its time limit. So a node that sees signs of overload tries less, and waits longer.

use crate::base::time::Time;
use crate::swim::swim::Swim;

/// One pause, or one member that returns, isn't overload.
const SIGNS_MIN: u32 = 3;

/// The signs are forgotten after so many probe intervals without another.
const KEPT_PROBES: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct Overload {
    signs: u32,
    until: Time,
}

impl Swim {
    /// This node has been paused since `since`, or a member that it had given up on has responded after all.
    pub(super) fn note_slowness(&mut self, now: Time, since: Time) {
        let earlier = if since < self.overload.until { self.overload.signs } else { 0 };
        let until = now + self.tuning.probe_interval * KEPT_PROBES;
        self.overload = Overload { signs: earlier.saturating_add(1), until };
    }

    pub(crate) fn is_overloaded(&self, now: Time) -> bool {
        self.is_large_pool() && self.overload.signs >= SIGNS_MIN && now < self.overload.until
    }
}
