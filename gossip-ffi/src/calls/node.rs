//! The node: it owns the port, and its pools, listeners and packet receiver.

use std::ffi::c_char;
use std::mem::MaybeUninit;

use gossip_core::{Error, Gossip};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{fill_text, required, write_handle, write_out};
use crate::boundary::signals::{SignalsBlocked, remember_mask};
use crate::boundary::status::Status::GOSSIP_OK;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::{FOREVER, Timeout};
use crate::calls::config::gossip_config_t;
use crate::values::addr::{fill_addrs, gossip_addr_t};

/// A node: one TCP and UDP port, shared by up to 256 pools and your own listeners. Its life cycle
/// is `gossip_new`, `gossip_start`, `gossip_leave`, `gossip_shutdown`, `gossip_free`.
pub struct gossip_t {
    pub(crate) gossip: Shared<Gossip>,
}

pub(crate) fn node_of(node: Option<&gossip_t>) -> Result<Gossip, Failure> {
    required(node, "node")?.gossip.get()
}

fn node_ignoring_poison(node: Option<&gossip_t>) -> Result<Gossip, Failure> {
    required(node, "node")?.gossip.get_ignoring_poison()
}

/// A handle for an object that belongs to `node`.
pub(crate) fn sibling<T: Clone>(node: Option<&gossip_t>, object: T) -> Result<Shared<T>, Failure> {
    Ok(required(node, "node")?.gossip.sibling(object))
}

/// Checks the configuration and binds the port for TCP and UDP. The node doesn't respond before
/// `gossip_start`. If `config` is NULL, it uses the defaults.
///
/// Memory: free `node` with gossip_free; copies `config`. Threads: any. Blocks: only in the first
/// second after a fork, if the port is in use: the parent may be exiting.
/// Status: NULL_ARG, CONFIG; ADDR_IN_USE, ADDR_INVALID, RESOURCE_LIMIT or IO if the port can't be
/// bound.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_new(
    config: Option<&gossip_config_t>,
    node: Option<&mut MaybeUninit<*mut gossip_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let gossip_config_t { config, warnings } = config.cloned().unwrap_or_default();
        let _blocked = SignalsBlocked::new();
        write_handle(node, "node", || {
            let gossip = Gossip::new(config)?;
            gossip.warn_about_settings(None, warnings);
            Ok(gossip_t { gossip: Shared::new(gossip) })
        })
    })
}

/// Starts serving the port and all registered pools. If it fails, nothing is started. A second call
/// does nothing.
///
/// Memory: borrows `node`. Threads: any. Blocks: only while the other nodes of a pool without
/// keys are frozen, for up to a second for each pool.
/// Status: NULL_ARG, CLOSED, FORKED; CONFIG, RESOURCE_LIMIT, IO, REJECTED if it could not start.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_start(
    node: Option<&gossip_t>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        remember_mask();
        let _blocked = SignalsBlocked::new();
        Ok(node_of(node)?.start()?)
    })
}

/// Closes the node's listening sockets, as the first step of a restart that loses no connection.
/// `gossip_listener_accept` returns the pending connections and then CLOSED, which takes up to
/// `sniff_timeout_ms` if a client sends nothing. Shut down after that. New connections are queued
/// for the next process if it has copies of the sockets (`gossip_new_with_sockets`), and are
/// refused otherwise. UDP isn't affected.
///
/// Memory: borrows `node`. Threads: any. Blocks: no.
/// Status: NULL_ARG, CLOSED, FORKED, INVALID_STATE before the start.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_stop_accepting(
    node: Option<&gossip_t>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || Ok(node_of(node)?.stop_accepting()?))
}

/// Leaves all pools, like `gossip_pool_leave`.
///
/// Memory: borrows `node`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_pool_leave.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_leave(
    node: Option<&gossip_t>,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    let timeout = Timeout(timeout_ms);
    cancellable(err, || timeout.classify(node_ignoring_poison(node)?.leave(timeout.duration())))
}

