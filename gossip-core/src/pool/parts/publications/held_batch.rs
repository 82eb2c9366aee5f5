//! A batch that isn't acknowledged yet, and its division among the filters.

use std::sync::OnceLock;

use bytes::Bytes;

use crate::base::time::Time;
use crate::pool::api::request::RequestId;
use crate::pool::api::selection::{Place, Selection};
use crate::pool::parts::publications::subject_index::{AudienceId, SubjectIndex};
use crate::wire::publications::{Batch, Record};

#[derive(Debug)]
pub(super) struct HeldBatch {
    pub(super) id: RequestId,
    pub(super) batch: Batch,
    pub(super) records: Bytes,
    pub(super) arrived: Time,
    /// It has waited for a reader, or for an earlier batch that did.
    pub(super) has_waited: bool,
    /// `None` until it is the oldest batch of its publisher.
    pub(super) shares: Option<Vec<Share>>,
}

/// What one audience gets of a batch.
#[derive(Debug)]
pub(super) struct Share {
    pub(super) audience: AudienceId,
    pub(super) selection: Selection,
    /// It has had to wait, so later batches must leave the audience's room to it.
    pub(super) claims_room: bool,
}

impl HeldBatch {
    pub(super) fn size(&self) -> usize {
        size_of::<Self>() + 2 * self.batch.head_len() + self.records.len()
    }

    /// Divides the records from the number `next` on.
    pub(super) fn divide(&self, filters: &SubjectIndex, next: u64) -> Vec<Share> {
        let (mut found, mut audiences) = (Vec::new(), Vec::new());
        let (mut rest, mut last_subject) = (&*self.records, &[][..]);
        let groups = self.batch.groups.iter();
        let times =
            groups.flat_map(|group| std::iter::repeat_n(self.arrived - group.age, group.count as usize));
        for (index, made) in (0..).zip(times) {
            let offset = (self.records.len() - rest.len()) as u32;
            let Some(Record { subject, .. }) = Record::read(&mut rest) else { break };
            // Consecutive records often have the same subject, and then need one search.
            if std::mem::replace(&mut last_subject, subject) != subject {
                audiences.clear();
                audiences.extend(filters.find(subject));
            }
            if self.batch.first + u64::from(index) >= next {
                found.extend(audiences.iter().map(|audience| (*audience, Place { index, offset, made })));
            }
        }
        found.sort_by_key(|(audience, _)| *audience);
        let share = |found: &[(AudienceId, Place)]| Share {
            audience: found[0].0,
            selection: self.select(found.iter().map(|(_, place)| *place).collect()),
            claims_room: false,
        };
        found.chunk_by(|one, other| one.0 == other.0).map(share).collect()
    }

    /// A part of a batch is copied. Otherwise a few queued publications could keep many whole batches in memory.
    fn select(&self, mut places: Vec<Place>) -> Selection {
        let bytes_at = |place: &Place| {
            let rest = self.records.get(place.offset as usize..).unwrap_or_default();
            Record::read(&mut &*rest).and_then(|record| rest.get(..record.len())).unwrap_or_default()
        };
        let len = places.iter().map(|place| bytes_at(place).len()).sum();
        let mut records = self.records.clone();
        if len < records.len() {
            let mut copy = Vec::with_capacity(len);
            for place in &mut places {
                let offset = copy.len() as u32;
                copy.extend_from_slice(bytes_at(place));
                place.offset = offset;
            }
            records = copy.into();
        }
        let sender = self.batch.sender.clone();
        Selection { sender, records, places, base: 0, next: OnceLock::new(), follows: None }
    }
}
