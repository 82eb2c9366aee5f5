//! The requests that this node has received for the topics that it serves.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::base::histogram::{Histogram, Seconds};
use crate::base::limit::{Limiter, warn_limited};
use crate::base::printable::Line;
use crate::base::time::{Span, Time};
use crate::pool::api::topics::{CallCounts, ServedTopic, TopicStats};
use crate::pool::context::calls::recent::{CallResult, Recent};
use crate::pool::context::calls::topic_table::TopicTable;
use crate::pool::context::calls::warnings::{SharedLimit, Warnings};

/// A topic is stuck if its program responds to no request for this long after the deadline of one.
const STUCK_AFTER: Duration = Duration::from_secs(3);

/// So many cancellations without a response between them count like a missed deadline, because the callers may have a
/// timeout of their own. Each request must have waited long enough for an idle program to begin it.
const CANCELLED_MIN: u64 = 3;
const WAIT_MIN: Duration = Duration::from_millis(10);

/// How many bytes of a handler's error a warning shows.
const TEXT_MAX: usize = 200;

#[derive(Debug, Default)]
pub(crate) struct ServedTopics {
    topics: TopicTable<Row>,
    warnings: SharedLimit,
}

/// The requests that a topic has now.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unfinished {
    pub(crate) count: u64,
    pub(crate) overdue: u64,
    /// [`Time::FAR`] if there is no request.
    pub(crate) first_deadline: Time,
}

#[derive(Debug)]
struct Row {
    counts: CallCounts,
    duration: Histogram<Seconds>,
    recent: Recent,
    last_response: Time,
    /// The deadline of the first request that has arrived since then; [`Time::FAR`] if none has.
    response_due: Time,
    /// The cancellations since the last response, and when the one came that counts like a deadline.
    cancelled: u64,
    given_up: Time,
    /// The longest time that a reply has ever taken. Long polls may be rarer than `recent` remembers.
    longest_reply: Duration,
    limiter: Limiter,
}

impl ServedTopics {
    /// The program serves `topic`. Nothing else adds a row, so other nodes can't.
    pub(crate) fn on_serve(&mut self, now: Time, topic: &str) {
        self.topics.add(topic, || Row {
            counts: CallCounts::default(),
            duration: Histogram::default(),
            recent: Recent::new(now),
            last_response: now,
            response_due: Time::FAR,
            cancelled: 0,
            given_up: Time::FAR,
            longest_reply: Duration::ZERO,
            limiter: Limiter::default(),
        });
    }

    /// A request has arrived. `is_busy` says whether the topic has unfinished ones.
    pub(crate) fn on_arrival(&mut self, now: Time, topic: &str, deadline: Time, is_busy: bool) {
        let Some(row) = self.topics.get_mut(topic) else { return };
        if row.response_due == Time::FAR || !row.owes_response(now, is_busy) {
            row.response_due = deadline;
        }
        if now.since(row.response_due) >= STUCK_AFTER || row.ignores_callers(now, is_busy) {
            let mut warnings = Warnings { own: &mut row.limiter, all: &mut self.warnings };
            warn_limited!(
                warnings, now, "a topic does not respond to its requests",
                hint: "look for a handler or an event loop that hangs",
                topic = %Line(topic)
            );
        }
    }

    /// A caller has cancelled a request, which had `waited` since its arrival.
    pub(crate) fn on_cancel(&mut self, now: Time, topic: &str, waited: Duration) {
        let Some(row) = self.topics.get_mut(topic).filter(|_| waited >= WAIT_MIN) else { return };
        row.cancelled += 1;
        if row.cancelled == CANCELLED_MIN {
            // Handlers that are known to take long, such as long polls, get their time.
            row.given_up = now + row.longest_reply.max(row.recent.longest(now));
        }
    }

    /// The program has responded to a request, `took` after its arrival. The `data` of a failure is its text.
    pub(crate) fn on_response(
        &mut self,
        now: Time,
        topic: &str,
        result: CallResult,
        data: &[u8],
        took: Duration,
    ) {
        let Some(row) = self.topics.get_mut(topic) else { return };
        row.count(now, result, took);
        row.last_response = now;
        if matches!(result, CallResult::Replied) {
            row.longest_reply = row.longest_reply.max(took);
        }
        (row.response_due, row.given_up, row.cancelled) = (Time::FAR, Time::FAR, 0);
        if !matches!(result, CallResult::Late | CallResult::Failed) {
            return;
        }
        let requests = row.recent.counts(now);
        let mut warnings = Warnings { own: &mut row.limiter, all: &mut self.warnings };
        if requests.keep_failing() && result == CallResult::Late {
            warn_limited!(
                warnings, now, "a topic replies after its callers have given up",
                hint: "make its handler faster or the callers' timeout longer",
                topic = %Line(topic), took = %Span(took), %requests
            );
        } else if requests.keep_failing() {
            warn_limited!(
                warnings, now, "the handler of a topic keeps failing",
                hint: "read its error; if that is a normal result, reject the request or send a reply",
                topic = %Line(topic), error = %Line(String::from_utf8_lossy(data.get(..TEXT_MAX).unwrap_or(data))), %requests
            );
        }
    }

