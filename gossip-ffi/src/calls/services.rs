//! Calls that address a topic instead of a member, and handlers on threads of the library.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;

use gossip_core::{Event, Member};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{bytes, required, text, write_handle};
use crate::boundary::signals::SignalsBlocked;
use crate::boundary::status::Status::GOSSIP_ERR_INVALID_ARG;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::boundary::user_data::UserData;
use crate::calls::callbacks::run_callback;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::calls::queue::{events_of, gossip_queue_t};
use crate::calls::requests::{list_arguments, topic_and_data, write_reply};
use crate::values::event::gossip_event_t;
use crate::values::members::{gossip_member_t, gossip_members_t};

/// More threads than requests (`GOSSIP_SERVE_LIMIT`) would have nothing to do.
const THREADS_MAX: usize = gossip_core::DEFAULT_SERVE_LIMIT;

/// Handles a GOSSIP_EVENT_REQUEST, which is valid until the handler returns.
pub type gossip_handler_cb_t =
    Option<unsafe extern "C" fn(user_data: *mut c_void, request: *const gossip_event_t)>;

/// Serves `topic`, which has 1 to 255 bytes: `handler` runs for each request, on threads that this
/// call starts. `threads` is their number, from 1 to 1024. With one thread, the handler gets each
/// caller's requests in order. Up to `GOSSIP_SERVE_LIMIT` requests may be queued or running. To
/// handle requests in your own thread instead, use `gossip_pool_serve`.
///
/// The handler must respond before it returns, for example with `gossip_event_reply_bytes`.
/// Otherwise the caller gets REQUEST_FAILED. The handler doesn't free the event, and must not be
/// left by an exception or `longjmp`. It may call any function except a shutdown of its pool or
/// node, which returns DEADLOCK.
///
/// A leave waits until the handler returns, even if the caller has given up. So a handler that
/// leaves the pool itself must respond first. The handler stays registered after a leave, and
/// serves again after a join.
///
/// To stop serving, call `gossip_pool_serve` with a NULL queue. That call returns at once, and the
/// threads still handle the queued requests. A shutdown drops the queued requests, and waits for
/// the running handlers.
///
/// `destroy` may be NULL. Otherwise it is called exactly once with `user_data`, after the last
/// handler has returned, and before a shutdown returns OK. If this call fails, it calls `destroy`
/// before it returns.
///
/// A forked child runs no handler, and never calls `destroy`. If a handler forks and returns in the
/// child, its thread ends there.
///
/// Memory: copies `topic`; `user_data` must stay valid until `destroy`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, CLOSED, FORKED; INVALID_ARG for an empty or too long topic, or for
/// `threads`; INVALID_STATE if the topic is already served; RESOURCE_LIMIT if a thread can't be
/// started.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_serve_with(
    pool: Option<&gossip_pool_t>,
    topic: *const c_char,
    threads: usize,
    handler: gossip_handler_cb_t,
    user_data: *mut c_void,
    destroy: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    uncancellable(err, || {
        // This comes first, so that `destroy` is called whatever fails.
        let user_data = UserData::new(user_data, destroy);
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for texts.
        let topic = unsafe { text(topic, "topic") }?;
        let handler = required(handler, "handler")?;
        if !(1..=THREADS_MAX).contains(&threads) {
            let rule = format!("is {threads}, must be from 1 to {THREADS_MAX}");
            return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "threads", rule));
        }
        let handle = move |request: Event| {
            let request = gossip_event_t::from(request);
            // SAFETY: the program's own function, with its own data; `request` outlives the call.
            run_callback(|| unsafe { handler(user_data.get(), &raw const request) });
        };
        let _blocked = SignalsBlocked::new();
        Ok(pool.serve_on_threads(topic, threads, handle)?)
    })
}

/// Returns a snapshot of the members that serve `topic`, sorted by name. It may include this node. A
/// member serves a topic while it has a handler or a queue for it, has been ready, and hasn't begun
/// to leave. This node is omitted as soon as it stops serving. GOSSIP_EVENT_SERVERS reports changes.
///
/// Memory: free `members` with gossip_members_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_servers(
    pool: Option<&gossip_pool_t>,
    topic: *const c_char,
    members: Option<&mut MaybeUninit<*mut gossip_members_t>>,
) -> gossip_status_t {
    cancellable(None, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for texts.
        let servers = pool.servers(unsafe { text(topic, "topic") }?);
        write_handle(members, "members", || Ok(gossip_members_t::new(servers.members(), 0)))
    })
}