/// Stops the node. It wakes blocked calls with CLOSED, waits for running callbacks, calls each
/// `destroy`, and releases the port, threads and file descriptors. After OK, no code of this node
/// runs any more. Call `gossip_leave` first, or the other members will declare the node dead. It is
/// safe to call this more than once.
///
/// Memory: `node` and all handles stay valid, and calls return CLOSED. Threads: any; from a
/// callback of this node it returns DEADLOCK and does nothing. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, FORKED, DEADLOCK; AGAIN or TIMEOUT if a callback, or a thread-local destructor
/// on its thread, is still running: call it again.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_shutdown(
    node: Option<&gossip_t>,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    let timeout = Timeout(timeout_ms);
    cancellable(err, || timeout.classify(node_ignoring_poison(node)?.shutdown(timeout.duration())))
}

/// Frees a node. If the node is still running, it is shut down without leaving, and the other
/// members treat that as a crash; call `gossip_shutdown` first if a new node replaces it. The
/// handles of its pools, listeners and packet receiver may be freed before or after it.
///
/// Memory: frees `node`. Threads: any; in a callback of this node it returns at once, and another
/// thread finishes the work. Blocks: until running callbacks return, so don't hold a lock that they
/// need. A long wait is logged.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_free(node: Option<Box<gossip_t>>) {
    uncancellable(None, move || {
        let gossip = node_ignoring_poison(node.as_deref())?;
        gossip.mark_abandoned();
        stop_for_good(gossip);
        Ok(())
    });
}

/// Shuts down a node whose handle is being freed. In a callback of that node, another thread does it.
pub(super) fn stop_for_good(gossip: Gossip) {
    if matches!(gossip.shutdown(FOREVER), Err(Error::Deadlock)) {
        let _blocked = SignalsBlocked::new();
        let reap = move || drop(gossip.shutdown(FOREVER));
        // If no thread can be started, the node keeps running. A function that frees has no way to report that.
        drop(gossip_os::thread("gossip-reap").spawn(reap));
    }
}

/// Returns 1 between a successful start and the shutdown. Returns 0 otherwise, for NULL, and if the
/// node is FATAL.
///
/// Memory: borrows `node`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_is_running(node: Option<&gossip_t>) -> i32 {
    let mut is_running = false;
    let status = uncancellable(None, || node_of(node).map(|gossip| is_running = gossip.is_running()));
    (status == GOSSIP_OK as i32 && is_running).into()
}

/// Returns the node's name, which is the host name by default.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_node_name(
    node: Option<&gossip_t>,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || {
        let gossip = node_of(node)?;
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(gossip.node_name().as_bytes(), buf, cap, len) }
    })
}

/// Returns the first bound address, with the actual port number.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_local_addr(
    node: Option<&gossip_t>,
    addr: Option<&mut MaybeUninit<gossip_addr_t>>,
) -> gossip_status_t {
    cancellable(None, || write_out(addr, "addr", node_of(node)?.local_addr().into()))
}

/// Returns all bound addresses, with the actual port number.
///
/// Memory: `addrs` and `count` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_local_addrs(
    node: Option<&gossip_t>,
    addrs: *mut gossip_addr_t,
    cap: usize,
    count: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    // SAFETY: the header's rule for buffers.
    cancellable(None, || unsafe { fill_addrs(node_of(node)?.local_addrs(), addrs, cap, count) })
}

/// Returns the address that this node advertises to other members.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_advertise_addr(
    node: Option<&gossip_t>,
    addr: Option<&mut MaybeUninit<gossip_addr_t>>,
) -> gossip_status_t {
    cancellable(None, || write_out(addr, "addr", node_of(node)?.advertise_addr().into()))
}

/// Returns the smallest receive buffer of the UDP sockets, in bytes. If it is less than the setting
/// `udp_recv_buffer`, the system limits it (on Linux, `net.core.rmem_max`).
///
/// Memory: `bytes` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_udp_recv_buffer(
    node: Option<&gossip_t>,
    bytes: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || write_out(bytes, "bytes", node_of(node)?.udp_recv_buffer()))
}