    /// A request has ended before a handler began it, because the topic had no room or no time for it, or because
    /// it `was_abandoned` by its caller. A few of the latter are normal.
    pub(crate) fn on_drop(&mut self, now: Time, topic: &str, was_abandoned: bool) {
        let Some(row) = self.topics.get_mut(topic) else { return };
        row.count(now, CallResult::NotTaken, Duration::ZERO);
        let requests = row.recent.counts(now);
        if !was_abandoned || requests.keep_failing() {
            let mut warnings = Warnings { own: &mut row.limiter, all: &mut self.warnings };
            warn_limited!(
                warnings, now, "a topic is full, requests are not taken",
                hint: "check that its handler does not hang; make it faster, run more of them, or add members",
                topic = %Line(topic), %requests
            );
        }
    }

    /// A request was cancelled early, before a handler began it.
    pub(crate) fn on_cancel_in_queue(&mut self, now: Time, topic: &str) {
        if let Some(row) = self.topics.get_mut(topic) {
            row.count(now, CallResult::CancelledInQueue, Duration::ZERO);
        }
    }

    /// The last minute of the topics that are `served` now.
    pub(crate) fn recent<'t>(
        &self,
        now: Time,
        served: impl IntoIterator<Item = (&'t str, Unfinished)>,
    ) -> Vec<ServedTopic> {
        let served = self.by_row(served);
        let rows = self.topics.iter().filter_map(|(topic, row)| Some((topic, row, served.get(&**topic)?)));
        rows.map(|(topic, row, unfinished)| ServedTopic {
            topic: topic.to_string(),
            period: row.recent.period(now),
            counts: row.recent.counts(now),
            mean: row.recent.mean(now),
            longest: row.recent.longest(now),
            unfinished: unfinished.count,
            overdue: unfinished.overdue,
            is_stuck: row.is_stuck(now, unfinished),
        })
        .collect()
    }

    /// The counters of all topics that were ever served.
    pub(crate) fn stats<'t>(
        &self,
        served: impl IntoIterator<Item = (&'t str, Unfinished)>,
    ) -> Vec<TopicStats> {
        let served = self.by_row(served);
        let stats = self.topics.iter().map(|(topic, row)| TopicStats {
            topic: Arc::clone(topic),
            counts: row.counts,
            duration: row.duration,
            unfinished: served.get(&**topic).map_or(0, |unfinished| unfinished.count),
        });
        stats.collect()
    }

    /// Adds up the items that belong to the same row.
    fn by_row<'t>(
        &self,
        served: impl IntoIterator<Item = (&'t str, Unfinished)>,
    ) -> BTreeMap<&'t str, Unfinished> {
        let mut rows = BTreeMap::new();
        for (topic, more) in served {
            let sum = rows.entry(self.topics.row_name(topic)).or_insert(Unfinished::NONE);
            sum.count += more.count;
            sum.overdue += more.overdue;
            sum.first_deadline = sum.first_deadline.min(more.first_deadline);
        }
        rows
    }
}

impl Unfinished {
    pub(crate) const NONE: Self = Self { count: 0, overdue: 0, first_deadline: Time::FAR };
}

impl Row {
    fn count(&mut self, now: Time, result: CallResult, took: Duration) {
        result.count_in(&mut self.counts);
        self.recent.add(now, result, took);
        if result.was_taken() {
            self.duration.time(took);
        }
    }

    /// False if the few requests since the last response were all withdrawn, for example by their callers.
    fn owes_response(&self, now: Time, is_busy: bool) -> bool {
        is_busy || self.recent.counts(now).keep_failing()
    }

    /// Whether callers have cancelled seconds ago, and the program has responded to nothing since.
    fn ignores_callers(&self, now: Time, is_busy: bool) -> bool {
        now.since(self.given_up) >= STUCK_AFTER
            && (is_busy || self.recent.counts(now).cancelled >= CANCELLED_MIN)
    }

    fn is_stuck(&self, now: Time, unfinished: &Unfinished) -> bool {
        let is_missed = |deadline: Time| self.last_response <= deadline && now.since(deadline) >= STUCK_AFTER;
        is_missed(unfinished.first_deadline)
            || self.ignores_callers(now, unfinished.count > 0)
            || (is_missed(self.response_due) && self.owes_response(now, unfinished.count > 0))
    }
}