/// Reads the key of a call. `(NULL, 0)` means that it has none.
///
/// # Safety
/// As for `bytes`.
unsafe fn key_of<'a>(key: *const c_void, len: usize) -> Result<Option<&'a [u8]>, Failure> {
    // SAFETY: this function's contract is the same.
    let bytes = unsafe { bytes(key, len, "key") }?;
    Ok((!key.is_null()).then_some(bytes))
}

/// Calls a service (RPC): sends a request to one of the members that serve `topic`, and waits for
/// the reply. These members are the topic's *servers*, and may include this node.
///
/// `key` is a routing key, such as the id of a user. The request goes to the server that owns this
/// key, or fails. An owner isn't a lock: two servers can own a key while the list of servers changes.
/// If `key` is NULL, the calls are spread over all servers. If a server doesn't accept such a
/// request, the call tries the next one, as `gossip_pool_request_first` does. At most one handler
/// acts on the request. The settings `sticky_keys` and `prefer_idle_servers` change which server is
/// chosen.
///
/// If the topic has no server, the call waits for one. If none appears before the timeout, it
/// returns NOT_TAKEN with GOSSIP_REFUSAL_NO_SERVER, and the error's message names the cause. While
/// this node is still joining, a call with a routing key waits for the list of servers, for up to
/// half of its timeout.
///
/// `reply` may be NULL. Otherwise it receives a RESULT event. `gossip_event_data` returns the bytes
/// of the reply, and `gossip_event_member` returns the member that sent it.
///
/// Memory: copies the arguments; free `reply` with gossip_event_free. Threads: any. Blocks: up to
/// `timeout_ms`.
/// Status: as gossip_pool_request.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_call(
    pool: Option<&gossip_pool_t>,
    topic: *const c_char,
    key: *const c_void,
    key_len: usize,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    reply: Option<&mut MaybeUninit<*mut gossip_event_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rules for texts and bytes.
        let ((topic, data), key) = unsafe { (topic_and_data(topic, data, len)?, key_of(key, key_len)?) };
        write_reply(reply, &pool, pool.call_service(topic, key, data, Timeout(timeout_ms).duration())?)
    })
}

/// Starts `gossip_pool_call`. `gossip_event_result` returns its status, `gossip_event_data` the
/// reply, and `gossip_event_member` the member that was tried last, or NULL.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_request_async.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_call_async(
    pool: Option<&gossip_pool_t>,
    topic: *const c_char,
    key: *const c_void,
    key_len: usize,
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
        let ((topic, data), key) = unsafe { (topic_and_data(topic, data, len)?, key_of(key, key_len)?) };
        Ok(events.call_service(&pool, topic, key, data, Timeout(timeout_ms).duration(), tag)?)
    })
}

/// Sends a request to `count` members at once or, if `members` is NULL, to all servers of `topic`.
/// It returns OK when each has a result, even if they have all failed. A member that doesn't respond
/// delays the return until the timeout, but changes no other result. If `members` is NULL, a node that
/// is still joining waits up to half of the timeout for the servers to be listed.
///
/// `results` receives an event, from which `gossip_event_result_at` reads the result for each member:
/// in the order of `members`, or else by name. If the topic has no server, there are none. In an event
/// loop, call `gossip_pool_request_async` for each member of `gossip_pool_servers` instead.
///
/// Memory: copies the arguments; free `results` with gossip_event_free. Threads: any. Blocks: up to
/// `timeout_ms`.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG for an empty or too long topic, TOO_LARGE above 1 MiB,
/// INVALID_STATE before the start, CANCELLED, CLOSED, FORKED.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_request_all(
    pool: Option<&gossip_pool_t>,
    members: *const *const gossip_member_t,
    count: usize,
    topic: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    results: Option<&mut MaybeUninit<*mut gossip_event_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, results) = (pool_of(pool)?, required(results, "results")?);
        // SAFETY: the header's rules for arrays, texts and bytes.
        let (listed, topic, data) = unsafe { list_arguments(members, count, topic, data, len) }?;
        let given: Vec<Member> = listed.into_iter().cloned().collect();
        let timeout = Timeout(timeout_ms).duration();
        let ends = if members.is_null() {
            pool.request_all(topic, data, timeout)?
        } else {
            pool.request_all_of(&given, topic, data, timeout)?
        };
        results.write(Box::into_raw(gossip_event_t::results_of_all(pool.id(), ends, given).boxed()));
        Ok(())
    })
}
