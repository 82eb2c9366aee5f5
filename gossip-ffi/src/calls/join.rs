//! Joining a pool.

use std::ffi::c_char;
use std::mem::MaybeUninit;

use crate::boundary::entry::{cancellable, uncancellable};
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{fill_text, list, text, write_handle, write_optional};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::{Timeout, now};
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::values::joined::gossip_joined_t;
use crate::values::readiness::readiness_code;

/// Joins a pool by exchanging state with `count` seeds, each written as a *target*. It tries all
/// addresses of all seeds, and succeeds if one responds. `joined` may be NULL; otherwise it
/// receives the result for each address. If the join fails, `gossip_error_problem_at` has the
/// reasons.
///
/// When it returns, `merge_remote_state` has processed the states of the seeds, or they are in the
/// event queue. It waits for that callback for at most `timeout_ms`, and not at all in a callback
/// of the same pool.
///
/// With a `map_size`, it also waits for the shared map. If time runs out first, it returns TIMEOUT
/// although the node is a member.
///
/// Memory: borrows the strings for the call; free `joined` with gossip_joined_free. Threads: any.
/// Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG above 1048576 seeds, INVALID_STATE before the start,
/// CLOSED, FORKED, CANCELLED, AGAIN, TIMEOUT; JOIN_FAILED if no seed was reached; instead CRYPTO,
/// PROTOCOL or REJECTED if all seeds failed for that reason, so that retrying won't help.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_join(
    pool: Option<&gossip_pool_t>,
    seeds: *const *const c_char,
    count: usize,
    timeout_ms: i32,
    joined: Option<&mut MaybeUninit<*mut gossip_joined_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, timeout) = (pool_of(pool)?, Timeout(timeout_ms));
        // SAFETY: the header's rules for arrays and texts.
        let seeds = unsafe { texts(seeds, count) }?;
        let begun = now();
        let failure = |error| Failure::of_call(error, begun.elapsed() >= timeout.duration());
        let report = timeout.classify(pool.join(&seeds, timeout.duration()).map_err(failure))?;
        match joined {
            Some(joined) => write_handle(Some(joined), "joined", || Ok(report.into())),
            None => Ok(()),
        }
    })
}

/// Adds up to 64 seeds to those of the setting `seeds`, and returns immediately. The pool tries to
/// join them whenever they aren't members, and keeps the 64 that were added last. The pool's queue
/// receives the result of the first attempt as GOSSIP_EVENT_SEEDS_TRIED. A delegate receives only
/// `notify_join` or `notify_isolated`.
///
/// Memory: copies the strings. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, CLOSED, FORKED; INVALID_STATE before the start (use the setting
/// `seeds`); CONFIG for an invalid seed.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_add_seeds(
    pool: Option<&gossip_pool_t>,
    seeds: *const *const c_char,
    count: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rules for arrays and texts.
        Ok(pool.add_seeds(&unsafe { texts(seeds, count) }?)?)
    })
}

/// Waits until this node has joined another member and loaded the shared map, or `timeout_ms` has
/// passed. Meanwhile it resolves and tries the pool's seeds every second. Call it once, before your
/// program serves. `readiness` may be NULL; otherwise it receives a `gossip_readiness_t`.
///
/// A timeout is not an error, because the first node of a cluster finds no other member. A pool
/// without seeds and members is ALONE at once. After JOINED, later calls return that at once, even
/// during a network partition. Like `gossip_pool_join`, it also waits for `merge_remote_state`.
///
/// With `min_members`, the result is INCOMPLETE until the node has listed that many members, even
/// without seeds.
///
/// Memory: borrows `pool`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, CLOSED, FORKED, CANCELLED; INVALID_STATE before the start or after a leave.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_wait_ready(
    pool: Option<&gossip_pool_t>,
    timeout_ms: i32,
    readiness: Option<&mut MaybeUninit<i32>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        write_optional(readiness, readiness_code(pool_of(pool)?.wait_ready(Timeout(timeout_ms).duration())?));
        Ok(())
    })
}

/// Writes why this node isn't ready, as a text for operators. The text is empty if the node is
/// ready, which includes the result ALONE of `gossip_pool_wait_ready`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, BUFFER_TOO_SMALL, INVALID_STATE before the start, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_why_not_ready(
    pool: Option<&gossip_pool_t>,
    buf: *mut c_char,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let why = pool_of(pool)?.why_not_ready()?.unwrap_or_default();
        // SAFETY: the header's rule for buffers.
        unsafe { fill_text(why.as_bytes(), buf, cap, len) }
    })
}

/// Reads an array of seeds.
///
/// # Safety
/// `seeds` is NULL or holds `count` pointers to texts that live, unchanged, for `'a`.
pub(crate) unsafe fn texts<'a>(seeds: *const *const c_char, count: usize) -> Result<Vec<&'a str>, Failure> {
    // SAFETY: this function's contract.
    let seeds = unsafe { list(seeds, count, "seeds") }?;
    // SAFETY: as above.
    seeds.iter().map(|seed| unsafe { text(*seed, "seeds") }).collect()
}
