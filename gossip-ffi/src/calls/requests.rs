//! Requests to a member, and serving a topic.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;

use bytes::Bytes;
use gossip_core::internal::runtime::buffers;
use gossip_core::{Error, MAX_REQUEST_LEN, Member, Pool, RequestEnd};

use crate::boundary::entry::cancellable;
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{bytes_up_to, list, required, text};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::calls::queue::{events_of, gossip_queue_t};
use crate::values::event::gossip_event_t;
use crate::values::members::gossip_member_t;

/// The limits of requests.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_request_limit_t {
    /// The maximum size of a topic in bytes, without the NUL.
    GOSSIP_TOPIC_MAX = 255,
    /// The maximum size of a request or a reply in bytes.
    GOSSIP_REQUEST_MAX = 1048576,
    /// A `limit` for `gossip_pool_serve` that suits most programs.
    GOSSIP_SERVE_LIMIT = 1024,
}

/// Reads the topic and the data of a request.
///
/// # Safety
/// As for `text` and `bytes`.
pub(crate) unsafe fn topic_and_data<'a>(
    topic: *const c_char,
    data: *const c_void,
    len: usize,
) -> Result<(&'a str, Bytes), Failure> {
    // SAFETY: this function's contract is the same.
    let (topic, data) = unsafe { (text(topic, "topic")?, bytes_up_to(MAX_REQUEST_LEN, data, len, "data")?) };
    Ok((topic, buffers::copy(data)))
}

/// Reads the members, the topic and the data of a request to a list.
///
/// # Safety
/// As for `list`, `text` and `bytes`. Each member is NULL or valid.
pub(crate) unsafe fn list_arguments<'a>(
    members: *const *const gossip_member_t,
    count: usize,
    topic: *const c_char,
    data: *const c_void,
    len: usize,
) -> Result<(Vec<&'a Member>, &'a str, Bytes), Failure> {
    // SAFETY: this function's contract is the same.
    let (handles, (topic, data)) =
        unsafe { (list(members, count, "members")?, topic_and_data(topic, data, len)?) };
    let mut members = Vec::with_capacity(count);
    for handle in handles {
        // SAFETY: it is NULL or valid.
        members.push(required(unsafe { handle.as_ref() }, "members")?.member());
    }
    Ok((members, topic, data))
}

/// Returns the failure of a blocking request, or writes its reply to an optional out-parameter.
pub(crate) fn write_reply(
    reply: Option<&mut MaybeUninit<*mut gossip_event_t>>,
    pool: &Pool,
    end: RequestEnd<Error>,
) -> Result<(), Failure> {
    let data = end.result.map_err(|error| Failure::from(error).about(end.subject.as_deref()))?;
    if let Some(reply) = reply {
        let member = end.chosen.map(|chosen| chosen.member);
        reply.write(Box::into_raw(gossip_event_t::reply_from(pool.id(), member, data).boxed()));
    }
    Ok(())
}

/// Sends a request to a member, which may be this node, and waits for the reply of its handler for
/// `topic`. `to` is the member's name or IP address with port; host names aren't resolved. `reply`
/// may be NULL; otherwise it receives a RESULT event whose `gossip_event_data` is the reply.
/// Requests to one member arrive in the order of the calls, and a handler runs at most once for
/// each. The status says whether it ran:
///
/// - OK and REQUEST_FAILED: it ran. The message of the error has the reason that it gave.
/// - NOT_TAKEN: it never runs, so you can try another member. The member is unknown, unreachable or
///   leaving, doesn't serve the topic, is overloaded, or has declined. With a timeout of 0 nothing is
///   sent.
/// - TIMEOUT, CONNECT, CANCELLED and CLOSED: it may have run, or may still run.
///
/// Memory: copies the arguments; free `reply` with gossip_event_free. Threads: any. Blocks: up to
/// `timeout_ms`.
/// Status: as above; NULL_ARG, INVALID_UTF8, INVALID_ARG for an empty or too long topic, TOO_LARGE
/// above 1 MiB, INVALID_STATE before the start, FORKED.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_request(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    topic: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    reply: Option<&mut MaybeUninit<*mut gossip_event_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rules for texts and bytes.
        let (to, (topic, data)) = unsafe { (text(to, "to")?, topic_and_data(topic, data, len)?) };
        write_reply(reply, &pool, pool.request_detailed(to, topic, data, Timeout(timeout_ms).duration())?)
    })
}

