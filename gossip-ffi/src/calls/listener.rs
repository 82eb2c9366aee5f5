//! Listeners: connections for the program's own protocols, as ordinary sockets.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;

use gossip_core::{Listener, ListenerName};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{
    DATAGRAM_MAX, bytes_up_to, fill_text, required, write_handle, write_optional, write_out,
};
use crate::boundary::status::Status::{GOSSIP_ERR_INVALID_ARG, GOSSIP_ERR_RESERVED, GOSSIP_OK};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::node::{gossip_t, node_of, sibling};
use crate::values::addr::{fill_addrs, gossip_addr_t};
use crate::values::fd::{gossip_fd_t, hand_over};
use crate::values::stats::write_queue_stats;

/// The connections that a listener receives.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_listener_kind_t {
    /// All that don't belong to a pool or another listener: `gossip_listen_tcp`.
    GOSSIP_LISTENER_NATIVE = 0,
    /// Those that begin with a two-byte id: `gossip_listen`.
    GOSSIP_LISTENER_ID = 1,
    /// Those that begin with certain bytes: `gossip_listen_prefix`.
    GOSSIP_LISTENER_PREFIX = 2,
}

/// Receives the TCP connections of one of your own protocols.
pub struct gossip_listener_t {
    listener: Shared<Listener>,
}

fn listener_of(listener: Option<&gossip_listener_t>) -> Result<Listener, Failure> {
    required(listener, "listener")?.listener.get()
}

fn listener_ignoring_poison(listener: Option<&gossip_listener_t>) -> Result<Listener, Failure> {
    required(listener, "listener")?.listener.get_ignoring_poison()
}

/// Listens for connections that begin with the two bytes of `id`, as `gossip_dial` sends them. Ids
/// range from 0 to 0xFFFF, except 0xFE00 to 0xFEFF. Avoid ids with which other protocols on the
/// port begin: HTTP's `GE` is 0x4745, and TLS begins with 0x1603.
///
/// Memory: free `listener` with gossip_listener_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG, CLOSED, FORKED; RESERVED; EXISTS if the id is in use.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listen(
    node: Option<&gossip_t>,
    id: i32,
    listener: Option<&mut MaybeUninit<*mut gossip_listener_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let gossip = node_of(node)?;
        let id = listener_id(id)?;
        write_handle(listener, "listener", || {
            Ok(gossip_listener_t { listener: sibling(node, gossip.listen(id)?)? })
        })
    })
}

/// Checks a listener id.
pub(crate) fn listener_id(id: i32) -> Result<u16, Failure> {
    let Ok(number) = u16::try_from(id) else {
        let rule = format!("is {id}, must be from 0 to 0xffff");
        return Err(Failure::argument(GOSSIP_ERR_INVALID_ARG, "id", rule));
    };
    if number >> 8 == 0xFE {
        let rule = format!("is {number:#06x}, which is in the range reserved for pools");
        return Err(Failure::argument(GOSSIP_ERR_RESERVED, "id", rule));
    }
    Ok(number)
}

/// Listens for all connections that don't belong to a pool or another listener, such as HTTP. This
/// includes connections that send nothing for `sniff_timeout_ms`, so protocols in which the server
/// speaks first work. No bytes are consumed.
///
/// Memory: free `listener` with gossip_listener_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, CLOSED, FORKED; EXISTS if the node already has one.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listen_tcp(
    node: Option<&gossip_t>,
    listener: Option<&mut MaybeUninit<*mut gossip_listener_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let gossip = node_of(node)?;
        write_handle(listener, "listener", || {
            Ok(gossip_listener_t { listener: sibling(node, gossip.listen_tcp()?)? })
        })
    })
}

/// Listens for connections that begin with a prefix of 1 to 64 bytes, such as `\x16\x03` for TLS or
/// `SSH-`. No bytes are consumed. The longest matching prefix wins. While a longer prefix could
/// still match, the node waits up to `sniff_timeout_ms` for more bytes.
///
/// Memory: free `listener` with gossip_listener_free; copies `prefix`. Threads: any. Blocks: no.
/// Status: NULL_ARG, CLOSED, FORKED; INVALID_ARG for other lengths; RESERVED if the first byte is
/// 0xFE; EXISTS if the prefix could also match another listener, a label pool or the bare pool.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_listen_prefix(
    node: Option<&gossip_t>,
    prefix: *const c_void,
    len: usize,
    listener: Option<&mut MaybeUninit<*mut gossip_listener_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let gossip = node_of(node)?;
        // SAFETY: the header's rule for bytes.
        let prefix = unsafe { bytes_up_to(DATAGRAM_MAX, prefix, len, "prefix") }?;
        write_handle(listener, "listener", || {
            Ok(gossip_listener_t { listener: sibling(node, gossip.listen_prefix(prefix)?)? })
        })
    })
}

