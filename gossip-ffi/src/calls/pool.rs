//! The life cycle, members and published data of a pool.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::time::UNIX_EPOCH;

use gossip_core::internal::runtime::worker::connect::StopRule;
use gossip_core::{Headers, Pool, Time};

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::handle::Shared;
use crate::boundary::pointers::{
    DATAGRAM_MAX, bytes, bytes_up_to, c_bytes, list, required, write_handle, write_out,
};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::Timeout;
use crate::calls::node::{gossip_free, gossip_t, node_of};
use crate::calls::pool_config::gossip_pool_config_t;
use crate::values::addr::gossip_size_t::GOSSIP_META_MAX;
use crate::values::members::{ListCache, gossip_members_t};

/// A handle for a pool. A pool can have several handles, and freeing them doesn't stop it. It runs
/// until `gossip_pool_shutdown` or the shutdown of its node.
pub struct gossip_pool_t {
    pool: Shared<Pool>,
    members: ListCache,
    /// Those of `pool`, for calls that only borrow it.
    pub(crate) headers: Headers,
    /// The handle that `gossip_connect` returns owns the node.
    pub(super) node: Option<(Box<gossip_t>, StopRule)>,
}

impl gossip_pool_t {
    pub(crate) fn new(pool: Shared<Pool>) -> Self {
        Self { pool, members: ListCache::default(), headers: Headers::default(), node: None }
    }

    pub(crate) fn shared(&self) -> &Shared<Pool> {
        &self.pool
    }

    /// A handle for another `Pool` of the same node, which has these headers.
    pub(crate) fn sibling(&self, pool: Pool, headers: Headers) -> Self {
        Self { headers, ..Self::new(self.pool.sibling(pool)) }
    }
}

pub(crate) fn pool_of(pool: Option<&gossip_pool_t>) -> Result<Pool, Failure> {
    required(pool, "pool")?.pool.get()
}

fn pool_ignoring_poison(pool: Option<&gossip_pool_t>) -> Result<Pool, Failure> {
    required(pool, "pool")?.pool.get_ignoring_poison()
}

/// Returns the pool's id.
///
/// Memory: `id` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_id(
    pool: Option<&gossip_pool_t>,
    id: Option<&mut MaybeUninit<i32>>,
) -> gossip_status_t {
    cancellable(None, || write_out(id, "id", pool_of(pool)?.id().0.into()))
}

/// Returns a copy of the configuration that the pool was registered with, without its queue.
///
/// Memory: free `config` with gossip_pool_config_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_get_config(
    pool: Option<&gossip_pool_t>,
    config: Option<&mut MaybeUninit<*mut gossip_pool_config_t>>,
) -> gossip_status_t {
    cancellable(None, || {
        let pool = pool_of(pool)?;
        write_handle(config, "config", || Ok(pool.config().clone().into()))
    })
}

/// Returns the memberlist protocol version that this node uses in the pool.
///
/// Memory: `version` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_protocol_version(
    pool: Option<&gossip_pool_t>,
    version: Option<&mut MaybeUninit<i32>>,
) -> gossip_status_t {
    cancellable(None, || write_out(version, "version", pool_of(pool)?.protocol_version().into()))
}

/// Leaves the pool gracefully, so that the other members list this node as left and not as dead. It
/// finishes the accepted requests, sends the queued broadcasts, hands over the map, notifies every
/// member, and waits for their acknowledgements. If a member doesn't respond, it returns OK after
/// about a second. Afterwards you can join again or shut down.
///
/// You needn't stop serving first. New requests are not taken, nor are queued ones that can't finish
/// in time. Until they respond, handlers can still write, broadcast and call in this pool, and a
/// successful leave loses none of that. They have until the last quarter of the timeout, or its last
/// second if that is later.
///
/// Memory: borrows `pool`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED; AGAIN or TIMEOUT if
/// time ran out first. The leave then continues in the background.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_leave(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    let timeout = Timeout(timeout_ms);
    cancellable(err, || timeout.classify(pool_ignoring_poison(pool)?.leave(timeout.duration())))
}

