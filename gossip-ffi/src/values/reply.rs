//! Answers to the questions and requests among the events.

use std::ffi::{c_char, c_void};
use std::sync::PoisonError;

use bytes::Bytes;
use gossip_core::internal::runtime::{buffers, set_own_handler};
use gossip_core::{Answer, MAX_REQUEST_LEN, Reply};

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::Failure;
use crate::boundary::handle::check_origin;
use crate::boundary::pointers::{bytes, bytes_up_to, required, text};
use crate::boundary::status::Status::{GOSSIP_ERR_INVALID_ARG, GOSSIP_ERR_INVALID_STATE, GOSSIP_ERR_TIMEOUT};
use crate::boundary::status::gossip_status_t;
use crate::values::event::gossip_event_t;
use crate::values::event_type::gossip_event_type_t::{self, *};
use crate::values::request::IncomingRequest;

/// The answer to a yes-or-no question. 0 means that the callback failed.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_verdict_t {
    /// Yes.
    GOSSIP_VERDICT_ACCEPT = 1,
    /// No.
    GOSSIP_VERDICT_REJECT = 2,
}

use gossip_verdict_t::*;

impl gossip_event_t {
    /// The request of a REQUEST event. Fails in a forked child.
    fn incoming_request(&self) -> Result<Option<&IncomingRequest>, Failure> {
        check_origin(self.origin)?;
        Ok(self.request.as_deref())
    }

    /// Answers a question of one of these `kinds`, once.
    fn reply(&self, kinds: &[gossip_event_type_t], send: impl FnOnce(Answer)) -> Result<(), Failure> {
        if !kinds.contains(&self.kind) {
            let rule = format!(
                "is {}, which does not accept this kind of answer",
                self.kind.name().to_string_lossy()
            );
            return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "event", rule));
        }
        let answer = self
            .answer
            .as_ref()
            .and_then(|answer| answer.lock().unwrap_or_else(PoisonError::into_inner).take());
        let answer = answer
            .ok_or_else(|| Failure::new(GOSSIP_ERR_INVALID_STATE, "event has already been answered"))?;
        let is_late = answer.time_left().is_zero();
        send(answer);
        if is_late {
            return Err(Failure::new(GOSSIP_ERR_TIMEOUT, "answer is too late; the default was used"));
        }
        Ok(())
    }
}

/// Returns the milliseconds that are left to answer a question or a request: 0 if it is too late,
/// and -1 if the event needs no answer. A request's time counts from when this node read it, so the
/// caller has less left if the network was slow or this process was paused.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_deadline_ms(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(-1, || {
        let left = event.filter(|event| event.origin.is_here()).and_then(|event| match &event.answer {
            Some(answer) => {
                answer.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map(Answer::time_left)
            }
            None => event.request.as_ref()?.time_left(),
        });
        left.map_or(-1, |left| i32::try_from(left.as_micros().div_ceil(1000)).unwrap_or(i32::MAX))
    })
}

/// Answers ASK_MERGE, ASK_ALIVE or ASK_TCP_PING with a `gossip_verdict_t`. `reason` is for the log
/// and may be NULL. An invalid verdict leaves the question open.
///
/// It also answers a REQUEST. After GOSSIP_VERDICT_REJECT the caller gets REQUEST_FAILED with
/// `reason`, and the handler counts as failed; for a normal result, call `gossip_event_reject`.
/// GOSSIP_VERDICT_ACCEPT sends an empty reply.
///
/// Memory: borrows `reason` for the call. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; INVALID_ARG for other events or verdicts; INVALID_STATE
/// if it has been answered; TIMEOUT if it is too late; CLOSED if a request's pool is shut down.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_event_reply_verdict(
    event: Option<&gossip_event_t>,
    verdict: i32,
    reason: *const c_char,
) -> gossip_status_t {
    const KINDS: &[gossip_event_type_t] =
        &[GOSSIP_EVENT_ASK_MERGE, GOSSIP_EVENT_ASK_ALIVE, GOSSIP_EVENT_ASK_TCP_PING];
    uncancellable(None, || {
        let event = required(event, "event")?;
        // SAFETY: the header's rule for texts.
        let reason = if reason.is_null() { "" } else { unsafe { text(reason, "reason") }? };
        let accepts = verdict == GOSSIP_VERDICT_ACCEPT as i32;
        if !accepts && verdict != GOSSIP_VERDICT_REJECT as i32 {
            let rule = format!("is {verdict}, must be one of gossip_verdict_t");
            return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "verdict", rule));
        }
        match event.incoming_request()? {
            Some(request) if accepts => request.answer(|responder| responder.reply(Bytes::new())),
            Some(request) => request.answer(|responder| responder.fail(reason)),
            None if accepts => event.reply(KINDS, Answer::admit),
            None => event.reply(KINDS, |answer| answer.refuse(reason)),
        }
    })
}

