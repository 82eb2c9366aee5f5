//! The limit on the open requests of a topic that has missed a request's time.
//!
//! The window finds its size in *rounds*. Once it is full, a round takes the next requests as samples, and waits for
//! their ends. The next round is smaller if they have waited too long in a queue, and larger otherwise.
//!
//! Slow responses alone don't show a queue, because long polls are slow too. A round has found one if a request was
//! withdrawn, or if the response time has followed the number of requests ahead. Only such a round prolongs the window,
//! and only if the topic would still miss without it. So a window ends by itself, however much it refuses.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::parts::links::overload::demand::Demand;
use crate::pool::parts::links::overload::place::{Closing, Place};

/// A window ends so many timeouts after the latest miss, unless a round prolongs it.
pub(super) const LASTS: u32 = 5;

/// A round with fewer samples shows a hidden queue only if the previous one agrees.
const SAMPLES_MIN: usize = 5;

/// A round changes the size at least by this factor, so that the effect stands out from the noise.
const STEP: f64 = 1.4;
const STEP_MAX: f64 = 4.0;

#[derive(Debug)]
pub(super) struct Window {
    /// The limit on the requests ahead of a new one. A caller's own count twice, so that it leaves room for the others.
    size: usize,
    /// The timeout that was missed. Requests with a much longer one aren't limited.
    timeout: Duration,
    missed: Time,
    until: Time,
    /// The latest withdrawal.
    withdrawn: Option<Time>,
    /// The latest refusal or withdrawal.
    refused: Time,
    /// The latest answer, or a time before it.
    answered: Time,
    /// The latest answer that came after a third of a timeout without one.
    resumed: Time,
    /// When a request last passed most of those ahead of it, which none does in a queue.
    overtaken: Option<Time>,
    /// A handler has begun the only open request, and has not answered it. The next is spared that for a while.
    hung: Option<Time>,
    round: Round,
    previous: Option<Round>,
    backlog: Backlog,
    demand: Demand,
}

#[derive(Debug, Default, Clone, Copy)]
struct Round {
    is_full: bool,
    /// How many samples it has taken, and how many of them have ended.
    taken: usize,
    ended: usize,
    has_withdrawn: bool,
    has_followed: bool,
    /// The largest part of the window that a sample has needed.
    used: usize,
    /// Sums over the samples: the requests ahead including itself, the seconds until its end, and the answers meanwhile.
    places: f64,
    seconds: f64,
    answers: f64,
}

/// How long a request would wait if the topic had refused none.
#[derive(Debug)]
struct Backlog {
    seconds: f64,
    at: Time,
    /// The requests since then.
    arrivals: u32,
}

impl Window {
    /// Opens a window, or narrows it to half of the `answers` that the topic gave while the request was open.
    pub(super) fn on_miss(
        window: &mut Option<Self>,
        now: Time,
        place: &Place,
        answers: u64,
        closing: Closing,
    ) {
        let weight = 1.0 + (place.own + 1) as f64 / (place.ahead + 1) as f64;
        let mut size = (answers as f64 / 2.0 * weight) as usize;
        let mut hung = None;
        if let Some(old) = window.as_mut().filter(|old| old.applies(now, place)) {
            // An impatient caller must not narrow it for the others.
            if !old.is_about(place) {
                return;
            }
            size = size.min(old.size);
            // A request from before the window only shows how much work is still hidden.
            if place.arrived < old.missed {
                old.size = if old.is_visible() { old.size } else { size };
                return;
            }
            hung = old.is_shut().then_some(now);
        }
        *window = Some(Self {
            size,
            timeout: place.timeout,
            missed: now,
            until: now + place.timeout.saturating_mul(LASTS),
            withdrawn: (closing == Closing::Withdrawn).then_some(now),
            refused: now,
            answered: if answers == 0 { place.arrived } else { now },
            resumed: Time::ZERO,
            overtaken: None,
            demand: window.take().map(|old| old.demand).unwrap_or_default(),
            hung,
            round: Round::default(),
            previous: None,
            backlog: Backlog { seconds: place.timeout.as_secs_f64(), at: now, arrivals: 0 },
        });
    }

