//! Bursts of writes, which travel in batches.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::context::{Context, Pace};

/// So many writes go at once, by datagram. For fewer, it isn't worth opening a connection to each member.
const ALLOWANCE: u32 = 32;

/// The allowance grows by one write in this time. A faster writer has ten or more entries for each batch.
const REFILL: Duration = Duration::from_millis(4);

/// The pause between two batches grows with the age of the burst, so a short burst arrives soon and a long one is cheap.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(40);

/// A writer on a busy host is often interrupted, so a burst outlasts its writes by this time.
const BURST_LASTS: Duration = Duration::from_millis(100);

/// Notices when this node writes too fast for datagrams.
#[derive(Debug)]
pub(super) struct WriteBurst {
    pub(super) pace: Pace,
    /// When the allowance is full again.
    refilled: Time,
    /// The beginning and the end of the latest burst.
    begun: Time,
    until: Time,
}

impl WriteBurst {
    pub(super) fn new(context: &Context) -> Self {
        let pace = Pace::new(&context.config, context.now());
        Self { pace, refilled: Time::ZERO, begun: Time::ZERO, until: Time::ZERO }
    }

    /// Counts a write that would put `bytes` into datagrams, and returns whether a burst is running. `reaches_all`:
    /// batches reach every member, so datagrams have no advantage.
    pub(super) fn includes(&mut self, now: Time, bytes: usize, reaches_all: bool) -> bool {
        let refilled = self.refilled.max(now) + REFILL;
        let is_too_fast = refilled.since(now) > REFILL * ALLOWANCE;
        if !is_too_fast {
            self.refilled = refilled;
        }
        let was_running = now < self.until;
        if !was_running {
            self.begun = now;
        }
        if reaches_all && is_too_fast || !was_running && !self.pace.spend(now, bytes) {
            self.until = now + BURST_LASTS;
        }
        now < self.until
    }

    /// For how long entries are gathered into a batch.
    pub(super) fn pause(&self, now: Time) -> Duration {
        if now < self.until {
            (now.since(self.begun) / 4).clamp(PAUSE_MIN, PAUSE_MAX)
        } else {
            Duration::ZERO
        }
    }
}
