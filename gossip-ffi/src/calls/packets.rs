//! Datagrams of the program's own protocols on the shared port.

use std::ffi::c_void;
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;

use gossip_core::Packets;

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{
    DATAGRAM_MAX, bytes_up_to, copy_out, required, write_handle, write_optional, write_out,
};
use crate::boundary::status::Status::GOSSIP_ERR_BUFFER_TOO_SMALL;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::node::{gossip_t, node_of, sibling};
use crate::values::addr::{fill_addrs, gossip_addr_t};
use crate::values::fd::gossip_fd_t;
use crate::values::stats::write_queue_stats;

/// Receives the datagrams that aren't gossip, and sends from the shared port.
pub struct gossip_packets_t {
    packets: Shared<Packets>,
}

fn packets_of(packets: Option<&gossip_packets_t>) -> Result<Packets, Failure> {
    required(packets, "packets")?.packets.get()
}

fn packets_ignoring_poison(packets: Option<&gossip_packets_t>) -> Result<Packets, Failure> {
    required(packets, "packets")?.packets.get_ignoring_poison()
}

/// Starts receiving the datagrams that don't belong to a pool. A node has at most one receiver.
///
/// Memory: free `packets` with gossip_packets_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, CLOSED, FORKED; EXISTS if the node already has one.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_packets(
    node: Option<&gossip_t>,
    packets: Option<&mut MaybeUninit<*mut gossip_packets_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let gossip = node_of(node)?;
        write_handle(packets, "packets", || {
            Ok(gossip_packets_t { packets: sibling(node, gossip.packets()?)? })
        })
    })
}

/// Receives the next datagram. If it doesn't fit in `buf`, it stays queued and `len` receives its
/// size. 65535 bytes are always enough. `from` may be NULL.
///
/// Memory: `buf` has room for `cap` bytes. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL, AGAIN, TIMEOUT; CLOSED when the receiver is closed
/// or the node is shut down.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_packets_recv(
    packets: Option<&gossip_packets_t>,
    buf: *mut c_void,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
    from: Option<&mut MaybeUninit<gossip_addr_t>>,
    timeout_ms: i32,
) -> gossip_status_t {
    cancellable(None, || {
        let (receiver, timeout) = (packets_of(packets)?, Timeout(timeout_ms));
        if buf.is_null() {
            return Err(Failure::null("buf"));
        }
        let len = required(len, "len")?;
        let packet = match timeout.classify(receiver.recv_up_to(cap, timeout.limit()))? {
            Ok(packet) => packet,
            Err(needed) => {
                len.write(needed);
                let rule = format!("has room for {cap} bytes, but {needed} are needed");
                return Err(Failure::argument(GOSSIP_ERR_BUFFER_TOO_SMALL, "buf", rule));
            }
        };
        len.write(packet.bytes.len());
        write_optional(from, packet.from.into());
        // SAFETY: the header's rule for buffers, and the datagram fits.
        unsafe { copy_out(&packet.bytes, buf.cast(), "buf") }
    })
}

/// Sends a datagram from the shared port. A reply leaves from the address and port that its client
/// used. Only DNS and QUIC may begin with 0xFE, which marks gossip.
///
/// Memory: borrows the bytes and `to`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG, CLOSED, FORKED; RESERVED for any other first byte 0xFE,
/// TOO_LARGE above 65507 bytes; AGAIN if the socket has no room, IO.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_packets_send(
    packets: Option<&gossip_packets_t>,
    to: Option<&gossip_addr_t>,
    data: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (packets, to) = (packets_of(packets)?, required(to, "to")?.socket_addr("to")?);
        // SAFETY: the header's rule for bytes.
        Ok(packets.send_to(unsafe { bytes_up_to(DATAGRAM_MAX, data, len, "data") }?, to)?)
    })
}

/// Returns a file descriptor that is readable while `gossip_packets_recv` wouldn't block. See
/// *Event loops*.
///
/// Memory: the library owns `fd`, which is valid until `packets` is freed. Threads: any.
/// Blocks: no.
/// Status: NULL_ARG, FORKED; RESOURCE_LIMIT if it can't be created.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_packets_fd(
    packets: Option<&gossip_packets_t>,
    fd: Option<&mut MaybeUninit<gossip_fd_t>>,
) -> gossip_status_t {
    uncancellable(None, || write_out(fd, "fd", packets_of(packets)?.readiness()?.as_raw_fd()))
}

/// Returns all bound addresses, with the actual port number. Each datagram is sent from the address
/// that suits its destination best.
///
/// Memory: `addrs` and `count` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_packets_local_addrs(
    packets: Option<&gossip_packets_t>,
    addrs: *mut gossip_addr_t,
    cap: usize,
    count: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    // SAFETY: the header's rule for buffers.
    uncancellable(None, || unsafe { fill_addrs(packets_of(packets)?.local_addrs(), addrs, cap, count) })
}

/// Returns how many datagrams were queued in total, how many were dropped because the queue was
/// full or closed, how many are pending, and the size of the queue. Each out-parameter may be NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_packets_stats(
    packets: Option<&gossip_packets_t>,
    accepted: Option<&mut MaybeUninit<u64>>,
    dropped: Option<&mut MaybeUninit<u64>>,
    pending: Option<&mut MaybeUninit<u64>>,
    limit: Option<&mut MaybeUninit<u64>>,
) -> gossip_status_t {
    cancellable(None, || {
        write_queue_stats(&packets_of(packets)?.stats(), [accepted, dropped, pending, limit]);
        Ok(())
    })
}

/// Stops receiving, and wakes blocked calls of `gossip_packets_recv` with CLOSED.
///
/// Memory: `packets` stays valid. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_packets_close(packets: Option<&gossip_packets_t>) -> gossip_status_t {
    uncancellable(None, || {
        packets_ignoring_poison(packets)?.close();
        Ok(())
    })
}

/// Closes and frees a receiver. See *Freeing a handle that is in use*.
///
/// Memory: frees `packets`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_packets_free(packets: Option<Box<gossip_packets_t>>) {
    uncancellable(None, move || {
        packets_ignoring_poison(packets.as_deref())?.close();
        Ok(())
    });
}
