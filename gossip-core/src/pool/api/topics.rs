//! How the calls of a node end, by topic and by member.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::base::histogram::{Histogram, Seconds};
use crate::base::name::NodeName;
use crate::base::named_enum::named;
use crate::base::printable::Line;
use crate::base::time::Span;

/// Calls *keep failing* if at least this many go wrong, and at least one in [`FAILING_ONE_IN`].
const FAILING_MIN: u64 = 3;
const FAILING_ONE_IN: u64 = 10;

/// The number of calls with each result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CallCounts {
    /// The handler replied in time, or the message was acknowledged.
    pub replied: u64,
    /// The handler failed.
    pub failed: u64,
    /// The handler never ran, or declined.
    pub not_taken: u64,
    /// The caller got no result. For the caller these are *in doubt*; a server counts the replies that came too late.
    pub late: u64,
    /// How many of the failures were deliberate rejections.
    pub rejected: u64,
    /// How many of the calls that were late or not taken had been cancelled early, as in a quorum read.
    pub cancelled: u64,
}

impl CallCounts {
    /// All calls.
    pub fn total(&self) -> u64 {
        self.replied.saturating_add(self.unsuccessful())
    }

    /// The calls without a timely reply.
    pub fn unsuccessful(&self) -> u64 {
        self.failed.saturating_add(self.not_taken).saturating_add(self.late)
    }

    /// Whether at least three calls, and a tenth of all, were unsuccessful. Rejections and early cancellations don't count.
    pub fn keep_failing(&self) -> bool {
        let count = self.unsuccessful().saturating_sub(self.rejected).saturating_sub(self.cancelled);
        count >= FAILING_MIN && count.saturating_mul(FAILING_ONE_IN) >= self.total()
    }

    /// The calls that have failed, weren't taken and were late, without the rejected and cancelled ones.
    fn faults(&self) -> [u64; 3] {
        let not_taken = self.not_taken.saturating_sub(self.cancelled.saturating_sub(self.late));
        [self.failed.saturating_sub(self.rejected), not_taken, self.late.saturating_sub(self.cancelled)]
    }
}

impl fmt::Display for CallCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} succeeded", self.replied, self.total())?;
        let [failed, not_taken, late] = self.faults();
        let others = [
            (failed, "failed"),
            (not_taken, "not taken"),
            (late, "not answered in time"),
            (self.rejected, "rejected"),
            (self.cancelled, "cancelled"),
        ];
        others
            .iter()
            .filter(|(count, _)| *count > 0)
            .try_for_each(|(count, what)| write!(f, ", {count} {what}"))
    }
}

/// The requests that a pool has made or served for one topic, since its start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicStats {
    /// The topic. The empty text stands for all topics beyond the first 128.
    pub topic: Arc<str>,
    /// The requests that have ended.
    pub counts: CallCounts,
    /// For a caller, the time until the result. For a server, the time from the arrival until the handler's response.
    pub duration: Histogram<Seconds>,
    /// The requests that haven't ended (gauge).
    pub unfinished: u64,
}

/// What a member reports about its calls in the last minute.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicReport {
    /// The topics that it serves, by name.
    pub topics: Vec<ServedTopic>,
    /// The members and topics to which its calls keep failing: the 16 with the most failures.
    pub failing: Vec<CalledMember>,
    /// Its `map_size`, which commands need before they write. Zero without a map.
    #[doc(hidden)]
    pub map_size: u64,
}

/// A topic of one server in the last minute.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ServedTopic {
    /// The topic. The empty text stands for all topics beyond the first 128.
    pub topic: String,
    /// The time that the figures cover: 50 to 60 s, or less for a new topic.
    pub period: Duration,
    /// The requests that have ended.
    pub counts: CallCounts,
    /// The mean time from the arrival of a request until the handler's reply or failure; zero if there was none.
    pub mean: Duration,
    /// The longest such time.
    pub longest: Duration,
    /// The requests that are queued or being handled now.
    pub unfinished: u64,
    /// Those of them whose timeout has expired.
    pub overdue: u64,
    /// The timeout of a request expired seconds ago, and the program has responded to none since.
    pub is_stuck: bool,
}

named! {
    /// What is wrong with a topic.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    #[non_exhaustive]
    pub enum TopicTrouble {
        /// The program doesn't respond: its handler or its event loop hangs.
        Stuck => "stuck",
        /// The handler fails.
        Failing => "failing",
        /// The handler replies after the callers' timeout.
        Late => "late",
        /// Requests are not taken, because more arrive than the handler can serve, or because it declines them.
        Overloaded => "overloaded",
    }
}

impl ServedTopic {
    /// The main problem, if the topic is stuck or its requests [keep failing](CallCounts::keep_failing).
    pub fn trouble(&self) -> Option<TopicTrouble> {
        let (replied, [failed, not_taken, late]) = (self.counts.replied, self.counts.faults());
        if self.is_stuck {
            Some(TopicTrouble::Stuck)
        } else if !self.counts.keep_failing() {
            None
        } else if failed >= late.max(not_taken) {
            Some(TopicTrouble::Failing)
        } else if late >= not_taken || late > replied {
            // A handler that is too slow also makes the requests behind it expire.
            Some(TopicTrouble::Late)
        } else {
            Some(TopicTrouble::Overloaded)
        }
    }
}

impl fmt::Display for ServedTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.trouble().map_or("ok", TopicTrouble::name);
        write!(
            f,
            "topic \"{}\" is {state}: {}, {} unfinished",
            Line(&self.topic),
            self.counts,
            self.unfinished
        )?;
        if self.mean.is_zero() { Ok(()) } else { write!(f, ", {} on average", Span(self.mean)) }
    }
}

/// The requests for one topic, or the reliable messages, of one node to a member in the last minute.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CalledMember {
    /// The member that was called.
    pub member: NodeName,
    /// The calls that have ended.
    pub counts: CallCounts,
    /// The topic; empty for messages.
    pub topic: String,
}

impl fmt::Display for CalledMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.topic.as_str() {
            "" => write!(f, "messages to")?,
            topic => write!(f, "topic \"{}\" at", Line(topic))?,
        }
        write!(f, " {} in the last minute: {}", Line(&self.member), self.counts)
    }
}
