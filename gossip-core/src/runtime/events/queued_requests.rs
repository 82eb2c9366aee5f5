//! The requests in an event queue. Unlike other events, they can be removed before the program reads them.

use std::collections::VecDeque;

use crate::pool::api::action::UserMessage;
use crate::pool::api::request::RequestId;
use crate::runtime::events::event::{Event, Source};
use crate::runtime::events::responder::Responder;

/// Oldest first. The ids of each subscriber's requests ascend.
#[derive(Debug, Default)]
pub(crate) struct QueuedRequests {
    queue: VecDeque<QueuedRequest>,
    /// Only in a stand-in: the withdrawals that the real queue has missed. Each request is withdrawn at most once.
    missed: Option<Vec<(u64, Vec<RequestId>)>>,
}

#[derive(Debug)]
pub(super) struct QueuedRequest {
    /// The number of the other event that follows it in the queue.
    pub(super) precedes: u64,
    pub(super) source: Source,
    pub(super) message: UserMessage,
    pub(super) responder: Responder,
}

impl QueuedRequests {
    pub(super) fn stand_in() -> Self {
        Self { missed: Some(Vec::new()), ..Self::default() }
    }

    /// Repeats the withdrawals of a stand-in.
    pub(super) fn catch_up(&mut self, stand_in: &mut Self) {
        for (subscriber, ids) in stand_in.missed.take().into_iter().flatten() {
            self.withdraw(subscriber, &ids).into_iter().for_each(Responder::report_withdrawn);
        }
    }

    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn push(&mut self, request: QueuedRequest) {
        self.queue.push_back(request);
    }

    /// Returns the oldest request if it precedes the other event with this number.
    pub(super) fn pop_before(&mut self, number: u64) -> Option<Event> {
        let QueuedRequest { source, message, mut responder, .. } =
            self.queue.pop_front_if(|first| first.precedes <= number)?;
        responder.mark_taken();
        Some(Event::Requested { source, message, responder })
    }

    /// Like `pop_before`, for a request that moves to another queue.
    pub(super) fn remove_before(&mut self, number: u64) -> Option<Event> {
        let QueuedRequest { source, message, responder, .. } =
            self.queue.pop_front_if(|first| first.precedes <= number)?;
        Some(Event::Requested { source, message, responder })
    }

    pub(super) fn has_any_of(&self, subscriber: u64) -> bool {
        self.queue.iter().any(|request| request.source.subscriber == subscriber)
    }

    /// Removes the requests of a subscriber that have these ascending `ids`.
    pub(super) fn withdraw(&mut self, subscriber: u64, ids: &[RequestId]) -> Vec<Responder> {
        let id_of = |request: &QueuedRequest| {
            (request.source.subscriber == subscriber).then(|| request.responder.id())
        };
        let (mut withdrawn, mut kept) = (Vec::new(), 0);
        for _ in 0..self.queue.len() {
            let Some(request) = self.queue.pop_front_if(|first| id_of(first) <= ids.last().copied()) else {
                break;
            };
            if id_of(&request).is_some_and(|id| ids.binary_search(&id).is_ok()) {
                withdrawn.push(request.responder);
            } else {
                self.queue.push_back(request);
                kept += 1;
            }
        }
        self.queue.rotate_right(kept);
        if let Some(missed) = self.missed.as_mut().filter(|_| withdrawn.len() < ids.len()) {
            missed.push((subscriber, ids.to_vec()));
        }
        withdrawn
    }
}
