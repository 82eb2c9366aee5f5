//! The results that a receiver stores until their caller confirms them.
//!
//! A caller confirms results by counting them. So a reply that it no longer awaits can't simply be removed. It becomes
//! a *blank* instead: an empty result with a number that no call has.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::base::time::Time;
use crate::pool::parts::links::arrival::{Holder, LinkResult};
use crate::pool::parts::links::call::OVERHEAD;
use crate::pool::parts::links::shares::Shares;
use crate::wire::link::{Head, LinkRecord};

/// The limit on stored results, which only callers that never confirm them can reach.
const RESULTS_MAX: usize = 1 << 20;

/// The size of a reply is unknown when its request is accepted, so replies can exceed their limit by this factor.
const EXCESS_MAX: usize = 32;

/// The memory of the results of all links.
#[derive(Debug)]
pub(super) struct ResultMemory {
    count: usize,
    pub(super) replies: Shares<Holder>,
}

impl ResultMemory {
    pub(super) fn new(limit: usize) -> Self {
        Self { count: 0, replies: Shares::new(limit) }
    }

    pub(super) fn bytes(&self) -> usize {
        self.replies.total() + self.count * OVERHEAD
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.count > RESULTS_MAX || self.replies.total() / EXCESS_MAX > self.replies.limit()
    }
}

/// The results of one link, oldest first.
#[derive(Debug)]
pub(super) struct Results {
    link: u64,
    stored: VecDeque<StoredResult>,
    /// How many results the caller has confirmed on the current connection.
    confirmed: u64,
    /// How many of the stored results the current connection has got.
    handed: usize,
}

#[derive(Debug)]
pub(super) struct StoredResult {
    record: LinkRecord,
    /// See [`LinkResult::request`].
    request: Option<(Arc<str>, Time)>,
    /// Whether a leave waits for its confirmation.
    pub(super) delays_leave: bool,
}

impl StoredResult {
    pub(super) fn new(number: u64, result: LinkResult) -> Self {
        let record = LinkRecord { number, head: Head::Result(result.status), data: result.data };
        Self { record, request: result.request, delays_leave: true }
    }

    pub(super) fn blank() -> Self {
        Self { record: LinkRecord::blank(), request: None, delays_leave: false }
    }

    pub(super) fn is_blank(&self) -> bool {
        self.record.number == LinkRecord::blank().number
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.request.as_ref().map(|(_, deadline)| *deadline)
    }

    fn holder(&self, link: u64) -> Option<Holder> {
        let (topic, _) = self.request.as_ref().filter(|_| !self.record.data.is_empty())?;
        Some((Some(link), Arc::clone(topic)))
    }

    fn free(&self, link: u64, memory: &mut ResultMemory) {
        if let Some(holder) = self.holder(link) {
            memory.replies.subtract(holder, self.record.data.len());
        }
    }
}

impl Results {
    pub(super) fn new(link: u64) -> Self {
        Self { link, stored: VecDeque::new(), confirmed: 0, handed: 0 }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.stored.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &StoredResult> {
        self.stored.iter()
    }

    pub(super) fn bytes(&self) -> usize {
        self.stored.iter().map(|result| result.record.data.len() + OVERHEAD).sum()
    }

    pub(super) fn push(&mut self, result: StoredResult, memory: &mut ResultMemory) {
        memory.count += 1;
        if let Some(holder) = result.holder(self.link) {
            memory.replies.add(holder, result.record.data.len());
        }
        self.stored.push_back(result);
    }

    /// The link has a new connection, which gets all results again.
    pub(super) fn rewind(&mut self) {
        self.confirmed = 0;
        self.handed = 0;
    }

    /// The results that the current connection hasn't got yet.
    pub(super) fn take_new(&mut self) -> Vec<LinkRecord> {
        let first = std::mem::replace(&mut self.handed, self.stored.len());
        self.stored.range(first..).map(|result| result.record.clone()).collect()
    }

    /// The caller has received so many results on the current connection.
    pub(super) fn confirm(&mut self, confirmed: u64, memory: &mut ResultMemory) {
        let count = usize::try_from(confirmed.saturating_sub(self.confirmed)).unwrap_or(0).min(self.handed);
        self.confirmed += count as u64;
        self.handed -= count;
        self.remove_first(count, memory);
        debug_assert!(self.handed <= self.stored.len());
        debug_assert!(memory.count > 0 || memory.replies.total() == 0);
    }

    pub(super) fn discard(mut self, memory: &mut ResultMemory) {
        self.remove_first(self.stored.len(), memory);
    }

    fn remove_first(&mut self, count: usize, memory: &mut ResultMemory) {
        memory.count -= count;
        for result in self.stored.drain(..count) {
            result.free(self.link, memory);
        }
    }

    /// Blanks the responses that `is_unwanted` selects by number and deadline. Returns their numbers in ascending order.
    pub(super) fn blank(
        &mut self,
        memory: &mut ResultMemory,
        is_unwanted: impl Fn(u64, Time) -> bool,
    ) -> Vec<u64> {
        let mut numbers = Vec::new();
        for result in &mut self.stored {
            if result.deadline().is_some_and(|deadline| is_unwanted(result.record.number, deadline)) {
                numbers.push(result.record.number);
                result.free(self.link, memory);
                *result = StoredResult::blank();
            }
        }
        numbers.sort_unstable();
        numbers
    }
}
