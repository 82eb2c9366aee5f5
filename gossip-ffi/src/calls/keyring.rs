//! The keyring of a running pool: rotation without a restart.

use std::ffi::c_void;
use std::mem::MaybeUninit;

use gossip_core::Key;

use crate::boundary::entry::cancellable;
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{bytes, copy_out, write_optional};
use crate::boundary::status::Status::GOSSIP_ERR_BUFFER_TOO_SMALL;
use crate::boundary::status::gossip_status_t;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::values::addr::gossip_size_t::GOSSIP_KEY_MAX;

/// Adds a key of 16, 24 or 32 bytes for decryption. To rotate by hand, add the new key on all
/// nodes, then use it on all, then remove the old key from all. In a pool without keys, the first
/// key turns encryption on immediately, and unencrypted traffic is refused. See
/// `gossip_pool_set_gossip_verify` for how to avoid an outage.
///
/// Memory: copies the key. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED; INVALID_ARG for other lengths.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_keyring_add(
    pool: Option<&gossip_pool_t>,
    key: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.add_key(Key::new(unsafe { bytes(key, len, "key") }?)?)?)
    })
}

/// Makes a key of the keyring the primary one, which encrypts.
///
/// Memory: borrows the key. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, INVALID_ARG; NOT_FOUND if it
/// is not in the keyring.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_keyring_use(
    pool: Option<&gossip_pool_t>,
    key: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.use_key(&Key::new(unsafe { bytes(key, len, "key") }?)?)?)
    })
}

/// Removes a key from the keyring.
///
/// Memory: borrows the key. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, INVALID_ARG; IN_USE for the
/// primary key.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_keyring_remove(
    pool: Option<&gossip_pool_t>,
    key: *const c_void,
    len: usize,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let pool = pool_of(pool)?;
        // SAFETY: the header's rule for bytes.
        Ok(pool.remove_key(&Key::new(unsafe { bytes(key, len, "key") }?)?)?)
    })
}

/// Copies the keys, starting with the primary key. Key `i` consists of `lens[i]` bytes at
/// `keys + i * GOSSIP_KEY_MAX`. `count` is as in *Arrays*. Wipe the keys after use.
///
/// Memory: `keys` has room for `cap` times `GOSSIP_KEY_MAX` bytes, `lens` for `cap` numbers; they
/// may be NULL with `cap` 0. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, BUFFER_TOO_SMALL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_keyring_list(
    pool: Option<&gossip_pool_t>,
    keys: *mut u8,
    lens: *mut usize,
    cap: usize,
    count: Option<&mut MaybeUninit<usize>>,
) -> gossip_status_t {
    cancellable(None, || {
        let all = pool_of(pool)?.keys()?;
        write_optional(count, all.len());
        if all.len() > cap {
            let rule = format!("has room for {cap} keys, but {} are needed", all.len());
            return Err(Failure::argument(GOSSIP_ERR_BUFFER_TOO_SMALL, "keys", rule));
        }
        if all.is_empty() {
            return Ok(());
        }
        if keys.is_null() {
            return Err(Failure::null("keys"));
        }
        let sizes: Vec<_> = all.iter().map(|key| key.as_bytes().len()).collect();
        // SAFETY: `lens` has room for `cap` numbers, and there are at most `cap` keys.
        unsafe { copy_out(&sizes, lens, "lens") }?;
        for (index, key) in all.iter().enumerate() {
            // SAFETY: `index` < `cap`, no key is longer than GOSSIP_KEY_MAX, and the caller
            // gives room for `cap` of that length.
            unsafe { copy_out(key.as_bytes(), keys.add(index * GOSSIP_KEY_MAX as usize), "keys") }?;
        }
        Ok(())
    })
}

/// Sets whether a pool with keys refuses unencrypted traffic (`incoming`) and encrypts its own
/// (`outgoing`); 0 means no. To encrypt a running cluster, complete each of these steps on all
/// nodes before the next: turn both off and add the key, turn `outgoing` on, turn `incoming` on.
///
/// Memory: none. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_set_gossip_verify(
    pool: Option<&gossip_pool_t>,
    incoming: i32,
    outgoing: i32,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || Ok(pool_of(pool)?.set_gossip_verify(incoming != 0, outgoing != 0)?))
}
