//! Connections to listeners of other nodes.

use std::ffi::c_char;
use std::mem::MaybeUninit;
use std::net::SocketAddr;

use gossip_core::{Error, dial};

use crate::boundary::entry::cancellable;
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::text;
use crate::boundary::signals::on_helper_thread;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::listener::listener_id;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::values::fd::{gossip_fd_t, hand_over};

/// A special listener id for `gossip_dial`.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_dial_t {
    /// Send no id. Use it for the native listener, prefix listeners and ordinary servers.
    GOSSIP_DIAL_NATIVE = -1,
}

/// Connects to `addr`, such as `host:7946` or `[2001:db8::1]:7946`, and sends the two bytes of
/// `id`, so that the peer's `gossip_listen(id)` receives the connection. With GOSSIP_DIAL_NATIVE it
/// sends nothing. The socket has the same options as one from `gossip_listener_accept`. You don't
/// need a node.
///
/// Memory: you close `fd`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG for unknown flags or ids; RESERVED; ADDR_INVALID,
/// RESOLVE, CONNECT, RESOURCE_LIMIT, IO; AGAIN, TIMEOUT.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_dial(
    addr: *const c_char,
    id: i32,
    timeout_ms: i32,
    flags: u32,
    fd: Option<&mut MaybeUninit<gossip_fd_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let timeout = Timeout(timeout_ms);
        // SAFETY: the header's rule for texts.
        let addr = unsafe { text(addr, "addr") }?;
        hand_over(flags, fd, || {
            let id = dial_id(id)?;
            let connect = || dial(addr, id, timeout.duration());
            // The core starts a thread to resolve a host name.
            let is_name = addr.parse::<SocketAddr>().is_err();
            timeout.classify(if is_name {
                on_helper_thread("gossip-dial", connect).map_err(Error::System)?
            } else {
                connect()
            })
        })
    })
}

/// Like `gossip_dial`, but `to` is a *target*, so it may be the name of a member.
///
/// Memory: you close `fd`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_dial; INVALID_STATE before the start, CLOSED, FORKED, CANCELLED.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_dial(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    id: i32,
    timeout_ms: i32,
    flags: u32,
    fd: Option<&mut MaybeUninit<gossip_fd_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, timeout) = (pool_of(pool)?, Timeout(timeout_ms));
        // SAFETY: the header's rule for texts.
        let to = unsafe { text(to, "to") }?;
        hand_over(flags, fd, || timeout.classify(pool.dial(to, dial_id(id)?, timeout.duration())))
    })
}

/// The listener id that a dial announces, if any.
pub(crate) fn dial_id(id: i32) -> Result<Option<u16>, Failure> {
    (id != gossip_dial_t::GOSSIP_DIAL_NATIVE as i32).then(|| listener_id(id)).transpose()
}