/// Answers a REQUEST with up to 1 MiB, or ASK_LOCAL_STATE with up to 20 MiB. If the data is too
/// large, the event stays unanswered. For a request, TIMEOUT means that the caller has stopped
/// waiting. That isn't a fault of your program, so continue with the next request.
///
/// Memory: copies the bytes. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; TOO_LARGE; INVALID_ARG for other events; INVALID_STATE if
/// it has been answered; TIMEOUT if it is too late; CLOSED if a request's pool is shut down.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_event_reply_bytes(
    event: Option<&gossip_event_t>,
    data: *const c_void,
    len: usize,
) -> gossip_status_t {
    uncancellable(None, || {
        let event = required(event, "event")?;
        if let Some(request) = event.incoming_request()? {
            // SAFETY: the header's rule for bytes.
            let data = unsafe { bytes_up_to(MAX_REQUEST_LEN, data, len, "data") }?;
            return request.answer(|responder| responder.reply(buffers::copy(data)));
        }
        // SAFETY: the header's rule for bytes.
        let data = unsafe { bytes(data, len, "data") }?;
        event.reply(&[GOSSIP_EVENT_ASK_LOCAL_STATE], |answer| {
            answer.give(Reply::State(Bytes::copy_from_slice(data)));
        })
    })
}

/// Rejects a REQUEST on purpose. The caller gets REQUEST_FAILED with `reason`, which may be NULL.
/// That is a normal result: unlike failures, rejections never make the topic count as failing.
///
/// Memory: borrows `reason` for the call. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; INVALID_ARG for other events; INVALID_STATE if it has been
/// answered; TIMEOUT if it is too late; CLOSED if the pool is shut down.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_event_reject(
    event: Option<&gossip_event_t>,
    reason: *const c_char,
) -> gossip_status_t {
    uncancellable(None, || {
        let event = required(event, "event")?;
        // SAFETY: the header's rule for texts.
        let reason = if reason.is_null() { "" } else { unsafe { text(reason, "reason") }? };
        match event.incoming_request()? {
            Some(request) => request.answer(|responder| responder.reject(reason)),
            None => Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "event", "is not a request")),
        }
    })
}

/// Says that the calling thread now runs the handler of an unanswered REQUEST. Call it with NULL when
/// the handler has returned. Until then a leave waits for the thread, within its timeout, even if the
/// request is answered or its caller gives up. That also ends if the thread exits, or begins a leave
/// itself. `gossip_pool_serve_with` and the C++ `pool::serve` with a handler do this for you.
///
/// Memory: borrows `event`, which may be NULL; you may free it at any time. Threads: any. Blocks: no.
/// Status: FORKED; INVALID_ARG for other events.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_set_running(event: Option<&gossip_event_t>) -> gossip_status_t {
    uncancellable(None, || {
        let work = match event.map(gossip_event_t::incoming_request).transpose()? {
            Some(Some(request)) => request.begin_handler(),
            Some(None) => return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "event", "is not a request")),
            None => None,
        };
        set_own_handler(work);
        Ok(())
    })
}

/// Declines a REQUEST that you haven't acted on, for example because too little time is left. The
/// caller gets NOT_TAKEN, and may send the request to another member.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; INVALID_ARG for other events; INVALID_STATE if it has been answered;
/// CLOSED if the pool is shut down.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_decline(event: Option<&gossip_event_t>) -> gossip_status_t {
    uncancellable(None, || match required(event, "event")?.incoming_request()? {
        Some(request) => Ok(request.take()?.decline()?),
        None => Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "event", "is not a request")),
    })
}
