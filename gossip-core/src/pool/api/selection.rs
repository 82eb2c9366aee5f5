//! What the machine and its driver tell each other about the queue of a subscription.
//!
//! Each publication that a node receives, and each loss that it reports, gets a *position*. Positions ascend across all
//! subscriptions of a pool, so they give the order in a shared queue. They also keep up with the pool's time in
//! nanoseconds, so that several pools can share a queue.

use std::fmt;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::wire::publications::{Publication, size_of_records};

/// The records of one batch that match one filter. All subscriptions with that filter share it.
pub struct Selection {
    pub(crate) sender: NodeName,
    pub(crate) records: Bytes,
    /// One for each record, and at least one.
    pub(crate) places: Vec<RecordPlace>,
    /// The position of the batch's first record.
    pub(crate) base: u64,
    /// The filter's next selection. Through it, one item of a queue can stand for many batches. Only the machine sets
    /// it, so no thread ever waits for it.
    pub(crate) next: OnceLock<Arc<Self>>,
    /// The end of the selection whose `next` this is.
    pub(crate) follows: Option<u64>,
}

/// Where a record is.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecordPlace {
    /// Its index in the batch.
    pub(crate) index: u32,
    /// Its offset in `records`.
    pub(crate) offset: u32,
    /// When it was published.
    pub(crate) made: Time,
}

impl Selection {
    #[inline]
    pub(crate) fn position(&self, record: usize) -> u64 {
        self.base + self.places.get(record).map_or(0, |place| u64::from(place.index))
    }

    #[inline(always)]
    pub(crate) fn publication(&self, record: usize) -> Option<Publication> {
        Publication::at(&self.records, self.places.get(record)?.offset as usize, &self.sender)
    }

    #[inline]
    pub(crate) fn size_of(&self, record: usize) -> u64 {
        let offset =
            |record: usize| self.places.get(record).map_or(self.records.len(), |it| it.offset as usize);
        size_of_records(offset(record + 1) - offset(record), 1) as u64
    }

    /// The position of its last record.
    pub(crate) fn end(&self) -> u64 {
        self.position(self.places.len() - 1)
    }

    pub(crate) fn size(&self) -> u64 {
        size_of_records(self.records.len(), self.places.len()) as u64
    }
}

/// A loop, because recursion through thousands of selections could overflow the stack of the program's thread.
impl Drop for Selection {
    fn drop(&mut self) {
        while let Some(mut next) = self.next.take().and_then(Arc::into_inner) {
            std::mem::swap(&mut self.next, &mut next.next);
        }
    }
}

/// Without the data, which does not belong in a log.
impl fmt::Debug for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} publications from {:?}", self.places.len(), self.sender)
    }
}

/// Events for the queue of a subscription.
#[derive(Debug)]
pub enum QueueItem {
    /// The records from this index on.
    Publications(Arc<Selection>, usize),
    /// *Publications lost*, with its position.
    Lost(u64),
}

/// One thing that the driver must do with the queue of a subscription.
#[derive(Debug)]
pub enum QueueAction {
    /// Add these events.
    Append(QueueItem),
    /// Drop the unread events.
    Clear,
    /// Call `Machine::on_read` once the program has read the event at this position.
    Await(u64),
}

/// How far the program has read a subscription.
#[derive(Debug, Clone, Copy, Default)]
pub struct Progress {
    /// The position of the last event that it has read.
    pub(crate) position: u64,
    /// The number of the publications that it has read.
    pub(crate) publications: u64,
    /// The end of the time that the reader of its queue has earned.
    pub(crate) busy_until: Time,
}

impl Progress {
    /// For a subscription that the driver has already ended. The machine never waits for it.
    pub const ENDED: Self = Self { position: u64::MAX, publications: 0, busy_until: Time::ZERO };
}