/// Sets exactly how many connections may be pending, from 1 to 65536, overriding the setting
/// `listener_backlog`. Further connections are closed and counted. A lower limit doesn't close
/// pending connections. Each pending connection uses a file descriptor.
///
/// Memory: borrows `listener`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; CONFIG for an invalid number.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listener_set_backlog(
    listener: Option<&gossip_listener_t>,
    backlog: u32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        Ok(listener_of(listener)?.set_backlog(usize::try_from(backlog).unwrap_or(usize::MAX))?)
    })
}

/// Accepts the next connection. It is an ordinary socket with close-on-exec, `TCP_NODELAY` and
/// keep-alive, and is blocking unless `flags` is GOSSIP_FD_NONBLOCK. The peer may already have
/// closed or reset it. Send with MSG_NOSIGNAL to avoid SIGPIPE. `peer` may be NULL.
///
/// Memory: you close `fd`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_ARG for unknown flags, FORKED, AGAIN, TIMEOUT; CLOSED when the
/// listener is closed or the node is shut down.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listener_accept(
    listener: Option<&gossip_listener_t>,
    timeout_ms: i32,
    flags: u32,
    fd: Option<&mut MaybeUninit<gossip_fd_t>>,
    peer: Option<&mut MaybeUninit<gossip_addr_t>>,
) -> gossip_status_t {
    cancellable(None, || {
        let (listener, timeout) = (listener_of(listener)?, Timeout(timeout_ms));
        hand_over(flags, fd, || {
            let (stream, from) = timeout.classify(listener.accept(timeout.limit()))?;
            write_optional(peer, from.into());
            Ok(stream)
        })
    })
}

/// Returns a file descriptor that is readable while `gossip_listener_accept` wouldn't block. See
/// *Event loops*.
///
/// Memory: the library owns `fd`, which is valid until `listener` is freed. Threads: any.
/// Blocks: no.
/// Status: NULL_ARG, FORKED; RESOURCE_LIMIT if it can't be created.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listener_fd(
    listener: Option<&gossip_listener_t>,
    fd: Option<&mut MaybeUninit<gossip_fd_t>>,
) -> gossip_status_t {
    uncancellable(None, || write_out(fd, "fd", listener_of(listener)?.readiness()?.as_raw_fd()))
}

/// Returns the `gossip_listener_kind_t`, or -1 for NULL and in a forked child.
///
/// Memory: borrows `listener`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_listener_kind(listener: Option<&gossip_listener_t>) -> i32 {
    let mut kind = -1;
    let status = uncancellable(None, || {
        kind = match listener_of(listener)?.name() {
            ListenerName::Native => gossip_listener_kind_t::GOSSIP_LISTENER_NATIVE as i32,
            ListenerName::Id(_) => gossip_listener_kind_t::GOSSIP_LISTENER_ID as i32,
            ListenerName::Prefix(_) => gossip_listener_kind_t::GOSSIP_LISTENER_PREFIX as i32,
        };
        Ok(())
    });
    if status == GOSSIP_OK as i32 { kind } else { -1 }
}

/// Returns the name of a listener in logs and metrics: `native`, `id 0x0102` or `prefix SSH-`.
/// Bytes that aren't printable ASCII are escaped: `prefix \x16\x03`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_listener_name(
    listener: Option<&gossip_listener_t>,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let name = listener_of(listener)?.name().to_string();
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(name.as_bytes(), buf, cap, len) }
    })
}

/// Returns all bound addresses, with the actual port number.
///
/// Memory: `addrs` and `count` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_listener_local_addrs(
    listener: Option<&gossip_listener_t>,
    addrs: *mut gossip_addr_t,
    cap: usize,
    count: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    // SAFETY: the header's rule for buffers.
    uncancellable(None, || unsafe { fill_addrs(listener_of(listener)?.local_addrs(), addrs, cap, count) })
}

/// Returns how many connections were queued in total, how many were dropped because the backlog was
/// full or the listener was closed, how many are pending, and the size of the backlog. Each
/// out-parameter may be NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listener_stats(
    listener: Option<&gossip_listener_t>,
    accepted: Option<&mut MaybeUninit<u64>>,
    dropped: Option<&mut MaybeUninit<u64>>,
    pending: Option<&mut MaybeUninit<u64>>,
    limit: Option<&mut MaybeUninit<u64>>,
) -> gossip_status_t {
    cancellable(None, || {
        write_queue_stats(&listener_of(listener)?.stats(), [accepted, dropped, pending, limit]);
        Ok(())
    })
}

/// Stops listening, closes pending connections, and wakes blocked accepts with CLOSED. The id or
/// prefix can then be used again.
///
/// Memory: `listener` stays valid. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_listener_close(listener: Option<&gossip_listener_t>) -> gossip_status_t {
    uncancellable(None, || {
        listener_ignoring_poison(listener)?.close();
        Ok(())
    })
}

/// Closes and frees a listener. See *Freeing a handle that is in use*.
///
/// Memory: frees `listener`; accepted sockets stay open. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_listener_free(listener: Option<Box<gossip_listener_t>>) {
    uncancellable(None, move || {
        listener_ignoring_poison(listener.as_deref())?.close();
        Ok(())
    });
}
