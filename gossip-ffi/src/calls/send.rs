//! Messages and pings: to every member, to one, to an address.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::time::Duration;

use gossip_core::{Member, Pool, Target};

use crate::boundary::entry::cancellable;
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{
    DATAGRAM_MAX, bytes, bytes_up_to, required, text, write_optional, write_out,
};
use crate::boundary::status::Status::GOSSIP_ERR_TOO_LARGE;
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::{Timeout, nanos};
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::values::addr::gossip_addr_t;
use crate::values::members::gossip_member_t;
use crate::values::message::delivery_code;

/// The maximum size of a broadcast's name.
const BROADCAST_NAME_MAX: usize = 255;

fn member_of(member: Option<&gossip_member_t>) -> Result<&Member, Failure> {
    Ok(required(member, "to")?.member())
}

/// Reads a message that must fit in a datagram.
///
/// # Safety
/// As for `bytes`.
pub(crate) unsafe fn datagram<'a>(data: *const c_void, len: usize) -> Result<&'a [u8], Failure> {
    // SAFETY: this function's contract is the same.
    unsafe { bytes_up_to(DATAGRAM_MAX, data, len, "data") }
}

/// Like [`datagram`], but the error names the pool's limit and points to the shared map.
///
/// # Safety
/// As for `bytes`.
unsafe fn broadcast_data<'a>(pool: &Pool, data: *const c_void, len: usize) -> Result<&'a [u8], Failure> {
    if len > DATAGRAM_MAX && !data.is_null() {
        let limit = pool.max_broadcast_size();
        let hint = "the shared map (map_size) holds values of up to 1 MiB";
        return Err(Failure::argument(
            GOSSIP_ERR_TOO_LARGE,
            "data",
            format!("is {len} bytes, but the limit is {limit}; {hint}"),
        ));
    }
    // SAFETY: this function's contract is the same.
    unsafe { datagram(data, len) }
}

/// The target that `to` names, and the time that remains after the lookup.
fn look_up(pool: &Pool, to: &str, timeout: Timeout) -> Result<(Target, Duration), Failure> {
    timeout.classify(pool.look_up(to, timeout.duration()))
}

/// Sends a message of at most `gossip_pool_max_broadcast_size` bytes to all other members. Each
/// receives it once. If the pool contains Go nodes, broadcasts aren't relayed (`broadcast_mode`):
/// members may receive duplicates, and in a large pool some may miss the message. Without other
/// members nothing is sent.
///
/// `timeout_ms` limits the wait for room in the broadcast queue; the call doesn't wait for
/// delivery. After AGAIN, GOSSIP_EVENT_BROADCAST_ROOM or `notify_broadcast_room` says when to try
/// again.
///
/// Memory: copies the bytes. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, TOO_LARGE, INVALID_STATE before the start or after a leave, CLOSED, FORKED,
/// CANCELLED; AGAIN or TIMEOUT if the queue is full.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_broadcast(
    pool: Option<&gossip_pool_t>,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, timeout) = (pool_of(pool)?, Timeout(timeout_ms));
        // SAFETY: the header's rule for bytes.
        let message = unsafe { broadcast_data(&pool, data, len) }?;
        timeout.classify(pool.broadcast(message, timeout.duration()))
    })
}

/// Broadcasts a message that replaces this node's older broadcasts with the same name. An older
/// broadcast that is still queued isn't sent, and a member that has the newer one ignores it.
/// Broadcasts of other members aren't affected. The name has up to 255 bytes and counts towards the
/// size limit.
///
/// Memory: copies name and bytes. Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_pool_broadcast.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_broadcast_named(
    pool: Option<&gossip_pool_t>,
    name: *const c_void,
    name_len: usize,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, timeout) = (pool_of(pool)?, Timeout(timeout_ms));
        // SAFETY: the header's rule for bytes.
        let (name, message) = unsafe {
            (bytes_up_to(BROADCAST_NAME_MAX, name, name_len, "name")?, broadcast_data(&pool, data, len)?)
        };
        timeout.classify(pool.broadcast_named(name, message, timeout.duration()))
    })
}

/// Returns the maximum size of a broadcast in bytes.
///
/// Memory: `size` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_max_broadcast_size(
    pool: Option<&gossip_pool_t>,
    size: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || write_out(size, "size", pool_of(pool)?.max_broadcast_size()))
}

/// Sends a message to one member in a datagram, which may be lost.
///
/// Memory: copies the bytes; borrows `to`. Threads: any. Blocks: no.
/// Status: NULL_ARG, TOO_LARGE, INVALID_STATE before the start, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_send_best_effort(
    pool: Option<&gossip_pool_t>,
    to: Option<&gossip_member_t>,
    data: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, to) = (pool_of(pool)?, member_of(to)?);
        // SAFETY: the header's rule for bytes.
        Ok(pool.send_best_effort(to, unsafe { datagram(data, len) }?)?)
    })
}

