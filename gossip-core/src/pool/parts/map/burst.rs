//! Bursts of writes, which travel in batches.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::context::{Context, Pace};

/// More writes than this within the pause between two batches cost less in batches than in datagrams.
const BURST: usize = 32;
const BURST_PAUSE: Duration = Duration::from_millis(10);

/// A writer on a busy host is often interrupted, so a burst outlasts its writes by this time.
const BURST_LASTS: Duration = Duration::from_millis(100);

/// Notices when this node writes too fast for datagrams.
#[derive(Debug)]
pub(super) struct WriteBurst {
    pub(super) pace: Pace,
    recent_writes: usize,
    counted_until: Time,
    until: Time,
}

impl WriteBurst {
    pub(super) fn new(context: &Context) -> Self {
        let pace = Pace::new(&context.config, context.now());
        Self { pace, recent_writes: 0, counted_until: Time::ZERO, until: Time::ZERO }
    }

    /// Counts a write that would put `bytes` into datagrams, and returns whether a burst is running. `reaches_all`:
    /// batches reach every member, so datagrams have no advantage.
    pub(super) fn includes(&mut self, now: Time, bytes: usize, reaches_all: bool) -> bool {
        if now >= self.counted_until {
            (self.counted_until, self.recent_writes) = (now + BURST_PAUSE, 0);
        }
        self.recent_writes += 1;
        if reaches_all && self.recent_writes > BURST || now >= self.until && !self.pace.spend(now, bytes) {
            self.until = now + BURST_LASTS;
        }
        now < self.until
    }

    /// For how long entries are gathered into a batch.
    pub(super) fn pause(&self, now: Time) -> Duration {
        if now < self.until { BURST_PAUSE } else { Duration::ZERO }
    }
}
