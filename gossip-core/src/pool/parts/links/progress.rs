//! Decides how long a leaving node goes on serving the queue of a topic.
//!
//! A queued request is refused in two cases:
//!
//! 1. A handler that began it now might not finish in time, judging by the topic's latest responses. It would then fail
//!    the leave, or its caller would have no time to try another member.
//! 2. No handler works for a caller that still waits. Only the driver knows that. So when a topic has been silent for
//!    [`STALL`], the machine withdraws its oldest request. If that was still queued, the others are refused too.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::request::RequestId;

/// A program that reads a topic takes the next request within this time.
const STALL: Duration = Duration::from_secs(1);

/// How often a leaving node applies these rules.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// What the responses of a topic show about its handlers.
#[derive(Debug, Default)]
pub(super) struct Progress {
    responded: Time,
    /// The longest recent wait for a response. With one thread, that is the time of a handler.
    longest_gap: Duration,
    /// The shortest time from an arrival to its response since the topic was idle. Unlike the gaps, it doesn't shrink
    /// with the number of threads.
    quickest: Option<Duration>,
    reader: Reader,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum Reader {
    #[default]
    Unknown,
    /// This request was withdrawn to find out.
    Testing(RequestId),
    Absent,
}

impl Progress {
    pub(super) fn on_arrival(&mut self, is_idle: bool) {
        self.reader = Reader::Unknown;
        if is_idle {
            (self.longest_gap, self.quickest) = (Duration::ZERO, None);
        }
    }

    pub(super) fn on_response(&mut self, now: Time, arrived: Time) {
        let took = now.since(arrived);
        self.longest_gap = self.silence(now, arrived).max(self.longest_gap - self.longest_gap / 16);
        self.quickest = Some(self.quickest.map_or(took, |quickest| quickest.min(took)));
        (self.responded, self.reader) = (now, Reader::Unknown);
    }

    /// The request was still queued.
    pub(super) fn on_withdrawn(&mut self, id: RequestId) {
        if self.reader == Reader::Testing(id) {
            self.reader = Reader::Absent;
        }
    }

    /// Whether to withdraw the `oldest` request that a caller awaits, to find out whether a handler has it.
    pub(super) fn tests_reader(&mut self, now: Time, oldest: RequestId, arrived: Time) -> bool {
        let is_stalled = self.reader != Reader::Absent && self.silence(now, arrived) >= STALL;
        if is_stalled {
            self.reader = Reader::Testing(oldest);
        }
        is_stalled
    }

    /// When a handler would finish a request that it begins before the next check. The oldest one has `arrived` then.
    pub(super) fn next_finish(&self, now: Time, arrived: Time) -> Time {
        if self.reader == Reader::Absent {
            return Time::FAR;
        }
        let handling =
            self.silence(now, arrived).max(self.longest_gap).max(self.quickest.unwrap_or_default());
        now + CHECK_INTERVAL + handling
    }

    /// How long a request has waited since the topic's latest response.
    fn silence(&self, now: Time, arrived: Time) -> Duration {
        now.since(self.responded.max(arrived))
    }
}
