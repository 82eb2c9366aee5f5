//! The results of calls in an event queue. Each call reserves a slot, so that its result is never dropped.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::base::ids::PoolId;
use crate::base::queue_map::{QueueMap, QueueSet};
use crate::pool::api::request::{Chosen, RequestSubject};
use crate::runtime::call::{Call, Output};
use crate::runtime::error::Error;

/// The result of [`Events::call`](crate::Events::call), or of another call whose result goes to an event queue.
#[derive(Debug)]
#[non_exhaustive]
pub struct CallResult {
    /// The tag of the call.
    pub tag: u64,
    /// The pool that was called.
    pub pool: PoolId,
    /// The result of the blocking function, or [`Error::Cancelled`] if the call was cancelled or the queue closed.
    pub result: Result<Output, Error>,
    /// The member that the result of `request_first` or `call_service` is about.
    pub chosen: Option<Box<Chosen>>,
    /// The topic and the member of a request that has no reply.
    pub subject: Option<Box<RequestSubject>>,
    /// Whether the timeout had expired when the call ended.
    pub is_late: bool,
    /// Frees the slot when the result is dropped.
    _slot: OwnedSemaphorePermit,
}

/// The running calls of an event queue, protected by the queue's lock.
#[derive(Debug)]
pub(crate) struct OpenCalls {
    last: u64,
    calls: QueueMap<u64, OpenCall>,
    /// The tag and the number of each call, so that cancelling one doesn't visit all.
    tags: QueueSet<(u64, u64)>,
    /// One for each running call and each result that has not been dropped.
    slots: Arc<Semaphore>,
    limit: usize,
}

#[derive(Debug)]
struct OpenCall {
    tag: u64,
    pool: PoolId,
    slot: OwnedSemaphorePermit,
    /// `None` until the task has been spawned.
    call: Option<Call>,
}

pub(crate) type CallOutcome = Result<Output, Error>;

/// A result and its task. Drop the task outside the queue's lock, which it may need.
pub(crate) type Ended = (CallResult, Option<Call>);

impl OpenCalls {
    /// For a queue of `capacity` events.
    pub(crate) fn new(capacity: usize) -> Self {
        let limit = capacity.min(Semaphore::MAX_PERMITS);
        Self {
            last: 0,
            calls: QueueMap::default(),
            tags: QueueSet::default(),
            slots: Arc::new(Semaphore::new(limit)),
            limit,
        }
    }

    /// Reserves a slot for a call, and returns the call's number.
    pub(crate) fn add(&mut self, tag: u64, pool: PoolId) -> Result<u64, Error> {
        let slot = Arc::clone(&self.slots).try_acquire_owned().map_err(|_| Error::QueueFull(self.limit))?;
        self.last += 1;
        self.calls.insert(self.last, OpenCall { tag, pool, slot, call: None });
        self.tags.insert((tag, self.last), ());
        Ok(self.last)
    }

    /// Stores the task of a call, or returns it if the call has already ended or been cancelled.
    pub(crate) fn begun(&mut self, number: u64, call: Call) -> Option<Call> {
        let Some(open) = self.calls.get_mut(&number) else { return Some(call) };
        open.call = Some(call);
        None
    }

    /// Removes a call that could not begin. Returns false if it already has a result.
    pub(crate) fn forget(&mut self, number: u64) -> bool {
        self.remove(number).is_some()
    }

    /// Ends a call. Returns `None` if it has already ended.
    pub(crate) fn end(&mut self, number: u64, outcome: CallOutcome, is_late: bool) -> Option<Ended> {
        Some(self.remove(number)?.end(outcome, is_late))
    }

    /// Cancels the calls with this tag, or all.
    pub(crate) fn cancel(&mut self, tag: Option<u64>) -> Vec<Ended> {
        let calls = self.tags.iter_from((tag.unwrap_or(0), 0)).map(|(call, ())| *call);
        let meant = calls.take_while(|(other, _)| tag.is_none_or(|tag| tag == *other));
        let numbers: Vec<u64> = meant.map(|(_, number)| number).collect();
        let mut ended = Vec::new();
        for number in numbers {
            ended.extend(self.end(number, Err(Error::Cancelled), false));
        }
        ended
    }

    fn remove(&mut self, number: u64) -> Option<OpenCall> {
        let call = self.calls.remove(&number)?;
        self.tags.remove(&(call.tag, number));
        Some(call)
    }
}

impl OpenCall {
    fn end(self, outcome: CallOutcome, is_late: bool) -> Ended {
        let Self { tag, pool, slot, call } = self;
        let (result, chosen, subject) = match outcome {
            Ok(Output::RequestEnd(end) | Output::ChosenEnd(end)) => {
                (end.result.map(Output::Reply), end.chosen.map(Box::new), end.subject)
            }
            other => (other, None, None),
        };
        (CallResult { tag, pool, result, chosen, subject, is_late, _slot: slot }, call)
    }
}
