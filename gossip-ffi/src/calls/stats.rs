//! Counters by name, and the metrics as text.

use std::ffi::c_char;
use std::mem::MaybeUninit;

use gossip_core::{Gossip, QueueStats};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::pointers::{fill_text, write_handle};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::node::{gossip_t, node_of};
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::values::stats::gossip_stats_t;

/// Returns the counters of the port. They are followed by `accepted`, `dropped`, `pending` and
/// `limit` for each open listener and the packet receiver, with names such as `native/accepted`,
/// `id 0x0101/dropped`, `prefix SSH-/pending` and `packets/limit`.
///
/// Memory: free `stats` with gossip_stats_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_stats(
    node: Option<&gossip_t>,
    stats: Option<&mut MaybeUninit<*mut gossip_stats_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let node = node_of(node)?;
        write_handle(stats, "stats", || Ok(gossip_stats_t::new(port_rows(&node))))
    })
}

/// Returns the counters of a running pool. Before the start and after the shutdown, use
/// `gossip_pool_metrics_text`.
///
/// Memory: free `stats` with gossip_stats_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_stats(
    pool: Option<&gossip_pool_t>,
    stats: Option<&mut MaybeUninit<*mut gossip_stats_t>>,
) -> gossip_status_t {
    cancellable(None, || {
        let pool = pool_of(pool)?.stats()?;
        write_handle(stats, "stats", || Ok(gossip_stats_t::new(pool.rows())))
    })
}

/// Writes the metrics of the port, its listeners and all pools in the Prometheus text format.
/// docs/reference/metrics.md lists them. Serve them as `text/plain; version=0.0.4; charset=utf-8`. The text
/// may grow between calls, so after BUFFER_TOO_SMALL allow somewhat more than `len`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_metrics_text(
    node: Option<&gossip_t>,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let metrics = node_of(node)?.metrics();
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(metrics.as_bytes(), buf, cap, len) }
    })
}

/// Writes the metrics of one pool in the same format. They are 0 before the start, and keep their
/// last values after the shutdown.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_metrics_text(
    pool: Option<&gossip_pool_t>,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let metrics = pool_of(pool)?.metrics();
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(metrics.as_bytes(), buf, cap, len) }
    })
}

/// Writes the metrics of this pool from all workers on this host. Each series has the worker's port
/// as the label `worker`. It works before the pool is ready. To include the other pools, the ports
/// and the listeners, use `gossip_pool_all_metrics` instead.
///
/// The call asks the other workers, and leaves out any that doesn't answer within `timeout_ms`.
/// 1000 is enough. Each call asks them again, so avoid BUFFER_TOO_SMALL with a large buffer: allow
/// 64 KiB for each worker, and 8 KiB for each of its topics. Long names or labels need more.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_host_metrics(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || {
        let metrics = pool_of(pool)?.host_metrics(Timeout(timeout_ms).duration())?;
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(metrics.as_bytes(), buf, cap, len) }
    })
}

/// Writes the metrics of all workers on this host, with all their pools, their ports and their
/// listeners. Serve this text if several workers share one HTTP port. Each series has the worker's
/// port as the label `worker`. Any pool of the node gives the same text, even before it is ready.
/// If another node on this host isn't a worker, the text includes only those of its pools that this
/// node has too.
///
/// The call asks the other workers, and leaves out any that doesn't answer within `timeout_ms`.
/// 1000 is enough. Each call asks them again, so avoid BUFFER_TOO_SMALL with a large buffer: allow
/// 64 KiB for each pool of each worker, and 8 KiB for each topic. In an event loop, use
/// `gossip_pool_all_metrics_async`, which needs no buffer and doesn't block.
///
/// This worker is left out too if it is late, for example because it can't start a thread. With the
/// timeout 0, the call asks no other worker, and waits up to 5 s for this one.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_all_metrics(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || {
        let metrics = pool_of(pool)?.all_metrics(Timeout(timeout_ms).duration())?;
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(metrics.as_bytes(), buf, cap, len) }
    })
}

fn port_rows(node: &Gossip) -> Vec<(String, u64)> {
    let queue = |name: &str, stats: QueueStats| {
        stats.rows().into_iter().map(|(row, value)| (format!("{name}/{row}"), value)).collect::<Vec<_>>()
    };
    let mut rows: Vec<_> =
        node.stats().rows().into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    rows.extend(node.listener_stats().into_iter().flat_map(|(name, stats)| queue(&name.to_string(), stats)));
    rows.extend(node.packet_stats().into_iter().flat_map(|stats| queue("packets", stats)));
    rows
}
