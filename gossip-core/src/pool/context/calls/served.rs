//! The requests that this node has received for the topics that it serves.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::base::histogram::{Histogram, Seconds};
use crate::base::limit::{Limiter, Quota, warn_limited};
use crate::base::printable::Line;
use crate::base::time::{Span, Time};
use crate::pool::api::topics::{CallCounts, ServedTopic, TopicStats};
use crate::pool::context::calls::recent::{CallResult, Recent};
use crate::pool::context::calls::topic_table::TopicTable;
use crate::pool::context::calls::warnings::Warnings;

/// A topic is stuck if its program responds to no request for this long after one was dropped or became overdue.
const STUCK_AFTER: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct ServedTopics {
    topics: TopicTable<Row>,
    warnings: Quota,
}

/// The requests that a topic has now.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unfinished {
    pub(crate) count: u64,
    /// [`Time::FAR`] if there is no request.
    pub(crate) first_deadline: Time,
}

#[derive(Debug)]
struct Row {
    counts: CallCounts,
    duration: Histogram<Seconds>,
    recent: Recent,
    last_response: Time,
    /// When the first request was dropped after that response; [`Time::FAR`] if none was.
    first_drop: Time,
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
            first_drop: Time::FAR,
            limiter: Limiter::default(),
        });
    }

    /// The program has responded to a request, `took` after its arrival.
    pub(crate) fn on_response(&mut self, now: Time, topic: &str, result: CallResult, took: Duration) {
        let Some(row) = self.topics.get_mut(topic) else { return };
        row.count(now, result, took);
        row.last_response = now;
        row.first_drop = Time::FAR;
        if result == CallResult::Late
            && let requests = row.recent.counts(now)
            && requests.keep_failing()
        {
            let mut warnings = Warnings { own: &mut row.limiter, all: &mut self.warnings };
            warn_limited!(
                warnings, now, "a topic replies after its callers have given up",
                hint: "make its handler faster, or give the callers a longer timeout",
                topic = %Line(topic), took = %Span(took), %requests
            );
        }
    }

    /// A request has ended before a handler began it, because the topic had no room or no time for it, or because
    /// it `was_abandoned` by its caller. A few of the latter are normal.
    pub(crate) fn on_drop(&mut self, now: Time, topic: &str, was_abandoned: bool) {
        let Some(row) = self.topics.get_mut(topic) else { return };
        row.count(now, CallResult::NotTaken, Duration::ZERO);
        row.first_drop = row.first_drop.min(now);
        let requests = row.recent.counts(now);
        let is_stuck = row.is_stuck(now, Time::FAR);
        let mut warnings = Warnings { own: &mut row.limiter, all: &mut self.warnings };
        if is_stuck {
            warn_limited!(
                warnings, now, "a topic does not respond to its requests",
                hint: "look for a handler or an event loop that hangs",
                topic = %Line(topic), %requests
            );
        } else if !was_abandoned || requests.keep_failing() {
            warn_limited!(
                warnings, now, "a topic is full, requests are not taken",
                hint: "make its handler faster, run more of them, or spread the requests over more members",
                topic = %Line(topic), %requests
            );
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
            is_stuck: row.is_stuck(now, unfinished.first_deadline),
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
            sum.first_deadline = sum.first_deadline.min(more.first_deadline);
        }
        rows
    }
}

impl Unfinished {
    pub(crate) const NONE: Self = Self { count: 0, first_deadline: Time::FAR };
}

impl Row {
    fn count(&mut self, now: Time, result: CallResult, took: Duration) {
        result.count_in(&mut self.counts);
        self.recent.add(now, result, took);
        if result != CallResult::NotTaken {
            self.duration.time(took);
        }
    }

    fn is_stuck(&self, now: Time, first_deadline: Time) -> bool {
        let is_overdue = now.since(first_deadline.max(self.last_response)) >= STUCK_AFTER;
        is_overdue || (now.since(self.first_drop) >= STUCK_AFTER && self.recent.counts(now).keep_failing())
    }
}
