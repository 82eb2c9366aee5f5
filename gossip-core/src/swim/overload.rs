//! Notices that a member of a large pool lacks CPU time: rule 26 of `MEMBERSHIP.md`.
//!
//! To a slow node, the members look as if they had failed. The usual response, more pings and new connections, would make
//! all of them slower still, until no attempt ends within its time limit. So such a node tries less, and waits longer.
//!
//! Only the node's own timers count as evidence. Late responses also follow a network partition.

use crate::base::time::Time;
use crate::swim::swim::Swim;

/// One or two pauses aren't overload.
const DELAYS_MIN: u32 = 3;

/// The delays are forgotten after so many probe intervals without another.
const KEPT_PROBES: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct Overload {
    delays: u32,
    last_delay: Time,
}

impl Swim {
    /// Begins an input, and counts a delay if a timer is overdue by half of `probe_timeout`.
    pub(super) fn note_delay(&mut self, now: Time) {
        if self.is_large_pool()
            && let Some(due) = self.poll_timeout(false)
            && now.since(due.max(self.overload.last_delay)) > self.tuning.probe_timeout / 2
        {
            let earlier = if self.remembers_delays(due) { self.overload.delays } else { 0 };
            self.overload = Overload { delays: earlier.saturating_add(1), last_delay: now };
        }
    }

    pub(crate) fn is_overloaded(&self, now: Time) -> bool {
        self.is_large_pool() && self.overload.delays >= DELAYS_MIN && self.remembers_delays(now)
    }

    fn remembers_delays(&self, time: Time) -> bool {
        time < self.overload.last_delay + self.tuning.probe_interval * KEPT_PROBES
    }
}
