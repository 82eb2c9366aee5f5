//! Notices that a rotation may have locked this worker out: it is alone, and its keys don't match those of a peer.
//!
//! The driver then reads the key file, which the other workers of this host have updated. A worker that has members never
//! does, because a restored file would split the pool.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::exchange::ExchangeError;
use crate::pool::machine::Machine;
use crate::wire::error::Refused;

/// A mismatch counts for this long. It usually comes first, because the worker needs time to declare its members dead.
const MISMATCH_KEPT: Duration = Duration::from_secs(60);

/// Anybody can cause a mismatch, so the file is read at most this often.
const READ_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Lockout {
    mismatch: Option<Time>,
    next_read: Time,
}

impl Lockout {
    pub(super) fn on_refused(&mut self, now: Time, why: Refused) {
        if why == Refused::NoKey {
            self.mismatch = Some(now);
        }
    }

    /// A worker that has missed only the later steps of a rotation can still read the peer's refusal.
    pub(super) fn on_stream_failed(&mut self, now: Time, error: &ExchangeError) {
        match error {
            ExchangeError::Refused(why) => self.on_refused(now, *why),
            ExchangeError::RemoteError(text)
                if Refused::NoKey.reply().is_some_and(|it| text.contains(&it)) =>
            {
                self.mismatch = Some(now);
            }
            _ => {}
        }
    }
}

impl Machine {
    /// Whether the driver is to read the key file now.
    pub(super) fn poll_lockout(&mut self, now: Time) -> bool {
        let Some(mismatch) = self.lockout.mismatch else { return false };
        if now < self.lockout.next_read || !self.is_lone_worker() {
            return false;
        }
        self.lockout = Lockout { mismatch: None, next_read: now + READ_PAUSE };
        now.since(mismatch) < MISMATCH_KEPT
    }

    pub(crate) fn is_lone_worker(&self) -> bool {
        self.context.is_worker() && !self.context.swim.has_peers() && !self.has_left()
    }

    /// The worker has the keys of its file now, so it tries its members and seeds at once.
    pub(crate) fn end_lockout(&mut self, now: Time) {
        self.at(now);
        self.rejoin.on_contact(&mut self.context);
    }
}
