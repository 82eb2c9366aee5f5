//! Counts the free slots of the broadcast queue for the program's threads.

use crate::sync::atomic::AtomicU64;
use crate::sync::atomic::Ordering::{AcqRel, Acquire};

/// Lets a thread reserve room for a broadcast without waiting for the driver. It never accepts more than the machine's
/// queue holds.
#[derive(Debug, Default)]
pub(crate) struct BroadcastPermits {
    /// High half: broadcasts on their way to the driver. Low half: those that it holds. One word, so that both are read
    /// together.
    counts: AtomicU64,
    /// Leaves on their way to the driver. A broadcast after one would be lost.
    leaves: AtomicU64,
}

const UNDER_WAY: u64 = 1 << 32;

impl BroadcastPermits {
    /// Reserves room for one broadcast, unless `limit` is reached.
    pub(crate) fn reserve(&self, limit: usize) -> bool {
        let more = |counts| {
            let has_room = counts / UNDER_WAY + counts % UNDER_WAY < limit as u64;
            has_room.then_some(counts + UNDER_WAY)
        };
        self.leaves.load(Acquire) == 0 && self.counts.try_update(AcqRel, Acquire, more).is_ok()
    }

    /// Refuses all reservations until the driver has seen this leave.
    pub(crate) fn leave_sent(&self) {
        self.leaves.fetch_add(1, AcqRel);
    }

    /// The driver has handled a leave, and has [noted](Self::note) the room that is left.
    pub(crate) fn leave_seen(&self) {
        self.leaves.fetch_sub(1, AcqRel);
    }

    /// A reserved broadcast has reached the driver. Call [`note`](Self::note) first, so that it is always counted.
    pub(crate) fn arrived(&self) {
        self.counts.fetch_sub(UNDER_WAY, AcqRel);
    }

    /// Sets the number of broadcasts that the driver holds.
    pub(crate) fn note(&self, queued: usize) {
        let queued = u64::try_from(queued).unwrap_or(u64::MAX).min(UNDER_WAY - 1);
        // An error means that the number is unchanged.
        let _ = self.counts.try_update(AcqRel, Acquire, |counts| {
            let noted = counts - counts % UNDER_WAY + queued;
            (noted != counts).then_some(noted)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_and_queued_broadcasts_share_the_room() {
        let permits = BroadcastPermits::default();

        assert!(permits.reserve(2) && permits.reserve(2));
        assert!(!permits.reserve(2), "both are reserved");
        permits.note(1);
        permits.arrived();
        assert!(!permits.reserve(2), "one is reserved, one is queued");
        permits.note(0);
        assert!(permits.reserve(2) && !permits.reserve(2));
    }

    #[test]
    fn nothing_is_accepted_after_a_leave_that_the_driver_has_not_seen() {
        let permits = BroadcastPermits::default();

        permits.leave_sent();
        permits.leave_sent();
        permits.leave_seen();
        assert!(!permits.reserve(2));
        permits.leave_seen();
        assert!(permits.reserve(2));
    }

    #[test]
    fn a_limit_of_zero_refuses_all_reservations() {
        assert!(!BroadcastPermits::default().reserve(0));
    }
}
