//! Decides which requests of a topic can't be answered in time.
//!
//! A topic that gets more requests than it can answer builds up a queue. Without a limit on the time in that queue,
//! every request reaches its handler just before its deadline, and every reply is late. Two rules prevent that:
//!
//! 1. **In the queue.** Each request is reviewed when half of its time has passed. It is withdrawn then if it is much
//!    too far back, and otherwise at the last moment at which it could begin.
//! 2. **At the arrival.** The pace of the latest responses gives the time that a new request would take (Little's law).
//!    While the topic is *shedding*, it refuses those that would need more than about half of their timeout. So a burst
//!    can use its whole timeout, while a lasting queue stays short.
//!
//! The pace shows a topic's capacity only if its requests wait for each other. Handlers that are merely slow, and run
//! in parallel, can take any burst. So shedding begins only with evidence: a request was withdrawn, several replies
//! were late, or response times have [grown](Growth) with the queue until the next would be late. The last two also
//! find a queue that the library can't see, such as coroutines that wait for a lock.
//!
//! For example, a handler takes 100 ms, and 14 requests arrive each second with a timeout of 1 s. After two seconds, a
//! request finds ten others ahead and is refused. From then on, the queue has about five requests. The handler never
//! rests, replies take half a second, and four callers a second learn at once that they should try another member.

use std::time::Duration;

use crate::base::time::Time;

/// So many responses must agree. A single slow one proves nothing.
const SAMPLES: usize = 3;

/// Fewer requests than this say little, because the times of handlers vary.
const MANY: u32 = 8;

/// Earlier growth stops counting once the queue has turned over about this many times without growing. Parallel handlers
/// that slow down look like a growing queue too, but their times level off.
const STEADY_TURNS: usize = 4;

/// A result gets a twentieth of the timeout for its way to the caller, up to this long.
const RETURN_MAX: Duration = Duration::from_millis(250);

/// The unfinished requests of a topic, and how quickly its handlers respond.
#[derive(Debug, Default)]
pub(super) struct Load {
    unfinished: usize,
    /// How many requests the handlers have answered, and how many have ended in any way.
    answered: u64,
    ended: u64,
    /// The response time of a request that doesn't wait: the shortest since one arrived alone.
    handling: Option<Duration>,
    /// When the latest request ended.
    last_end: Time,
    recent: Recent,
}

/// What a topic has learnt since its last rest.
#[derive(Debug, Default)]
struct Recent {
    /// The latest responses, the newest first.
    samples: [Sample; SAMPLES],
    /// The moving average of their paces.
    pace: Option<Duration>,
    growth: Growth,
    /// Since when the handlers have owed a response without giving one.
    waiting_since: Option<Time>,
    shedding: Option<Shedding>,
    /// When a request was last withdrawn because it couldn't begin in time.
    overflowed: Option<Time>,
}

#[derive(Debug, Clone, Copy)]
struct Shedding {
    /// It applies to requests with up to this timeout.
    timeout: Duration,
    until: Time,
}

/// Whether response times rise and fall with the number of requests ahead.
#[derive(Debug, Default)]
struct Growth {
    /// The response with which later ones are compared.
    anchor: Sample,
    /// How often in a row both have risen.
    steps: usize,
    /// The responses since the anchor.
    steady: usize,
}

impl Growth {
    /// Returns false if the response time has stayed the same although a large number has doubled or halved.
    fn compare(&mut self, sample: Sample, is_in_order: bool) -> bool {
        let Sample { took, ahead, .. } = self.anchor;
        let (is_slower, is_faster) = (sample.took > took + took / 5, sample.took < took - took / 4);
        let (fewer, more) = (sample.ahead.min(ahead), sample.ahead.max(ahead));
        let is_flat = !is_slower && !is_faster && more > 2 * fewer && more >= 2 * MANY as usize;
        if is_slower || is_faster || is_flat || !is_in_order {
            // Equal numbers say nothing, because the first request ahead may have just begun or be almost done.
            let fits_queue = is_slower && sample.ahead >= ahead && is_in_order;
            let steps = if fits_queue { self.steps + usize::from(sample.ahead > ahead) } else { 0 };
            *self = Self { anchor: sample, steps, steady: 0 };
        } else if self.steady < STEADY_TURNS * (ahead + 2) {
            self.steady += 1;
        } else {
            self.steps = 0;
        }
        !is_flat
    }
}