    /// A visible queue needs no window once it is empty: another miss would cost little.
    pub(super) fn has_ended(&self, new: &Place) -> bool {
        let calm = new.arrived.since(self.refused);
        let is_calm =
            calm / 3 > self.timeout || (self.is_visible() && new.ahead == 0 && calm > self.timeout / 2);
        new.arrived >= self.until || (is_calm && !self.is_shut())
    }

    pub(super) fn applies(&self, now: Time, place: &Place) -> bool {
        now < self.until && place.timeout / 3 * 2 <= self.timeout
    }

    /// Whether the queue is the library's.
    fn is_visible(&self) -> bool {
        self.withdrawn.is_some()
    }

    fn is_about(&self, place: &Place) -> bool {
        place.timeout >= self.timeout / 3 * 2
    }

    /// Whether it takes only one request at a time, because the topic answers none.
    pub(super) fn is_shut(&self) -> bool {
        self.size == 0
    }

    /// Whether a shut window is about to end. The request then gets all of its time, and only its miss prolongs the window.
    pub(super) fn needs_a_miss(&self, place: &Place) -> bool {
        self.is_shut() && self.until.since(place.arrived) / 2 < self.timeout
    }

    pub(super) fn admit(&mut self, mut place: Place) -> Option<Place> {
        let (now, weight) = (place.arrived, place.ahead + place.own);
        self.backlog.arrivals = self.backlog.arrivals.saturating_add(1);
        if !self.applies(now, &place) {
            return Some(place);
        }
        self.round.is_full |= weight + 2 > self.size;
        place.is_quiet = self.demand.add(&place, self.timeout);
        let extra = if place.is_quiet && !self.is_shut() { self.size / 4 + 2 } else { 0 };
        if weight.saturating_sub(extra) > self.size
            || self.hung.is_some_and(|since| now.since(since) / 2 < place.timeout)
        {
            self.refused = now;
            return None;
        }
        let may_be_sample = self.is_about(&place) || self.is_shut();
        place.is_sample = self.round.is_full && self.round.taken <= self.size / 4 + 1 && may_be_sample;
        self.round.taken += usize::from(place.is_sample);
        Some(place)
    }

    /// A handler has replied to a request that had `arrived`, perhaps late. If the topic `is_idle` too, a stall is over.
    pub(super) fn on_reply(&mut self, now: Time, arrived: Time, is_idle: bool) {
        self.hung.take_if(|_| is_idle);
        if self.is_shut() && !self.is_visible() && now < self.until {
            // The hidden work is only now being finished, and the rounds need their time after that.
            if arrived <= self.missed {
                self.until = self.until.max(now + self.timeout.saturating_mul(LASTS - 1));
            }
        } else if self.is_shut() && is_idle {
            self.until = now;
        }
    }

    /// The topic has given so many `answers` while the request was open.
    pub(super) fn on_close(&mut self, now: Time, place: &Place, answers: u64, closing: Closing) {
        if closing == Closing::Answered {
            if now.since(self.answered) > self.timeout / 3 {
                self.resumed = now;
            }
            // It hasn't passed those that were withdrawn.
            let has_lost_none = self.withdrawn.is_none_or(|at| at < place.arrived);
            if has_lost_none && (answers as usize).saturating_mul(2) < place.ahead {
                self.overtaken = Some(now);
            }
            self.answered = now;
            self.on_reply(now, place.arrived, place.ahead == 0);
        } else if closing == Closing::Withdrawn {
            (self.refused, self.withdrawn) = (now, Some(now));
            self.round.is_full |= place.arrived >= self.missed;
            self.round.has_withdrawn |= place.arrived >= self.missed && self.is_about(place);
        }
        if !place.is_sample || place.arrived < self.missed {
            return;
        }
        let round = &mut self.round;
        if closing == Closing::Dropped {
            round.taken = round.taken.saturating_sub(1);
            return;
        }
        round.ended += 1;
        round.used = round.used.max(place.ahead + place.own);
        round.places += (place.ahead + 1) as f64;
        round.seconds += now.since(place.arrived).as_secs_f64();
        // The first of the answers was half done, on average, when an answered sample arrived.
        round.answers += answers as f64 - if closing == Closing::Answered { 0.5 } else { 0.0 };
        if round.ended >= round.taken && (round.ended >= 2 || self.size == 0) {
            self.end_round(now);
        }
    }

