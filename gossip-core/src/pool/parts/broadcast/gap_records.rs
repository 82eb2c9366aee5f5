//! What a node remembers in order to ask about [gaps](super::gaps), and to explain those in its own messages.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;

/// The shortest time between two marks of a [`SendingHistory`], and the most marks.
const MARK_PAUSE: Duration = Duration::from_secs(1);
const MARKS_MAX: usize = 1024;

/// The origins whose gaps need an explanation, by instance.
#[derive(Debug, Default)]
pub(super) struct OpenGaps {
    pub(super) origins: BTreeMap<u64, OpenGap>,
    /// No request is due earlier.
    pub(super) first_due: Option<Time>,
}

#[derive(Debug)]
pub(super) struct OpenGap {
    pub(super) origin: NodeName,
    pub(super) due: Time,
    pub(super) tries: u32,
}

/// When this node sent some of its messages, the earliest first.
#[derive(Debug, Default)]
pub(super) struct SendingHistory {
    marks: Vec<(Time, u64)>,
}

impl SendingHistory {
    pub(super) fn note(&mut self, now: Time, sequence: u64) {
        if self.marks.last().is_some_and(|(at, _)| now.since(*at) < MARK_PAUSE) {
            return;
        }
        if self.marks.len() == MARKS_MAX {
            self.marks = self.marks.iter().copied().step_by(2).collect();
        }
        self.marks.push((now, sequence));
    }

    /// The first message that is known to have been sent within the last `age`.
    pub(super) fn first_within(&self, now: Time, age: Duration) -> Option<u64> {
        let place = self.marks.partition_point(|(at, _)| now.since(*at) > age);
        self.marks.get(place).map(|(_, sequence)| *sequence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_is_bounded_and_never_names_a_message_from_before_a_join() {
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let mut history = SendingHistory::default();
        for sequence in 1..=10_000 {
            history.note(at(sequence), sequence);
        }

        assert!(history.marks.len() <= MARKS_MAX);
        assert_eq!(history.first_within(at(10_000), Duration::MAX), Some(1));
        assert_eq!(history.first_within(at(20_000), Duration::from_secs(5)), None);
        for joined in [2, 700, 9000, 9990] {
            let first = history.first_within(at(10_000), Duration::from_secs(10_000 - joined));
            assert!(first.is_some_and(|first| first >= joined), "{first:?} after {joined}");
        }
    }
}
