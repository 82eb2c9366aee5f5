//! The part of a REQUEST event that sends the answer.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use gossip_core::{Error, Headers, MAX_TOPIC_LEN, Responder};

use crate::boundary::failure::Failure;
use crate::boundary::status::Status::{GOSSIP_ERR_INVALID_STATE, GOSSIP_ERR_TIMEOUT};

/// A received request. Dropping it unanswered fails the request.
pub(crate) struct IncomingRequest {
    /// `None` once it has been answered.
    responder: Mutex<Option<Responder>>,
    /// A NUL-terminated copy, which outlives the responder.
    topic: [u8; MAX_TOPIC_LEN + 1],
    headers: Headers,
}

impl IncomingRequest {
    pub(crate) fn new(responder: Responder) -> Self {
        let (name, mut topic) = (responder.topic().as_bytes(), [0; MAX_TOPIC_LEN + 1]);
        topic[..name.len()].copy_from_slice(name);
        Self { headers: responder.headers().clone(), responder: Mutex::new(Some(responder)), topic }
    }

    /// The topic, padded with NULs.
    pub(crate) fn topic(&self) -> &[u8] {
        &self.topic
    }

    pub(crate) fn headers(&self) -> &Headers {
        &self.headers
    }

    /// The time until the caller's timeout, unless the request has been answered.
    pub(crate) fn time_left(&self) -> Option<Duration> {
        self.responder().as_ref().map(Responder::time_left)
    }

    /// A leave waits while the result exists, unless the request has been answered.
    pub(crate) fn begin_handler(&self) -> Option<Arc<()>> {
        self.responder().as_ref().and_then(Responder::begin_handler)
    }

    /// Answers the request with `send`, unless it has been answered.
    pub(crate) fn answer(&self, send: impl FnOnce(Responder) -> Result<(), Error>) -> Result<(), Failure> {
        let responder = self.take()?;
        let is_late = responder.time_left().is_zero();
        send(responder)?;
        if is_late {
            return Err(Failure::new(GOSSIP_ERR_TIMEOUT, "answer is too late; the caller has timed out"));
        }
        Ok(())
    }

    /// Fails if the request has been answered.
    pub(crate) fn take(&self) -> Result<Responder, Failure> {
        self.responder()
            .take()
            .ok_or_else(|| Failure::new(GOSSIP_ERR_INVALID_STATE, "event has already been answered"))
    }

    fn responder(&self) -> MutexGuard<'_, Option<Responder>> {
        self.responder.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
