//! The result of a join.

use std::ffi::{CString, c_char};
use std::mem::MaybeUninit;

use gossip_core::Joined;

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, c_text};
use crate::boundary::pointers::{required, write_optional};
use crate::boundary::status::gossip_status_t;

/// The result of a join for each address. It is immutable.
pub struct gossip_joined_t {
    /// Each address with the reason why it failed, or `None`. Addresses that were reached come first.
    addrs: Vec<(CString, Option<CString>)>,
    reached: usize,
    untried: usize,
}

impl From<Joined> for gossip_joined_t {
    fn from(joined: Joined) -> Self {
        let Joined { reached, failed, untried, .. } = joined;
        let count = reached.len();
        let reached = reached.iter().map(|addr| (c_text(addr.to_string()), None));
        let failed = failed.into_iter().map(|seed| (c_text(seed.seed), Some(c_text(seed.reason))));
        Self { addrs: reached.chain(failed).collect(), reached: count, untried }
    }
}

/// Returns the number of addresses that were tried, including seeds that didn't resolve, or 0 for
/// NULL.
///
/// Memory: borrows `joined`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_joined_len(joined: Option<&gossip_joined_t>) -> usize {
    or_on_panic(0, || joined.map_or(0, |joined| joined.addrs.len()))
}

/// Returns the number of addresses with which state was exchanged, or 0 for NULL.
///
/// Memory: borrows `joined`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_joined_reached(joined: Option<&gossip_joined_t>) -> usize {
    or_on_panic(0, || joined.map_or(0, |joined| joined.reached))
}

/// Returns the number of addresses that were skipped, or 0 for NULL. If a host name has more than
/// 64 addresses, a join tries a random 64.
///
/// Memory: borrows `joined`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_joined_untried(joined: Option<&gossip_joined_t>) -> usize {
    or_on_panic(0, || joined.map_or(0, |joined| joined.untried))
}

/// Returns the address at `index`; those that were reached come first. If the seed didn't resolve,
/// `addr` is the seed as you gave it. `reason` receives why it failed, or NULL if it was reached.
/// Each out-parameter may be NULL.
///
/// Memory: the strings live as long as `joined`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_joined_at(
    joined: Option<&gossip_joined_t>,
    index: usize,
    addr: Option<&mut MaybeUninit<*const c_char>>,
    reason: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let addrs = &required(joined, "joined")?.addrs;
        let (tried, failure) = addrs.get(index).ok_or_else(|| Failure::out_of_range(index, addrs.len()))?;
        write_optional(addr, tried.as_ptr());
        write_optional(reason, failure.as_ref().map_or(std::ptr::null(), |failure| failure.as_ptr()));
        Ok(())
    })
}

/// Frees the result of a join.
///
/// Memory: frees `joined` and its strings. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_joined_free(joined: Option<Box<gossip_joined_t>>) {
    or_on_panic((), || drop(joined));
}
