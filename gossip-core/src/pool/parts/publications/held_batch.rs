//! A batch that isn't acknowledged yet, and its division among the filters.

use std::ops::Range;
use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;

use crate::base::time::Time;
use crate::pool::api::request::RequestId;
use crate::pool::api::selection::{RecordPlace, Selection};
use crate::pool::parts::publications::subject_index::{AudienceId, SubjectIndex};
use crate::wire::publications::{Batch, Record};

#[derive(Debug)]
pub(super) struct HeldBatch {
    pub(super) id: RequestId,
    pub(super) batch: Batch,
    pub(super) records: Bytes,
    pub(super) arrived: Time,
    /// The time of the latest publication in the publisher's earlier batches. It is set together with `shares`.
    pub(super) previous_made: Time,
    /// It has waited for a reader, or for an earlier batch that did.
    pub(super) has_waited: bool,
    /// `None` until it is the oldest batch of its publisher.
    pub(super) shares: Option<Vec<Share>>,
    /// Its publisher must build the batch again.
    pub(super) is_rejected: bool,
}

/// What one audience gets of a batch.
#[derive(Debug)]
pub(super) struct Share {
    pub(super) audience: AudienceId,
    pub(super) selection: Selection,
    /// It has had to wait, so later batches must leave the audience's room to it.
    pub(super) claims_room: bool,
}

/// Consecutive records that an audience wants, by their indexes in the batch.
type Run = (AudienceId, Range<usize>);

impl HeldBatch {
    pub(super) fn size(&self) -> usize {
        size_of::<Self>() + 2 * self.batch.head_len() + self.records.len()
    }

    /// When a publication of this age was made. Ages omit the time in transit, so a publication in a quick batch can seem
    /// older than one in the slow batch before it. A subscription that began between those times would have a gap.
    pub(super) fn made(&self, age: Duration) -> Time {
        (self.arrived - age).max(self.previous_made)
    }

    /// When its last record was made.
    pub(super) fn latest_made(&self) -> Time {
        self.batch.groups.last().map_or(self.previous_made, |group| self.made(group.age))
    }

    /// Whether a node that wants the number `next` must reject it.
    pub(super) fn is_unusable(&self, filters: &SubjectIndex, next: u64) -> bool {
        let Some(omission) = self.batch.omission.filter(|it| it.count > 0) else { return false };
        let is_outdated = !omission.is_settled && omission.version < filters.complete_from;
        // The batch doesn't say where it omits, so the records that are new can't be told from the others.
        let is_partly_seen = self.batch.first < next;
        next < self.batch.end() && (is_outdated || is_partly_seen)
    }

    /// Divides the records from the number `next` on.
    pub(super) fn divide(&self, filters: &SubjectIndex, next: u64) -> Vec<Share> {
        let count = self.batch.count() as usize;
        let seen = next.saturating_sub(self.batch.first).min(count as u64) as usize;
        // A filter that is newer than the hint isn't owed settled publications. The batch may omit some of
        // those that it matches, so the others would leave it with a gap.
        let settled = self.batch.omission.filter(|omission| omission.is_settled);
        let version = settled.map_or(filters.version, |omission| omission.version);
        let (mut places, mut runs) = (Vec::with_capacity(count), Vec::new());
        let mut add_run = |subject, records: Range<usize>| {
            if !records.is_empty() {
                runs.extend(filters.find(subject, version).map(|audience| (audience, records.clone())));
            }
        };
        // Consecutive records often have the same subject, and then need one search.
        let (mut rest, mut subject, mut start) = (&*self.records, &[][..], seen);
        for group in &self.batch.groups {
            let made = self.made(group.age);
            for _ in 0..group.count {
                let (index, offset) = (places.len(), self.records.len() - rest.len());
                let Some(record) = Record::read(&mut rest) else { break };
                if record.subject != subject {
                    add_run(subject, start..index);
                    (subject, start) = (record.subject, index.max(seen));
                }
                places.push(RecordPlace { index: index as u32, offset: offset as u32, made });
            }
        }
        add_run(subject, start..places.len());
        runs.sort_by_key(|(audience, _)| *audience);
        let share = |runs: &[Run]| {
            Some(Share {
                audience: runs.first()?.0,
                selection: self.select(&places, runs),
                claims_room: false,
            })
        };
        runs.chunk_by(|one, other| one.0 == other.0).filter_map(share).collect()
    }

    fn select(&self, all: &[RecordPlace], runs: &[Run]) -> Selection {
        let count = runs.iter().map(|(_, run)| run.len()).sum();
        // A part is copied. Otherwise a few queued publications could keep many whole batches in memory.
        let (records, places) = if count == all.len() {
            (self.records.clone(), all.to_vec())
        } else {
            self.copy(all, runs, count)
        };
        let sender = self.batch.sender.clone();
        Selection { sender, records, places, base: 0, next: OnceLock::new(), follows: None }
    }

    fn copy(&self, all: &[RecordPlace], runs: &[Run], count: usize) -> (Bytes, Vec<RecordPlace>) {
        let offset = |index: usize| all.get(index).map_or(self.records.len(), |place| place.offset as usize);
        let len = runs.iter().map(|(_, run)| offset(run.end) - offset(run.start)).sum();
        let (mut records, mut places) = (Vec::with_capacity(len), Vec::with_capacity(count));
        for (_, run) in runs {
            let omitted = (offset(run.start) - records.len()) as u32;
            let moved = |place: &RecordPlace| RecordPlace { offset: place.offset - omitted, ..*place };
            places.extend(all.get(run.clone()).unwrap_or_default().iter().map(moved));
            records
                .extend_from_slice(self.records.get(offset(run.start)..offset(run.end)).unwrap_or_default());
        }
        (records.into(), places)
    }
}