/// Returns a snapshot of the alive and suspect members, including this node, sorted by name. It
/// also works before the start and after the shutdown.
///
/// Memory: free `members` with gossip_members_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_members(
    pool: Option<&gossip_pool_t>,
    members: Option<&mut MaybeUninit<*mut gossip_members_t>>,
) -> gossip_status_t {
    cancellable(None, || {
        let pool = required(pool, "pool")?;
        let view = pool.pool.get()?.members();
        write_handle(members, "members", || Ok(pool.members.snapshot(view)))
    })
}

/// Returns the number of alive and suspect members, including this node.
///
/// Memory: `count` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_num_members(
    pool: Option<&gossip_pool_t>,
    count: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || write_out(count, "count", pool_of(pool)?.num_members()))
}

/// Returns a snapshot that contains only this node. After the shutdown it returns the last value.
///
/// Memory: free `members` with gossip_members_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_local_node(
    pool: Option<&gossip_pool_t>,
    members: Option<&mut MaybeUninit<*mut gossip_members_t>>,
) -> gossip_status_t {
    cancellable(None, || {
        let member = pool_of(pool)?.local_node()?;
        write_handle(members, "members", || Ok(gossip_members_t::new(&[member], 0)))
    })
}

/// Returns 1 if the pool's latest leave has succeeded and is confirmed, and otherwise 0. During that
/// leave, a member that stays has confirmed all shared entries and broadcasts that this node holds, or
/// no member may stay. A successful leave that isn't confirmed logs a warning, because data may be
/// lost. It is 0 before a leave, and again after a join. It also works after the shutdown.
///
/// Memory: `confirmed` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_leave_confirmed(
    pool: Option<&gossip_pool_t>,
    confirmed: Option<&mut MaybeUninit<i32>>,
) -> gossip_status_t {
    cancellable(None, || write_out(confirmed, "confirmed", pool_of(pool)?.leave_confirmed().into()))
}

/// Returns 1 if the map outlives the pool's latest leave, and otherwise 0: a member that stays has
/// confirmed its shared entries, or they are saved in the `map_file`, or there are none. A deletion
/// counts as an entry here. Unlike `gossip_pool_leave_confirmed`, it is 0 for the last member of a pool
/// without a file. It is 0 before a leave, and again after a join. It also works after the shutdown.
///
/// Memory: `kept` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_leave_kept_map(
    pool: Option<&gossip_pool_t>,
    kept: Option<&mut MaybeUninit<i32>>,
) -> gossip_status_t {
    cancellable(None, || write_out(kept, "kept", pool_of(pool)?.leave_kept_map().into()))
}

/// Returns this node's health score. 0 is healthy, and failed probes raise it.
///
/// Memory: `score` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_health_score(
    pool: Option<&gossip_pool_t>,
    score: Option<&mut MaybeUninit<i32>>,
) -> gossip_status_t {
    cancellable(None, || {
        let health = pool_of(pool)?.health_score();
        write_out(score, "score", i32::try_from(health).unwrap_or(i32::MAX))
    })
}

/// Converts a time from `gossip_message_received_ns` to nanoseconds since 1970 (UTC). The result
/// follows the system clock as it is set now.
///
/// Memory: `unix_ns` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_wall_clock(
    pool: Option<&gossip_pool_t>,
    received_ns: u64,
    unix_ns: Option<&mut MaybeUninit<i64>>,
) -> gossip_status_t {
    cancellable(None, || {
        let wall = pool_of(pool)?.wall_clock(Time::from_nanos(received_ns));
        let since = wall.duration_since(UNIX_EPOCH).unwrap_or_default();
        write_out(unix_ns, "unix_ns", i64::try_from(since.as_nanos()).unwrap_or(i64::MAX))
    })
}

/// Replaces this node's metadata with at most `GOSSIP_META_MAX` bytes, and waits until the change
/// has been gossiped. AGAIN and TIMEOUT only mean that the call has stopped waiting: the node still
/// announces the change.
///
/// Memory: copies the bytes. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, TOO_LARGE, INVALID_STATE before the start or after a leave, CLOSED, FORKED,
/// CANCELLED; AGAIN, TIMEOUT.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_update_node(
    pool: Option<&gossip_pool_t>,
    meta: *const c_void,
    len: usize,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, timeout) = (pool_of(pool)?, Timeout(timeout_ms));
        // SAFETY: the header's rule for bytes.
        let meta = unsafe { bytes_up_to(GOSSIP_META_MAX as usize, meta, len, "meta") }?;
        timeout.classify(pool.update_node(meta, timeout.duration()))
    })
}

