//! Rule 1: a publisher's latest publications.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;

use crate::base::time::Time;
use crate::pool::context::Context;
use crate::wire::publications::{Batch, Group, Records};

/// How long a publication is kept.
pub(super) const KEPT_FOR: Duration = Duration::from_secs(10);

/// Publications that the host has passed on together. They are sent and dropped together too.
#[derive(Debug)]
pub(super) struct Entry {
    /// The number of the first one.
    pub(super) first: u64,
    pub(super) records: Records,
    pub(super) made: Time,
    /// When they first went to another node.
    pub(super) sent: Option<Time>,
}

#[derive(Debug)]
pub(super) struct Log {
    entries: VecDeque<Entry>,
    /// The number of the next publication.
    pub(super) end: u64,
    pub(super) size: usize,
    /// When the entry that was dropped last had been made.
    dropped_made: Time,
}

impl Log {
    pub(super) fn new() -> Self {
        Self { entries: VecDeque::new(), end: 1, size: 0, dropped_made: Time::ZERO }
    }

    pub(super) fn oldest(&self) -> Option<&Entry> {
        self.entries.front()
    }

    /// The number of the oldest publication, or of the next one if the log is empty.
    pub(super) fn start(&self) -> u64 {
        self.oldest().map_or(self.end, |oldest| oldest.first)
    }

    /// The entries from the number `first` on, newest first.
    pub(super) fn newest(&self, first: u64) -> impl Iterator<Item = &Entry> {
        self.entries.iter().rev().take_while(move |entry| entry.first >= first)
    }

    pub(super) fn append(&mut self, now: Time, records: Records) {
        let first = self.end;
        self.end += records.count as u64;
        self.size += records.size();
        self.entries.push_back(Entry { first, records, made: now, sent: None });
    }

    pub(super) fn drop_oldest(&mut self) {
        let Some(entry) = self.entries.pop_front() else { return };
        self.size -= entry.records.size();
        self.dropped_made = entry.made;
        if self.entries.is_empty() {
            self.entries.shrink_to(4);
        }
    }

    /// Encodes the entries from the number `next` on that fit `limit`, but at least one if there is any.
    pub(super) fn batch(
        &mut self,
        context: &Context,
        next: u64,
        to: Receiver,
        limit: usize,
    ) -> (Bytes, SentBatch) {
        let now = context.now();
        let start = self.entries.partition_point(|entry| entry.first + entry.records.count as u64 <= next);
        let before = start.checked_sub(1).and_then(|index| self.entries.get(index));
        let mut batch = Batch {
            instance: context.instance(),
            sender: context.swim.name().clone(),
            is_last: false,
            has_hint: (!to.is_own).then_some(to.has_hint),
            first: self.entries.get(start).map_or(self.end, |entry| entry.first),
            age_before: now.since(before.map_or(self.dropped_made, |entry| entry.made)),
            groups: Vec::new(),
        };
        let (mut size, mut len) = (0, 0);
        for entry in self.entries.range_mut(start..) {
            if size + entry.records.size() > limit && !batch.groups.is_empty() {
                break;
            }
            size += entry.records.size();
            entry.sent = entry.sent.or_else(|| (!to.is_own).then_some(now));
            len += entry.records.bytes.len();
            batch.groups.push(Group { count: entry.records.count as u32, age: now.since(entry.made) });
        }
        batch.is_last = to.needs_goodbye && batch.end() == self.end;
        let mut out = Vec::with_capacity(batch.head_len() + len);
        batch.write_head(&mut out);
        for entry in self.entries.range(start..start + batch.groups.len()) {
            out.extend_from_slice(&entry.records.bytes);
        }
        (out.into(), SentBatch { at: now, end: batch.end(), size, is_last: batch.is_last })
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SentBatch {
    pub(super) at: Time,
    /// The number after its last record.
    pub(super) end: u64,
    pub(super) size: usize,
    /// It has the goodbye.
    pub(super) is_last: bool,
}

/// The member that a batch is for.
#[derive(Debug, Clone, Copy)]
pub(super) struct Receiver {
    pub(super) is_own: bool,
    pub(super) needs_goodbye: bool,
    pub(super) has_hint: bool,
}
