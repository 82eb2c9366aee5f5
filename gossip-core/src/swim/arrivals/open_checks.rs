//! The checks that a join waits for: rule 6 of `MEMBERSHIP.md`.

use crate::base::time::Time;
use crate::swim::arrivals::address_check::CLAIM_PINGS;
use crate::swim::swim::Swim;

/// The checks that were open at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OpenChecks {
    /// The number of the last pending member.
    reported: u64,
    /// By then, the members that have moved or restarted have had the time to respond.
    until: Time,
}

impl Swim {
    pub(crate) fn open_checks(&self, now: Time) -> OpenChecks {
        // After a move, the old address gets all its pings, and the new one responds to the first.
        let pings = if self.checks_move() { CLAIM_PINGS + 1 } else { u32::from(self.awaits_successor()) };
        OpenChecks { reported: self.pending_reported(), until: now + self.tuning.probe_timeout * pings }
    }

    /// Whether each of their nodes has responded, or has missed its first chance.
    pub(crate) fn are_over(&self, now: Time, checks: OpenChecks) -> bool {
        self.arrivals.pending.fresh.keys().next().is_none_or(|&number| number > checks.reported)
            && (now >= checks.until || !self.checks_move() && !self.awaits_successor())
    }
}
