//! Sends a node's log to a callback or a queue.

use std::ffi::c_void;
use std::mem::MaybeUninit;
use std::sync::Arc;

use gossip_core::{LogSink, Record};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::write_handle;
use crate::boundary::signals::{SignalsBlocked, with_callback_mask};
use crate::boundary::status::Status::GOSSIP_ERR_CLOSED;
use crate::boundary::status::gossip_status_t;
use crate::boundary::user_data::UserData;
use crate::calls::node::{gossip_t, node_of};
use crate::calls::queue::{events_of, gossip_queue_t};
use crate::values::record::{gossip_record_t, level_of};
use crate::values::stats::gossip_stats_t;

/// Receives the log of a node, one record at a time.
pub type gossip_log_cb_t =
    Option<unsafe extern "C" fn(user_data: *mut c_void, record: *const gossip_record_t)>;

/// Passes the node's log records up to `level`, a `gossip_log_level_t`, to `callback`. It replaces
/// the previous callback or queue, and may be called at any time. By default, warnings and errors
/// go to standard error. To turn that off, pass GOSSIP_LOG_OFF and a NULL `callback`.
///
/// The callback runs on its own thread, one record at a time, with no lock held, and must not
/// unwind. It may call any function except a shutdown of its node, which returns DEADLOCK. It
/// doesn't receive the records that it causes itself. The node never waits for it: up to 1024
/// records are queued, further ones are dropped, and the next record says so.
///
/// `destroy` may be NULL. Otherwise it is called exactly once with `user_data`, after the last
/// callback has returned. If this call fails or `callback` is NULL, that happens immediately. A
/// replaced callback may still be running when this returns. A shutdown delivers the remaining
/// records for up to one second; when it returns OK, `destroy` has run.
///
/// Memory: `user_data` must stay valid until `destroy`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG for an unknown level, CLOSED, FORKED; RESOURCE_LIMIT if no thread
/// can be started.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_set_log(
    node: Option<&gossip_t>,
    level: i32,
    callback: gossip_log_cb_t,
    user_data: *mut c_void,
    destroy: Option<unsafe extern "C" fn(user_data: *mut c_void)>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    uncancellable(err, || {
        // This comes first, so that `destroy` is called whatever fails.
        let user_data = UserData::new(user_data, destroy);
        let node = node_of(node)?;
        let level = level_of(level)?;
        let sink = callback.map(|callback| -> LogSink {
            Arc::new(move |record: &Record| {
                let record = gossip_record_t::from(record);
                // SAFETY: the program's own function, with its own data; `record` outlives the call.
                with_callback_mask(|| unsafe { callback(user_data.get(), &raw const record) });
            })
        });
        let _blocked = SignalsBlocked::new();
        Ok(node.set_log(level, sink)?)
    })
}

/// Returns the counters `delivered` and `dropped` of the log callback. Records are dropped if the
/// callback is too slow, or if it is removed or its level is lowered while they are queued.
///
/// Memory: free `stats` with gossip_stats_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_log_stats(
    node: Option<&gossip_t>,
    stats: Option<&mut MaybeUninit<*mut gossip_stats_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let log = node_of(node)?.log_stats();
        let rows = [("delivered", log.delivered), ("dropped", log.dropped)];
        write_handle(stats, "stats", || Ok(gossip_stats_t::new(rows)))
    })
}

/// Sends the node's log records up to `level`, a `gossip_log_level_t`, to `queue` as LOG events
/// with `tag`. Use it if your logger may only be called from its own thread. It replaces the
/// callback of `gossip_set_log`, and NULL removes the queue. Up to `max_events` records are queued
/// in addition to other events. Further records are dropped and reported by OVERFLOW.
///
/// Memory: `queue` may be closed and freed at any time. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG for an unknown level, CLOSED (the node, or the queue), FORKED;
/// RESOURCE_LIMIT if no thread can be started.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_set_log_queue(
    node: Option<&gossip_t>,
    level: i32,
    queue: Option<&gossip_queue_t>,
    tag: u64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (node, level) = (node_of(node)?, level_of(level)?);
        let events = queue.map(|queue| events_of(Some(queue))).transpose()?;
        if events.as_ref().is_some_and(|events| events.is_closed()) {
            return Err(Failure::new(GOSSIP_ERR_CLOSED, "queue is closed"));
        }
        let _blocked = SignalsBlocked::new();
        Ok(node.set_log(level, events.map(|events| events.log_sink(tag)))?)
    })
}