/// Starts `gossip_pool_request`. `gossip_event_result` returns its status, and `gossip_event_data`
/// the reply. The member drops a cancelled request unless its handler has begun.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_request_async(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    topic: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, events) = (pool_of(pool)?, events_of(queue)?);
        // SAFETY: the header's rules for texts and bytes.
        let (to, (topic, data)) = unsafe { (text(to, "to")?, topic_and_data(topic, data, len)?) };
        Ok(events.request(&pool, to, topic, data, Timeout(timeout_ms).duration(), tag)?)
    })
}

/// Like `gossip_pool_request`, for the first of `count` members that takes the request, such as the
/// owners of a key. The timeout is for all attempts together. The request moves on only if it wasn't
/// taken, so at most one handler acts on it. Members that are suspect or don't respond are tried
/// last. Two members can therefore act for one key: if a key must have a single writer, pass only
/// its first owner.
///
/// `chosen` may be NULL. Otherwise it receives the index of the member that was tried last, even if
/// the request fails there. It is unchanged if no member was tried, or if the call was interrupted.
/// NOT_TAKEN means that no member has taken the request.
///
/// Memory: copies the arguments; free `reply` with gossip_event_free. Threads: any. Blocks: up to
/// `timeout_ms`.
/// Status: as gossip_pool_request.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_request_first(
    pool: Option<&gossip_pool_t>,
    members: *const *const gossip_member_t,
    count: usize,
    topic: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    chosen: Option<&mut MaybeUninit<usize>>,
    reply: Option<&mut MaybeUninit<*mut gossip_event_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rules for arrays, texts and bytes.
        let (members, topic, data) = unsafe { list_arguments(members, count, topic, data, len) }?;
        let end = pool.request_first(members, topic, data, Timeout(timeout_ms).duration())?;
        if let (Some(index), Some(chosen)) = (chosen, &end.chosen) {
            index.write(chosen.index);
        }
        write_reply(reply, &pool, end)
    })
}

/// Starts `gossip_pool_request_first`. `gossip_event_result` returns its status, `gossip_event_data`
/// the reply, and `gossip_event_member` the member that was tried last, or NULL.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_request_async.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_request_first_async(
    pool: Option<&gossip_pool_t>,
    members: *const *const gossip_member_t,
    count: usize,
    topic: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, events) = (pool_of(pool)?, events_of(queue)?);
        // SAFETY: the header's rules for arrays, texts and bytes.
        let (members, topic, data) = unsafe { list_arguments(members, count, topic, data, len) }?;
        Ok(events.request_first(&pool, members, topic, data, Timeout(timeout_ms).duration(), tag)?)
    })
}

/// Serves `topic`, which has 1 to 255 bytes: each request for it becomes a GOSSIP_EVENT_REQUEST
/// with `tag` in `queue`. That needn't be the queue of the pool, and a pool with a delegate can
/// serve too. While `limit` requests are unanswered, further callers get NOT_TAKEN.
/// A request that is cancelled, or can't be answered in time, disappears from the queue. So poll a
/// request only when you can begin it.
///
/// To stop serving, pass a NULL `queue`, or close the queue. Requests that have been queued can
/// still be answered.
///
/// Memory: copies `topic`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, CLOSED (the pool or the queue), FORKED; INVALID_ARG for an empty
/// or too long topic, or a `limit` of 0; INVALID_STATE if the topic is already served.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_serve(
    pool: Option<&gossip_pool_t>,
    topic: *const c_char,
    limit: usize,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for texts.
        let topic = unsafe { text(topic, "topic") }?;
        if queue.is_some() {
            pool.serve(topic, limit, &events_of(queue)?, tag)?.detach();
        } else {
            pool.stop_serving(topic);
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use gossip_core::{DEFAULT_SERVE_LIMIT, MAX_TOPIC_LEN};

    use super::gossip_request_limit_t::*;
    use super::*;

    #[test]
    fn the_limits_are_those_of_the_core() {
        assert_eq!(GOSSIP_TOPIC_MAX as usize, MAX_TOPIC_LEN);
        assert_eq!(GOSSIP_REQUEST_MAX as usize, MAX_REQUEST_LEN);
        assert_eq!(GOSSIP_SERVE_LIMIT as usize, DEFAULT_SERVE_LIMIT);
    }
}
