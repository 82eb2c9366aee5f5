//! Rule 1: a publisher's latest publications.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;

use crate::base::time::Time;
use crate::pool::context::Context;
use crate::wire::publications::{Batch, Group, Interest, Omission, Records, size_of_records};

/// How long a publication is kept.
pub(super) const KEPT_FOR: Duration = Duration::from_secs(10);

/// Publications that the driver has passed on together. They are sent and dropped together too.
#[derive(Debug)]
pub(super) struct Entry {
    /// The number of the first one.
    pub(super) first: u64,
    pub(super) records: Records,
    pub(super) made: Time,
    /// When they first went to another node.
    pub(super) sent: Option<Time>,
    /// The log's `appended` before them.
    pub(super) offset: u64,
}

impl Entry {
    /// The number after that of the last one.
    pub(super) fn end(&self) -> u64 {
        self.first + self.records.count as u64
    }
}

#[derive(Debug)]
pub(super) struct Log {
    entries: VecDeque<Entry>,
    /// The number of the next publication.
    pub(super) end: u64,
    pub(super) size: usize,
    /// The sum of the sizes of all entries so far.
    appended: u64,
    /// When the entry that was dropped last had been made.
    pub(super) dropped_made: Time,
}

impl Log {
    pub(super) fn new() -> Self {
        Self { entries: VecDeque::new(), end: 1, size: 0, appended: 0, dropped_made: Time::ZERO }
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

    /// When the publication with the number `next` was made, and the size of the entries from there on.
    pub(super) fn backlog(&self, next: u64) -> Option<(Time, u64)> {
        let entry = self.entries.get(self.entries.partition_point(|entry| entry.end() <= next))?;
        Some((entry.made, self.appended - entry.offset))
    }

    pub(super) fn append(&mut self, now: Time, records: Records) {
        let (first, offset) = (self.end, self.appended);
        self.end += records.count as u64;
        self.size += records.size();
        self.appended += records.size() as u64;
        self.entries.push_back(Entry { first, records, made: now, sent: None, offset });
    }

    pub(super) fn drop_oldest(&mut self) {
        let Some(entry) = self.entries.pop_front() else { return };
        self.size -= entry.records.size();
        self.dropped_made = entry.made;
        if self.entries.is_empty() {
            self.entries.shrink_to(4);
        }
    }

    /// Encodes the wanted part of the entries from the number `next` on, as far as it fits `limit`. The first wanted one
    /// always fits.
    pub(super) fn batch(
        &mut self,
        context: &Context,
        next: u64,
        to: Receiver<'_>,
        limit: usize,
    ) -> (Bytes, SentBatch) {
        let now = context.now();
        let start = self.entries.partition_point(|entry| entry.end() <= next);
        let before = start.checked_sub(1).and_then(|index| self.entries.get(index));
        let age_before = now.since(before.map_or(self.dropped_made, |entry| entry.made));
        let first = self.entries.get(start).map_or(self.end, |entry| entry.first);
        // No new filter makes the member reject what is settled. So it gets ahead, however fast its filters change.
        let stop = if to.is_repeated && first < to.settled { to.settled } else { self.end };
        let (mut contents, mut end) = (Contents::default(), first);
        for entry in self.entries.range_mut(start..).take_while(|entry| entry.first < stop) {
            if !contents.add(&entry.records, now.since(entry.made), to.interest, limit) {
                break;
            }
            entry.sent = entry.sent.or_else(|| (!to.is_own).then_some(now));
            end = entry.end();
        }
        let Contents { parts, groups, size, omitted } = contents;
        let omission = Omission { version: to.hint_version, is_settled: end <= to.settled, ..omitted };
        let (is_last, had_hint) = (to.needs_goodbye && end == self.end, to.interest.is_some());
        let batch = Batch {
            instance: context.instance(),
            sender: context.swim.name().clone(),
            is_last,
            takes_hints: !to.is_own,
            omission: had_hint.then_some(omission),
            first,
            age_before,
            groups,
        };
        let len: usize = parts.iter().map(|part| part.len()).sum();
        let mut out = Vec::with_capacity(batch.head_len() + len);
        batch.write_head(&mut out);
        for part in parts {
            out.extend_from_slice(part);
        }
        (out.into(), SentBatch { at: now, end, log_end: self.end, size, is_last, had_hint })
    }
}

/// The records of a batch that is being made. They are copied only when the batch's head is known.
#[derive(Default)]
struct Contents<'a> {
    parts: Vec<&'a [u8]>,
    groups: Vec<Group>,
    size: usize,
    omitted: Omission,
}

impl<'a> Contents<'a> {
    /// Adds the wanted `records`, and counts the others. Returns false, and changes nothing, if they don't fit.
    fn add(
        &mut self,
        records: &'a Records,
        age: Duration,
        interest: Option<&Interest>,
        limit: usize,
    ) -> bool {
        let former_parts = self.parts.len();
        let (mut len, mut count) = (0, 0);
        let mut add_part = |(part, part_count): (&'a [u8], usize)| {
            self.parts.push(part);
            len += part.len();
            count += part_count;
        };
        match interest {
            Some(interest) => interest.select(&records.bytes).for_each(add_part),
            None => add_part((&records.bytes, records.count)),
        }
        if count > 0 {
            if self.size > 0 && self.size + size_of_records(len, count) > limit {
                self.parts.truncate(former_parts);
                return false;
            }
            self.size += size_of_records(len, count);
            self.groups.push(Group { count: count as u32, age });
        }
        self.omitted.count += (records.count - count) as u32;
        self.omitted.len += (records.bytes.len() - len) as u32;
        true
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SentBatch {
    pub(super) at: Time,
    /// The number after its last publication, and after the log's last one at that time.
    pub(super) end: u64,
    pub(super) log_end: u64,
    pub(super) size: usize,
    /// It has the goodbye.
    pub(super) is_last: bool,
    pub(super) had_hint: bool,
}

/// The member that a batch is for.
#[derive(Debug, Clone, Copy)]
pub(super) struct Receiver<'a> {
    pub(super) is_own: bool,
    pub(super) needs_goodbye: bool,
    /// Its latest batch has failed, or was rejected.
    pub(super) is_repeated: bool,
    pub(super) interest: Option<&'a Interest>,
    pub(super) hint_version: u64,
    /// The publications before this number are settled.
    pub(super) settled: u64,
}
