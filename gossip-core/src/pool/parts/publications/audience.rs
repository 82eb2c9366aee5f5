//! What the subscriptions with one filter have in common. Its memory doesn't grow with their number.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use crate::base::time::Time;
use crate::pool::api::publication::{SubjectFilter, SubscriptionId};
use crate::pool::api::selection::Selection;

/// Selections are linked only within this many bytes. A closed queue keeps its unread ones, and all that they link to.
const CHAIN: u64 = 256 << 10;

#[derive(Debug)]
pub(super) struct Audience {
    pub(super) filter: SubjectFilter,
    /// The sum of the sizes of all its selections so far.
    total: u64,
    /// The selections that some subscription may not have read yet.
    marks: VecDeque<Mark>,
    latest: Weak<Selection>,
    /// The subscriptions before this one have passed this position. So a wait for many readers visits each only once.
    pub(super) checked: (SubscriptionId, u64),
}

/// Stands for a selection, without keeping its data in memory.
#[derive(Debug, Clone, Copy)]
pub(super) struct Mark {
    /// The audience's total before it.
    start: u64,
    /// The position of its last record.
    pub(super) end: u64,
    pub(super) queued: Time,
}

impl Audience {
    pub(super) fn new(filter: SubjectFilter) -> Self {
        Self {
            filter,
            total: 0,
            marks: VecDeque::new(),
            latest: Weak::new(),
            checked: (SubscriptionId(0), 0),
        }
    }

    /// The last selection that must be read before `size` more bytes fit into a queue of `room` bytes.
    pub(super) fn last_beyond(&self, room: usize, size: u64) -> Option<Mark> {
        let count = self.marks.partition_point(|mark| mark.start + (room as u64) < self.total + size);
        self.marks.get(count.checked_sub(1)?).copied()
    }

    pub(super) fn push(&mut self, now: Time, mut selection: Selection) -> Arc<Selection> {
        let start = self.total;
        self.total += selection.size();
        self.marks.push_back(Mark { start, end: selection.end(), queued: now });
        let previous = if start / CHAIN == self.total / CHAIN { self.latest.upgrade() } else { None };
        selection.follows = previous.as_ref().map(|previous| previous.end());
        let selection = Arc::new(selection);
        if let Some(previous) = previous {
            previous.next.get_or_init(|| Arc::clone(&selection));
        }
        self.latest = Arc::downgrade(&selection);
        selection
    }

    /// All its subscriptions have passed this position.
    pub(super) fn forget(&mut self, position: u64) {
        while self.marks.pop_front_if(|mark| mark.end <= position).is_some() {}
    }
}