    fn end_round(&mut self, now: Time) {
        let (mut round, timeout) = (std::mem::take(&mut self.round), self.timeout.as_secs_f64());
        round.has_followed = self.previous.is_some_and(|previous| round.follows(&previous));
        let previous = self.previous.replace(round);
        // The times of parallel handlers can follow once by chance, above all with few samples.
        let had_followed = previous.is_some_and(|previous| previous.has_followed);
        // They also follow a growing window if they slow down, but then they overtake each other when that ends.
        let is_in_order = self.overtaken.is_none_or(|at| now.since(at) / LASTS > self.timeout);
        let is_certain = is_in_order && (self.is_visible() || had_followed || round.ended >= SAMPLES_MIN);
        // A pause that fits the timeout would make the topic look much slower than it is.
        let silence = now.since(self.answered);
        let has_paused = silence > self.timeout / 3 || now.since(self.resumed) < self.timeout;
        if has_paused && silence <= self.timeout {
            (self.backlog.at, self.backlog.arrivals) = (now, 0);
        } else if round.has_withdrawn || (round.has_followed && is_certain) {
            match self.backlog.update(now, round.seconds / round.answers, timeout) {
                seconds if seconds > timeout => self.until = now + self.timeout.saturating_mul(LASTS),
                seconds if seconds <= 0.0 => self.until = now,
                _ => {}
            }
        }
        let (used, took) = (self.size.min(round.used + 1), round.seconds / round.ended as f64);
        let has_queue = round.has_followed || had_followed;
        self.size = if silence > self.timeout {
            0
        } else if round.has_withdrawn || (has_queue && took > timeout / 2.0 && used > 3) {
            ((used as f64 / STEP).round() as usize).min(used.saturating_sub(2)).max(2)
        } else {
            let step = (timeout * if has_queue { 0.5 } else { 0.7 } / took).clamp(STEP, STEP_MAX);
            ((used as f64 * step).round() as usize).max(used + 2)
        };
    }
}

impl Round {
    /// Whether the response time has changed with the number of requests ahead, and about as much.
    fn follows(&self, previous: &Self) -> bool {
        let samples = self.ended as f64 / previous.ended as f64;
        let [places, seconds] = [self.places / previous.places, self.seconds / previous.seconds];
        let [places, seconds] = [places / samples, seconds / samples];
        !(0.9..1.1).contains(&places) && (0.5..2.0).contains(&(seconds.ln() / places.ln()))
    }
}

impl Backlog {
    /// Returns the seconds, if the topic answers one every `pace` seconds.
    fn update(&mut self, now: Time, pace: f64, timeout: f64) -> f64 {
        let work = f64::from(std::mem::take(&mut self.arrivals)) * pace.min(f64::from(LASTS) * timeout);
        // The upper bound lets it forget an overload soon.
        self.seconds = (self.seconds + work - now.since(self.at).as_secs_f64()).max(0.0).min(2.0 * timeout);
        self.at = now;
        self.seconds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers a request that had ten ahead of it, none of which was answered.
    fn has_overtaken(miss: Closing) -> bool {
        let (arrived, timeout) = (Time::ZERO, Duration::from_secs(1));
        let place = Place {
            caller: None,
            arrived,
            timeout,
            ahead: 10,
            own: 10,
            is_quiet: false,
            answers: 0,
            is_sample: false,
        };
        let mut window = None;
        Window::on_miss(&mut window, arrived + timeout / 2, &place, 10, miss);
        let mut window = window.unwrap();
        window.on_close(arrived + timeout * 3 / 4, &place, 1, Closing::Answered);
        window.overtaken.is_some()
    }

    #[test]
    fn a_request_does_not_overtake_those_that_were_withdrawn() {
        assert!(has_overtaken(Closing::Overdue));
        assert!(!has_overtaken(Closing::Withdrawn));
    }
}
