//! Decides which requests of a topic can't be answered in time.
//!
//! A topic that gets more requests than it can answer builds up a queue. Without a limit on the time in that queue,
//! every request reaches its handler just before its deadline, and every reply is late. Two rules prevent that:
//!
//! 1. **At the arrival.** If the latest requests have all had to wait, their pace gives the time that a new one would
//!    take (Little's law). The topic refuses a request that would be late. From then on it accepts only half of that
//!    wait, until the queue is gone. So a burst can use its whole timeout, while a lasting queue stays short. This
//!    rule needs only response times, so it also works if the handlers begin at once and then wait for a lock.
//! 2. **In the queue.** A burst arrives before there is a pace. So each request is reviewed when half of its time has
//!    passed. It is withdrawn then if it is much too far back, and otherwise at the last moment at which it could begin.
//!
//! For example, a handler takes 100 ms, and 14 requests arrive each second with a timeout of 1 s. After two seconds, a
//! request finds ten others ahead and is refused. From then on, the queue has about five requests. The handler never
//! rests, replies take half a second, and four callers a second learn at once that they should try another member.

use std::time::Duration;

use crate::base::time::Time;

/// So many responses in a row must have been delayed before a request is refused. A single slow one proves nothing.
const SAMPLES: usize = 3;

/// A result gets a twentieth of the timeout for its way to the caller, up to this long.
const RETURN_MAX: Duration = Duration::from_millis(250);

/// The unfinished requests of a topic, and how quickly its handlers respond.
#[derive(Debug, Default)]
pub(super) struct Load {
    unfinished: usize,
    /// How many requests the handlers have answered, and how many have ended in any way.
    answered: u64,
    ended: u64,
    /// The usual response time of a request that arrives alone.
    handling: Option<Duration>,
    /// The latest responses since the topic was last idle, the newest first.
    samples: [Sample; SAMPLES],
    /// Since when the handlers have owed a response without giving one.
    waiting_since: Option<Time>,
    /// The longest timeout for which the current queue has been too long.
    overflowed: Duration,
}

/// The state of a topic when a request arrived.
#[derive(Debug, Clone, Copy)]
pub(super) struct Place {
    pub(super) arrived: Time,
    ahead: usize,
    answered: u64,
    ended: u64,
}

#[derive(Debug, Default, Clone, Copy)]
struct Sample {
    took: Duration,
    ahead: usize,
    /// The mean time between two responses while the request was unfinished.
    pace: Duration,
}

impl Sample {
    /// The response time of a request with so many others `ahead`.
    fn predict(&self, ahead: usize) -> Duration {
        let by_pace = times(self.pace, ahead + 1);
        // Handlers that never return count as ahead, but delay no other request. They cancel out here.
        let by_difference =
            self.took.saturating_add(times(self.pace, ahead)).saturating_sub(times(self.pace, self.ahead));
        by_pace.min(by_difference)
    }
}

impl Load {
    pub(super) fn unfinished(&self) -> usize {
        self.unfinished
    }

    /// Counts a new request, unless it would be late.
    pub(super) fn admit(&mut self, now: Time, deadline: Time) -> Option<Place> {
        let timeout = deadline.since(now);
        if self.would_be_late(now, timeout) {
            self.overflowed = self.overflowed.max(timeout);
            return None;
        }
        let place =
            Place { arrived: now, ahead: self.unfinished, answered: self.answered, ended: self.ended };
        self.unfinished += 1;
        self.waiting_since.get_or_insert(now);
        Some(place)
    }

    fn would_be_late(&self, now: Time, timeout: Duration) -> bool {
        let handling = self.handling.unwrap_or_default();
        let delayed = handling + (handling / 2).max(timeout / 16);
        // Only new responses can correct the samples, so old ones must not keep refusing requests.
        if self.stall(now) > timeout || self.samples.iter().any(|sample| sample.took <= delayed) {
            return false;
        }
        // The times that are left of equal timeouts differ a little.
        let has_overflowed = timeout <= self.overflowed.saturating_add(self.overflowed / 4);
        // The next request must be queued before a handler becomes free.
        let shortened = (handling / 2 + timeout / 2).max(handling * 2);
        let longest = timeout - time_to_return(timeout);
        let limit = if has_overflowed { shortened.min(longest) } else { longest };
        self.samples.iter().all(|sample| sample.predict(self.unfinished) > limit)
    }

    /// When a request must be withdrawn if no handler has begun it. Half of its time has passed.
    pub(super) fn latest_start(&self, now: Time, place: Place, deadline: Time) -> Time {
        let timeout = deadline.since(place.arrived);
        let answered = self.answered - place.answered;
        let ahead = (place.ahead as u64).saturating_sub(self.ended - place.ended);
        let is_hopeless = if answered == 0 { self.stall(now) > timeout } else { ahead >= 2 * answered };
        if is_hopeless {
            return now;
        }
        let pace = divided(now.since(place.arrived), answered);
        deadline - time_to_return(timeout) - self.handling.unwrap_or_default().min(pace)
    }

    /// A handler has replied or failed. [`on_end`](Self::on_end) follows.
    pub(super) fn on_answer(&mut self, now: Time, place: Place) {
        self.answered += 1;
        let took = now.since(place.arrived);
        self.handling = match self.handling {
            Some(usual) if place.ahead == 0 => Some((usual * 3 + took) / 4),
            usual => usual.or(Some(took)),
        };
        let sample = Sample { took, ahead: place.ahead, pace: divided(took, self.answered - place.answered) };
        let [newest, older, _] = self.samples;
        self.samples = [sample, newest, older];
        self.waiting_since = (self.unfinished > 1).then_some(now);
        if self.samples.iter().all(|sample| sample.took < self.overflowed / 16) {
            self.overflowed = Duration::ZERO;
        }
    }

    pub(super) fn on_end(&mut self) {
        self.unfinished -= 1;
        self.ended += 1;
        if self.unfinished == 0 {
            self.samples = Default::default();
            self.overflowed = Duration::ZERO;
        }
    }

    /// A handler has declined a request. That says nothing about the time that its work takes.
    pub(super) fn on_decline(&mut self, now: Time) {
        self.waiting_since = (self.unfinished > 1).then_some(now);
    }

    fn stall(&self, now: Time) -> Duration {
        self.waiting_since.map_or(Duration::ZERO, |since| now.since(since))
    }
}

/// How long before its deadline a call must be refused, so that its caller isn't left in doubt.
pub(crate) fn time_to_return(timeout: Duration) -> Duration {
    (timeout / 20).min(RETURN_MAX)
}

fn times(time: Duration, count: usize) -> Duration {
    time.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
}

fn divided(time: Duration, count: u64) -> Duration {
    time / u32::try_from(count.max(1)).unwrap_or(u32::MAX)
}
