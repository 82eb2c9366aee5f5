//! Rules 3 and 5 for a distant member: it gets longer batches, and its round trips don't count towards its 2 s. So only
//! its bandwidth decides whether it keeps up, as on a LAN.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::publication::PublicationLimits;

/// A member whose acknowledgement takes this long, without waiting for a reader, gets longer batches.
const DISTANT: Duration = Duration::from_millis(25);

/// About the longest round trip between continents. A longer one counts as a fault.
const FARTHEST: Duration = Duration::from_millis(400);

/// TCP starts with ten segments (RFC 6928), so the first log of a burst takes this many round trips.
const SLOW_START: u32 = 14;

/// A batch grows by at most this factor, and only as far as its member is likely to take it within this time.
const GROWTH: u32 = 4;
const TAKEN_WITHIN: Duration = Duration::from_secs(1);

/// Long batches have between an eighth and a quarter of the log.
const BATCHES_PER_LOG: [usize; 2] = [4, 8];

#[derive(Debug, Default)]
pub(super) struct Distance {
    round_trip: Duration,
    /// When the link last had a response, which may concern only a part of a batch.
    heard: Time,
    /// The first batch since the member was last sent the whole log.
    behind_since: Option<Time>,
    /// The size of the latest batch, and the one that the next may have.
    size: usize,
    grown: usize,
}

impl Distance {
    pub(super) fn on_link(&mut self, round_trip: Duration, heard: Time) {
        self.round_trip = if round_trip <= FARTHEST { round_trip } else { Duration::ZERO };
        self.heard = heard;
    }

    pub(super) fn batch_size(&self, limits: PublicationLimits) -> usize {
        self.grown.min(limits.log / BATCHES_PER_LOG[0]).max(limits.batch)
    }

    /// `leaves_rest`: the log has more than this batch.
    pub(super) fn on_batch(&mut self, now: Time, size: usize, leaves_rest: bool) {
        self.behind_since = leaves_rest.then(|| self.behind_since.unwrap_or(now));
        (self.size, self.grown) = (size, 0);
    }

    /// The batch was acknowledged, and has not waited for a reader.
    pub(super) fn on_acknowledged(&mut self, took: Duration) {
        if took >= DISTANT {
            let factor = (TAKEN_WITHIN + self.round_trip * GROWTH).div_duration_f64(took);
            self.grown = (self.size as f64 * factor.min(GROWTH.into())) as usize;
        }
    }

    /// When the 2 s begin for an entry that has been due `since` that time. A silent member gets no allowance.
    pub(super) fn allow(&self, since: Time, limits: PublicationLimits) -> Time {
        let batches = limits.log.div_ceil(self.size.max(1)).min(BATCHES_PER_LOG[1]);
        let warmed_up = self.behind_since.unwrap_or(since).min(since) + self.round_trip * SLOW_START;
        self.heard.clamp(since, warmed_up.max(since + self.round_trip * batches as u32))
    }
}
