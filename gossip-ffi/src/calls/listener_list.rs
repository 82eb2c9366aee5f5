//! A snapshot of a node's listeners.

use std::ffi::{CString, c_char};
use std::mem::MaybeUninit;

use gossip_core::QueueStats;

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, c_text};
use crate::boundary::pointers::{required, write_handle, write_optional};
use crate::boundary::status::gossip_status_t;
use crate::calls::node::{gossip_t, node_of};
use crate::values::stats::write_queue_stats;

/// A snapshot of a node's listeners and their counters. It is immutable.
pub struct gossip_listeners_t {
    rows: Vec<(CString, QueueStats)>,
}

/// Lists the listeners of a node: first the native listener, then ids, then prefixes.
///
/// Memory: free `listeners` with gossip_listeners_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listeners(
    node: Option<&gossip_t>,
    listeners: Option<&mut MaybeUninit<*mut gossip_listeners_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let all = node_of(node)?.listener_stats();
        let rows = all.into_iter().map(|(name, stats)| (c_text(name.to_string()), stats)).collect();
        write_handle(listeners, "listeners", || Ok(gossip_listeners_t { rows }))
    })
}

/// Returns the number of listeners, or 0 for NULL.
///
/// Memory: borrows `listeners`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_listeners_len(listeners: Option<&gossip_listeners_t>) -> usize {
    or_on_panic(0, || listeners.map_or(0, |listeners| listeners.rows.len()))
}

/// Returns the name and counters of the listener at `index`, like `gossip_listener_name` and
/// `gossip_listener_stats`. Each out-parameter may be NULL.
///
/// Memory: `name` lives as long as `listeners`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listeners_at(
    listeners: Option<&gossip_listeners_t>,
    index: usize,
    name: Option<&mut MaybeUninit<*const c_char>>,
    accepted: Option<&mut MaybeUninit<u64>>,
    dropped: Option<&mut MaybeUninit<u64>>,
    pending: Option<&mut MaybeUninit<u64>>,
    limit: Option<&mut MaybeUninit<u64>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let rows = &required(listeners, "listeners")?.rows;
        let (text, stats) = rows.get(index).ok_or_else(|| Failure::out_of_range(index, rows.len()))?;
        write_optional(name, text.as_ptr());
        write_queue_stats(stats, [accepted, dropped, pending, limit]);
        Ok(())
    })
}

/// Frees the snapshot. The listeners aren't affected.
///
/// Memory: frees `listeners` and the names. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_listeners_free(listeners: Option<Box<gossip_listeners_t>>) {
    or_on_panic((), || drop(listeners));
}
