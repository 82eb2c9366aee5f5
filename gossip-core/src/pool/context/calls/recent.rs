//! The calls of the last minute.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::topics::CallCounts;

/// The minute consists of slots, and the oldest is dropped as a whole.
const SLOTS: usize = 6;
const SLOT: Duration = Duration::from_secs(10);

/// How a call counts in [`CallCounts`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallResult {
    Replied,
    Failed,
    NotTaken,
    Late,
    /// It has failed on purpose.
    Rejected,
    /// Its caller has given up early. At a server, the handler has still replied before the deadline.
    Cancelled,
    /// Its caller has given up early, before a handler began it.
    CancelledInQueue,
}

impl CallResult {
    pub(super) fn count_in(self, counts: &mut CallCounts) {
        *match self {
            Self::Replied => &mut counts.replied,
            Self::Failed | Self::Rejected => &mut counts.failed,
            Self::NotTaken | Self::CancelledInQueue => &mut counts.not_taken,
            Self::Late | Self::Cancelled => &mut counts.late,
        } += 1;
        counts.rejected += u64::from(self == Self::Rejected);
        counts.cancelled += u64::from(matches!(self, Self::Cancelled | Self::CancelledInQueue));
    }

    pub(super) fn was_taken(self) -> bool {
        !matches!(self, Self::NotTaken | Self::CancelledInQueue)
    }
}

#[derive(Debug)]
pub(super) struct Recent {
    /// When slot number 0 began.
    start: Time,
    slots: [Slot; SLOTS],
}

#[derive(Debug, Clone, Copy, Default)]
struct Slot {
    number: u64,
    counts: CallCounts,
    /// The sum and the maximum of the durations.
    took: Duration,
    longest: Duration,
}

impl Recent {
    pub(super) fn new(now: Time) -> Self {
        Self { start: now, slots: Default::default() }
    }

    /// The duration of a call that wasn't taken is ignored, or an overloaded topic would look fast.
    pub(super) fn add(&mut self, now: Time, result: CallResult, took: Duration) {
        let number = self.number_at(now);
        let Some(slot) = self.slots.get_mut(number as usize % SLOTS) else { return };
        if slot.number != number {
            *slot = Slot { number, ..Slot::default() };
        }
        result.count_in(&mut slot.counts);
        if result.was_taken() {
            slot.took = slot.took.saturating_add(took);
            slot.longest = slot.longest.max(took);
        }
    }

    pub(super) fn counts(&self, now: Time) -> CallCounts {
        self.current(now).fold(CallCounts::default(), |sum, Slot { counts, .. }| CallCounts {
            replied: sum.replied + counts.replied,
            failed: sum.failed + counts.failed,
            not_taken: sum.not_taken + counts.not_taken,
            late: sum.late + counts.late,
            rejected: sum.rejected + counts.rejected,
            cancelled: sum.cancelled + counts.cancelled,
        })
    }

    pub(super) fn mean(&self, now: Time) -> Duration {
        let counts = self.counts(now);
        let timed = u32::try_from(counts.total() - counts.not_taken).unwrap_or(u32::MAX);
        let sum = self.current(now).map(|slot| slot.took).fold(Duration::ZERO, Duration::saturating_add);
        sum.checked_div(timed).unwrap_or_default()
    }

    pub(super) fn longest(&self, now: Time) -> Duration {
        self.current(now).map(|slot| slot.longest).max().unwrap_or_default()
    }

    /// The time that the figures cover.
    pub(super) fn period(&self, now: Time) -> Duration {
        now.since(self.start + Duration::from_secs(self.oldest_at(now) * SLOT.as_secs()))
    }

    fn current(&self, now: Time) -> impl Iterator<Item = &Slot> {
        let oldest = self.oldest_at(now);
        self.slots.iter().filter(move |slot| slot.number >= oldest)
    }

    fn number_at(&self, now: Time) -> u64 {
        now.since(self.start).as_secs() / SLOT.as_secs()
    }

    fn oldest_at(&self, now: Time) -> u64 {
        self.number_at(now).saturating_sub(SLOTS as u64 - 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_always_matches_the_period_and_ends_after_a_minute() {
        let second = Duration::from_secs(1);
        let at = |seconds: u32| Time::ZERO + second * (seconds + 7);
        let mut recent = Recent::new(at(0));

        for seconds in 0..200 {
            let period = recent.period(at(seconds)).as_secs();
            assert_eq!(recent.counts(at(seconds)).replied, period);
            assert!((u64::from(seconds).min(50)..60).contains(&period));
            recent.add(at(seconds), CallResult::Replied, second * (1 + seconds % 2 * 2));
            recent.add(at(seconds), CallResult::NotTaken, second * 9);
        }

        assert_eq!((recent.mean(at(200)), recent.longest(at(200))), (second * 2, second * 3));
        assert_eq!((recent.counts(at(259)).total(), recent.mean(at(259))), (0, Duration::ZERO));
    }
}
