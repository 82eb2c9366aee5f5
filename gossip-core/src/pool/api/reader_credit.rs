//! Rule 6 of publications: the reader of an event queue earns time with each publication that it takes.
//!
//! The driver counts that, because the machine sees neither which subscriptions share a queue, nor when it is read.

use std::time::Duration;

/// A healthy reader takes as much as a whole log in this time.
pub(crate) const READER_PATIENCE: Duration = Duration::from_secs(1);

/// The clock is read this often for each log that is taken, instead of once for each publication.
const PAYMENTS_PER_LOG: u64 = 256;

/// A publication counts for at most this many subscriptions of a queue. With thousands, their reader could otherwise hold
/// one batch for minutes.
const COPIES_MAX: u64 = 4;

/// Sizes are in bytes, and times in nanoseconds on the driver's scale.
#[derive(Debug, Default)]
pub(crate) struct ReaderCredit {
    /// A healthy reader comes back for more by this time.
    pub(crate) busy_until: u64,
    /// What was taken since the last payment, and in the reader's latest call.
    unpaid: u64,
    in_call: u64,
    /// How far the reader has shortened the queue from its peak, in any number of calls.
    shortened: u64,
    /// The position of the latest publication, and how often it was taken.
    position: u64,
    copies: u64,
}

impl ReaderCredit {
    pub(crate) fn on_queued(&mut self, size: u64, was_empty: bool) {
        self.shortened = if was_empty { 0 } else { self.shortened.saturating_sub(size) };
    }

    #[inline]
    pub(crate) fn begin_call(&mut self) {
        self.in_call = 0;
    }

    #[inline]
    pub(crate) fn on_taken(&mut self, position: u64, size: u64) {
        self.copies = if position == self.position { self.copies + 1 } else { 1 };
        self.position = position;
        if self.copies <= COPIES_MAX {
            self.unpaid += size;
            self.in_call += size;
            self.shortened += size;
        }
    }

    #[inline]
    pub(crate) fn is_payment_due(&self, log_size: usize) -> bool {
        self.unpaid >= log_size as u64 / PAYMENTS_PER_LOG
    }

    pub(crate) fn pay(&mut self, now: u64, log_size: usize) {
        let patience = READER_PATIENCE.as_nanos() as u64;
        // An eighth less than the promised rate is enough, so that a reader with exactly that rate builds up a reserve.
        let time_for = |size: u64| size.saturating_mul(patience) / (log_size - log_size / 8).max(1) as u64;
        let earned = self.busy_until.max(now) + time_for(std::mem::take(&mut self.unpaid));
        // A quick reader may hang later. So it can save more than a second only for what it may still be working on.
        let limit = now + time_for(self.in_call.max(self.shortened)).max(patience);
        self.busy_until = self.busy_until.max(earned.min(limit));
    }
}