/// Sends a message in a datagram to an address, which needn't belong to a member.
///
/// Memory: copies the bytes and `to`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG, TOO_LARGE, INVALID_STATE before the start, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_send_to_address(
    pool: Option<&gossip_pool_t>,
    to: Option<&gossip_addr_t>,
    data: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, to) = (pool_of(pool)?, required(to, "to")?.socket_addr("to")?);
        // SAFETY: the header's rule for bytes.
        Ok(pool.send_to_address(to, unsafe { datagram(data, len) }?)?)
    })
}

/// Sends a message in a datagram to a *target*.
///
/// Memory: copies the bytes; borrows `to`. Threads: any. Blocks: up to `timeout_ms`, only to
/// resolve a host name.
/// Status: NULL_ARG, INVALID_UTF8, TOO_LARGE, INVALID_STATE before the start, CLOSED, FORKED, the
/// errors of a *target*, CANCELLED, AGAIN, TIMEOUT.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_send_best_effort_to(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        let message = unsafe { datagram(data, len) }?;
        // SAFETY: the header's rule for texts.
        let (to, _) = look_up(&pool, unsafe { text(to, "to") }?, Timeout(timeout_ms))?;
        Ok(pool.send_best_effort(to, message)?)
    })
}

/// Sends a message to one member over TCP, and waits until it has arrived. One call delivers it at
/// most once, even if the connection breaks. Messages to a member that supports requests arrive in
/// the order of the calls. `delivery` may be NULL; otherwise it receives a `gossip_delivery_t`.
///
/// After CONNECT or TIMEOUT the message may have arrived; the error says how far it got. With a
/// timeout of 0, nothing is sent and the result is AGAIN. NOT_TAKEN means that the receiving
/// program won't get the message: its queue is full, it has neither a delegate nor a queue, its
/// Rust callback panicked, or another node now has its address.
///
/// Memory: copies the bytes; borrows `to`; `delivery` is written on success. Threads: any.
/// Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, TOO_LARGE, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED; CONNECT,
/// NOT_TAKEN; REJECTED, PROTOCOL or CRYPTO from an incompatible peer; AGAIN, TIMEOUT.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_send_reliable(
    pool: Option<&gossip_pool_t>,
    to: Option<&gossip_member_t>,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    delivery: Option<&mut MaybeUninit<i32>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, to, timeout) = (pool_of(pool)?, member_of(to)?, Timeout(timeout_ms));
        // SAFETY: the header's rule for bytes.
        let message = unsafe { bytes(data, len, "data") }?;
        write_optional(
            delivery,
            delivery_code(timeout.classify(pool.send_reliable(to, message, timeout.duration()))?),
        );
        Ok(())
    })
}

/// Like `gossip_pool_send_reliable`, but sends to a *target*, such as the name of a member.
///
/// Memory: copies the bytes; borrows `to`; `delivery` is written on success. Threads: any.
/// Blocks: up to `timeout_ms`.
/// Status: as gossip_pool_send_reliable; INVALID_UTF8, the errors of a *target*.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_send_reliable_to(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    data: *const c_void,
    len: usize,
    timeout_ms: i32,
    delivery: Option<&mut MaybeUninit<i32>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, timeout) = (pool_of(pool)?, Timeout(timeout_ms));
        // SAFETY: the header's rule for bytes.
        let message = unsafe { bytes(data, len, "data") }?;
        // SAFETY: the header's rule for texts.
        let (to, left) = look_up(&pool, unsafe { text(to, "to") }?, timeout)?;
        write_optional(delivery, delivery_code(timeout.classify(pool.send_reliable(to, message, left))?));
        Ok(())
    })
}

/// Pings a member and measures the round trip. `rtt_ns` may be NULL.
///
/// Memory: borrows `to`; `rtt_ns` is written on success. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED; NO_RESPONSE; AGAIN,
/// TIMEOUT.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_ping(
    pool: Option<&gossip_pool_t>,
    to: Option<&gossip_member_t>,
    timeout_ms: i32,
    rtt_ns: Option<&mut MaybeUninit<i64>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    let timeout = Timeout(timeout_ms);
    cancellable(err, || {
        let rtt = timeout.classify(pool_of(pool)?.ping(member_of(to)?, timeout.duration()))?;
        write_optional(rtt_ns, nanos(Some(rtt)));
        Ok(())
    })
}

/// Like `gossip_pool_ping`, but pings a *target*. If that has a name, only the node of that name
/// responds.
///
/// Memory: borrows `to`; `rtt_ns` is written on success. Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_pool_ping; INVALID_UTF8, the errors of a *target*.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_ping_to(
    pool: Option<&gossip_pool_t>,
    to: *const c_char,
    timeout_ms: i32,
    rtt_ns: Option<&mut MaybeUninit<i64>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    let timeout = Timeout(timeout_ms);
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for texts.
        let (to, left) = look_up(&pool, unsafe { text(to, "to") }?, timeout)?;
        write_optional(rtt_ns, nanos(Some(timeout.classify(pool.ping(to, left))?)));
        Ok(())
    })
}