/// The state of a topic when a request arrived.
#[derive(Debug, Clone, Copy)]
pub(super) struct Place {
    pub(super) arrived: Time,
    timeout: Duration,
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
    is_late: bool,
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
        if self.unfinished == 0 && now.since(self.last_end) > timeout / 4 {
            self.recent = Recent::default();
        }
        if self.would_be_late(now, timeout) {
            self.shed(now, timeout);
            return None;
        }
        let place = Place {
            arrived: now,
            timeout,
            ahead: self.unfinished,
            answered: self.answered,
            ended: self.ended,
        };
        self.unfinished += 1;
        self.recent.waiting_since.get_or_insert(now);
        Some(place)
    }

    fn would_be_late(&self, now: Time, timeout: Duration) -> bool {
        let Recent { samples, pace, growth, shedding, .. } = &self.recent;
        let is_shedding =
            shedding.is_some_and(|shedding| now < shedding.until && timeout <= shedding.timeout);
        // Only new responses can correct the samples, so old ones must not keep refusing requests.
        if (!is_shedding && growth.steps < SAMPLES) || self.unfinished == 0 || self.stall(now) > timeout {
            return false;
        }
        let handling = self.handling.unwrap_or_default();
        let longest = timeout - time_to_return(timeout);
        let mut predictions = samples.iter().map(|sample| sample.predict(self.unfinished));
        if !is_shedding {
            return predictions.all(|time| time > longest);
        }
        // The next request must be queued before a handler becomes free.
        let limit = (handling / 2 + timeout / 2).max(handling * 2).min(longest);
        // The average is more exact, but the latest responses show sooner that the trouble is over.
        times(pace.unwrap_or_default(), self.unfinished + 1) > limit
            && predictions.any(|time| time > limit / 2)
    }

    /// Begins or prolongs the shedding.
    fn shed(&mut self, now: Time, timeout: Duration) {
        // The times that are left of equal timeouts differ a little.
        let new = Shedding { timeout: timeout + timeout / 4, until: now + timeout * 4 };
        if self.recent.shedding.is_none_or(|shedding| shedding.until <= new.until) {
            self.recent.shedding = Some(new);
        }
    }

    /// When a request must be withdrawn if no handler has begun it. Half of its time has passed.
    pub(super) fn latest_start(&self, now: Time, place: Place) -> Time {
        let answered = self.answered - place.answered;
        let ahead = (place.ahead as u64).saturating_sub(self.ended - place.ended);
        // One slow request says nothing about those behind it.
        let has_pace = answered >= SAMPLES as u64 && self.stall(now) < place.timeout / 6;
        let is_hopeless = self.stall(now) > place.timeout || (has_pace && ahead >= 2 * answered);
        if is_hopeless {
            return now;
        }
        place.arrived + place.timeout - time_to_return(place.timeout) - self.handling.unwrap_or_default()
    }

    /// A handler has replied or failed. [`on_end`](Self::on_end) follows, as it does for the next two.
    pub(super) fn on_answer(&mut self, now: Time, place: Place) {
        self.answered += 1;
        let took = now.since(place.arrived);
        self.handling = Some(match self.handling {
            // It rises slowly, because a single response may have met a pause.
            Some(earlier) if place.ahead == 0 => took.min((earlier * 3 + took) / 4),
            earlier => earlier.unwrap_or(took).min(took),
        });
        let pace = divided(took, self.answered - place.answered);
        let is_late = took > place.timeout - time_to_return(place.timeout);
        // Requests that were withdrawn or declined haven't delayed this one.
        let unanswered = (self.ended - place.ended + 1).saturating_sub(self.answered - place.answered);
        let ahead = place.ahead.saturating_sub(usize::try_from(unanswered).unwrap_or(usize::MAX));
        self.recent.pace = Some(self.recent.pace.map_or(pace, |mean| (mean * (MANY - 1) + pace) / MANY));
        let sample = Sample { took, ahead, pace, is_late };
        let [newest, older, _] = self.recent.samples;
        self.recent.samples = [sample, newest, older];
        let is_in_order = 2 * (self.ended - place.ended) >= place.ahead as u64;
        if self.recent.overflowed >= Some(place.arrived) {
            // Withdrawals cut the response times off, which would look as if the queue didn't matter.
            self.recent.growth = Growth::default();
        } else if !self.recent.growth.compare(sample, is_in_order) && !is_late {
            self.recent.shedding = None;
        }
        if self.recent.samples.iter().all(|sample| sample.is_late) {
            self.shed(now, place.timeout);
        }
        self.on_decline(now);
    }

    /// A handler has declined a request. That says nothing about the time that its work takes.
    pub(super) fn on_decline(&mut self, now: Time) {
        self.recent.waiting_since = (self.unfinished > 1).then_some(now);
    }

    /// A request was withdrawn because it couldn't begin in time.
    pub(super) fn on_overflow(&mut self, now: Time, place: Place) {
        self.recent.overflowed = Some(now);
        self.shed(now, place.timeout);
    }

    pub(super) fn on_end(&mut self, now: Time) {
        self.unfinished -= 1;
        self.ended += 1;
        self.last_end = now;
    }

    fn stall(&self, now: Time) -> Duration {
        self.recent.waiting_since.map_or(Duration::ZERO, |since| now.since(since))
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether responses show a growing queue. Each has its milliseconds, and the number of requests ahead.
    fn has_grown(responses: &[(u64, usize)]) -> bool {
        let mut growth = Growth::default();
        for &(took, ahead) in responses {
            growth.compare(Sample { took: Duration::from_millis(took), ahead, ..Sample::default() }, true);
        }
        growth.steps >= SAMPLES
    }

    #[test]
    fn a_slower_response_from_the_same_place_counts_neither_way() {
        assert!(has_grown(&[(110, 0), (160, 1), (240, 2), (320, 2), (430, 3)]));
        assert!(!has_grown(&[(110, 0), (160, 1), (240, 1), (320, 1), (430, 1)]));
    }

    #[test]
    fn growth_that_has_levelled_off_is_forgotten() {
        let rise = [(100, 0), (200, 1), (300, 2), (400, 3)];

        assert!(has_grown(&[&rise[..], &[(400, 3); 5]].concat()));
        assert!(!has_grown(&[&rise[..], &[(400, 3); 50]].concat()));
    }
}
