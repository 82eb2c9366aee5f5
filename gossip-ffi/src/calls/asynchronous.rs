//! Calls that return at once and report their result in an event queue.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;

use bytes::Bytes;
use gossip_core::Operation;
use gossip_core::internal::runtime::buffers;

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{bytes, bytes_up_to, text};
use crate::boundary::status::Status::GOSSIP_ERR_NOT_FOUND;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::dial::dial_id;
use crate::calls::join::texts;
use crate::calls::migration::migration_of;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::calls::queue::{events_of, gossip_queue_t};
use crate::calls::send::datagram;
use crate::values::addr::gossip_size_t::GOSSIP_META_MAX;

fn start(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
    operation: impl FnOnce() -> Result<Operation, Failure>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, events) = (pool_of(pool)?, events_of(queue)?);
        Ok(events.call(&pool, operation()?, Timeout(timeout_ms).duration(), tag)?)
    })
}

/// Starts `gossip_pool_join`. Read the result with `gossip_event_joined`.
///
/// All `_async` functions work alike. If one returns OK, `queue` receives exactly one
/// GOSSIP_EVENT_RESULT with `tag`, even if the call is cancelled or the pool is shut down.
/// Otherwise it receives nothing. `gossip_event_result` returns the status of the call.
/// `timeout_ms` limits the work in the background, so don't pass 0. `queue` needn't be the queue of
/// the pool.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG, INVALID_STATE before the start, CLOSED (the pool or
/// the queue), FORKED; AGAIN if the queue has `max_events` calls whose results you haven't polled
/// yet.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_join_async(
    pool: Option<&gossip_pool_t>,
    seeds: *const *const c_char,
    count: usize,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || {
        // SAFETY: the header's rule for arrays.
        Ok(Operation::Join(unsafe { texts(seeds, count) }?.into_iter().map(String::from).collect()))
    })
}

/// Starts `gossip_pool_wait_ready`. Read the result with `gossip_event_readiness`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_wait_ready_async(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || Ok(Operation::WaitReady))
}

/// Starts `gossip_pool_leave`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_leave_async(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || Ok(Operation::Leave))
}

/// Starts `gossip_pool_update_node`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_update_node_async(
    pool: Option<&gossip_pool_t>,
    meta: *const c_void,
    len: usize,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || {
        // SAFETY: the header's rule for bytes.
        let meta = unsafe { bytes_up_to(GOSSIP_META_MAX as usize, meta, len, "meta") }?;
        Ok(Operation::UpdateNode(Bytes::copy_from_slice(meta)))
    })
}

/// Starts `gossip_pool_send_reliable_to`. Read the result with `gossip_event_delivery`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_send_reliable_async(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || {
        // SAFETY: the header's rule for texts and bytes.
        let (to, data) = unsafe { (text(to, "to")?, bytes(data, len, "data")?) };
        Ok(Operation::SendReliable(to.into(), buffers::copy(data)))
    })
}

/// Starts `gossip_pool_send_best_effort_to`. You need this only if `to` may be a host name.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_send_best_effort_async(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || {
        // SAFETY: the header's rule for texts and bytes.
        let (to, data) = unsafe { (text(to, "to")?, datagram(data, len)?) };
        Ok(Operation::SendBestEffort(to.into(), Bytes::copy_from_slice(data)))
    })
}

/// Starts `gossip_pool_ping_to`. Read the result with `gossip_event_rtt_ns`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_ping_async(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || {
        // SAFETY: the header's rule for texts.
        Ok(Operation::Ping(unsafe { text(to, "to") }?.into()))
    })
}

/// Starts `gossip_pool_dial`. Take the connection with `gossip_event_take_fd`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; RESERVED.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_dial_async(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    id: i32,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || {
        // SAFETY: the header's rule for texts.
        Ok(Operation::Dial(unsafe { text(to, "to") }?.into(), dial_id(id)?))
    })
}

/// Starts `gossip_pool_doctor`. Read the result with `gossip_event_diagnosis`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_doctor_async(
    pool: Option<&gossip_pool_t>,
    target: *const c_char,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || {
        // SAFETY: the header's rule for texts.
        Ok(Operation::Doctor(unsafe { text(target, "target") }?.into()))
    })
}

/// Starts `gossip_pool_all_metrics`. Read the text with `gossip_event_data`; it isn't
/// NUL-terminated.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_all_metrics_async(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || Ok(Operation::AllMetrics))
}

/// Starts `gossip_pool_migrate`, without a progress callback. Read the result with
/// `gossip_event_migration`. To rotate a key, pass GOSSIP_MIGRATION_KEY and GOSSIP_STEP_REQUIRE.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_migrate_async(
    pool: Option<&gossip_pool_t>,
    kind: i32,
    to: *const c_void,
    len: usize,
    until: i32,
    flags: u32,
    timeout_ms: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    start(pool, timeout_ms, queue, tag, err, || {
        // SAFETY: the header's rule for bytes.
        let (to, options) = migration_of(kind, unsafe { bytes(to, len, "to") }?, until, flags)?;
        Ok(Operation::Migrate(to, options, None))
    })
}

/// Cancels the asynchronous calls that have this `tag`. Their results, CANCELLED, are in the queue
/// when this returns. Cancelling doesn't undo anything: a message may have arrived.
///
/// Memory: borrows `queue`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; NOT_FOUND if no such call is running. Its result may be in the queue.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_queue_cancel(queue: Option<&gossip_queue_t>, tag: u64) -> gossip_status_t {
    uncancellable(None, || match events_of(queue)?.cancel(tag) {
        0 => Err(Failure::new(GOSSIP_ERR_NOT_FOUND, "no running call has this tag")),
        _ => Ok(()),
    })
}
