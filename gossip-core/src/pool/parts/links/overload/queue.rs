//! Rules 1 and 2: how long a request may wait for a handler. They never refuse a request that a free handler reads.

use std::time::Duration;

use crate::base::time::Time;
use crate::pool::parts::links::overload::place::{QueuePlace, outlasts};

/// The duration is the timeout that was missed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QueueState {
    Calm,
    Shedding(Duration),
    Blocked(Duration),
}

/// Whether a request has a much shorter timeout than the missed one. Its failure must change nothing for the others.
pub(super) fn is_impatient(state: QueueState, place: &QueuePlace) -> bool {
    matches!(state, QueueState::Shedding(missed) | QueueState::Blocked(missed) if outlasts(missed, place.timeout))
}

/// The state follows from these times, so that it needs no timer.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// A handler's time: the shortest response time since a request arrived alone.
    handling: Duration,
    /// The latest refusal or withdrawal, and the timeout of its request.
    refused: Option<(Time, Duration)>,
    /// When a handler last returned.
    pub(super) returned: Time,
    /// When the latest withdrawn request had arrived. Zero once the handler of a younger one is late.
    pub(super) unread: Time,
}

impl Queue {
    /// `is_late` says whether a handler is still running after its deadline.
    pub(super) fn state(&self, now: Time, is_late: bool) -> QueueState {
        let wait_and_handling = |missed: Duration| missed / 2 + self.handling.min(missed) / 2;
        match self.refused {
            Some((_, missed)) if is_late && self.returned < self.unread => QueueState::Blocked(missed),
            Some((at, missed)) if now.since(at) < wait_and_handling(missed) => QueueState::Shedding(missed),
            _ => QueueState::Calm,
        }
    }

    /// How long a request may wait in this `state`.
    pub(super) fn patience(&self, state: QueueState, place: &QueuePlace) -> Duration {
        let spare = place.timeout.saturating_sub(self.handling);
        // A quiet caller must outlast the requests ahead of its own.
        let part = if place.is_quiet { spare / 4 * 3 } else { spare / 2 };
        match state {
            QueueState::Shedding(missed) if !outlasts(place.timeout, missed) => part.max(place.eighth()),
            QueueState::Blocked(missed) if !outlasts(place.timeout, missed) => place.eighth(),
            _ => place.timeout,
        }
    }

    pub(super) fn on_refusal(&mut self, now: Time, state: QueueState, place: &QueuePlace) {
        if !is_impatient(state, place) {
            self.refused = Some((now, place.timeout));
        }
    }

    /// A handler that has begun a younger request than the withdrawn one shows that the queue is still read.
    pub(super) fn on_late(&mut self, place: &QueuePlace) {
        if place.arrived > self.unread {
            self.unread = Time::ZERO;
        }
    }

    pub(super) fn on_answer(&mut self, took: Duration, place: &QueuePlace) {
        self.handling = if place.ahead == 0 { took } else { self.handling.min(took) };
    }
}