/// Sets the state that other members receive in push/pulls. The callback `local_state` overrides
/// it.
///
/// Memory: copies the bytes. Threads: any. Blocks: no.
/// Status: NULL_ARG, TOO_LARGE, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_set_local_state(
    pool: Option<&gossip_pool_t>,
    data: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.set_local_state(unsafe { bytes(data, len, "data") }?)?)
    })
}

/// Sets the payload of this node's acks. Other members receive it in `notify_ping_complete`.
///
/// Memory: copies the bytes. Threads: any. Blocks: no.
/// Status: NULL_ARG, TOO_LARGE, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_set_ack_payload(
    pool: Option<&gossip_pool_t>,
    data: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.set_ack_payload(unsafe { bytes_up_to(DATAGRAM_MAX, data, len, "data") }?)?)
    })
}

/// Makes all members forget a lost member that won't return: they list it as left and stop trying
/// to reconnect. A member that still responds stays. `name` may contain any bytes. The IP address
/// of a host stands for all its members. A worker's further pools follow its first one.
///
/// Memory: copies the name. Threads: any. Blocks: no.
/// Status: NULL_ARG, NOT_FOUND if this node neither lists a member of that name nor tries to
/// reconnect to one, INVALID_STATE before the start, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_forget(
    pool: Option<&gossip_pool_t>,
    name: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.forget(unsafe { bytes_up_to(DATAGRAM_MAX, name, len, "name") }?)?)
    })
}

/// Disables the fallback TCP ping for these members, for example because TCP to them is blocked.
/// The list replaces the previous one, so an empty list enables it for all. `lens` has the length
/// of each name, or is NULL if the names are NUL-terminated. See also the setting
/// `disable_tcp_pings` and the callback `allow_tcp_ping`.
///
/// Memory: copies the names. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_disable_tcp_pings_for(
    pool: Option<&gossip_pool_t>,
    names: *const *const c_char,
    lens: *const usize,
    count: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for arrays.
        let names = unsafe { list(names, count, "names") }?;
        let lens = if lens.is_null() {
            None
        } else {
            // SAFETY: as above.
            Some(unsafe { list(lens, count, "lens") }?)
        };
        let name = |(index, name): (usize, &*const c_char)| match lens.and_then(|lens| lens.get(index)) {
            // SAFETY: the header's rule for bytes.
            Some(len) => unsafe { bytes_up_to(DATAGRAM_MAX, name.cast::<c_void>(), *len, "names") },
            // SAFETY: the header's rule for texts.
            None => unsafe { c_bytes(*name, "names") },
        };
        let names: Vec<_> = names.iter().enumerate().map(name).collect::<Result<_, _>>()?;
        Ok(pool.disable_tcp_pings_for(&names)?)
    })
}

/// Stops this pool without leaving. After OK its callbacks have returned, `destroy` has run, and
/// its id can be used again. Other pools aren't affected.
///
/// Memory: `pool` stays valid, and calls return CLOSED. Threads: any; from a callback of this pool
/// it returns DEADLOCK and does nothing. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, FORKED, DEADLOCK; AGAIN or TIMEOUT if a callback is still running.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_shutdown(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    let timeout = Timeout(timeout_ms);
    cancellable(err, || timeout.classify(pool_ignoring_poison(pool)?.shutdown(timeout.duration())))
}

/// Frees a handle. The pool keeps running, unless the handle came from `gossip_connect`. Its node
/// then leaves and ends, and a failure is only logged; `gossip_disconnect` returns it instead. A
/// forked child doesn't leave.
///
/// Memory: frees `pool`. Threads: any. Blocks: only for such a handle: up to 3.5 s for the leave,
/// and then as gossip_free.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_pool_free(pool: Option<Box<gossip_pool_t>>) {
    uncancellable(None, || {
        let Some(mut handle) = pool else { return Ok(()) };
        let Some((node, stop_rule)) = handle.node.take() else { return Ok(()) };
        if let (Ok(gossip), Ok(pool)) = (node_of(Some(&node)), pool_of(Some(&handle))) {
            stop_rule.leave_implicitly(&gossip, &pool);
        }
        drop(handle);
        gossip_free(Some(node));
        Ok(())
    });
}
