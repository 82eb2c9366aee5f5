//! The shared map of a pool.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::time::Duration;

use gossip_core::{BatchError, MAP_VALUE_MAX, Put};

use crate::boundary::entry::cancellable;
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::pointers::{bytes_up_to, fill_array, list, text, write_handle, write_out};
use crate::boundary::status::Status::{GOSSIP_ERR_INVALID_ARG, GOSSIP_ERR_NOT_FOUND};
use crate::boundary::status::gossip_status_t;
use crate::calls::pool::{gossip_pool_t, pool_of};
use crate::values::entries::gossip_entries_t;

/// The limits of the shared map.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_map_limit_t {
    /// The maximum size of a key in bytes, without the NUL.
    GOSSIP_MAP_KEY_MAX = 255,
    /// The maximum size of a value in bytes.
    GOSSIP_MAP_VALUE_MAX = 1048576,
}

/// Who may write an entry of the shared map.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_put_t {
    /// Any member may replace or delete it.
    GOSSIP_PUT_SHARED = 0,
    /// It belongs to this member, and disappears when the member leaves, fails or restarts. Each
    /// member can have its own entry for the same key.
    GOSSIP_PUT_OWN = 1,
}

/// Writes or deletes an entry of the shared map (see docs/guides/map.md). This node sees the change at
/// once, and the other members milliseconds later. The pool needs the setting `map_size`, which
/// `gossip_connect` sets for you.
///
/// `key` has 1 to 255 bytes, and `value` up to 1 MiB. To delete the entry, pass NULL as `value` and
/// 0 as `len`. To write an empty value, pass "" and 0. `kind` is GOSSIP_PUT_SHARED for an entry
/// that any member may change, or GOSSIP_PUT_OWN for one that belongs to this member and disappears
/// with it. The entry expires after `ttl_ms`, or never if that is 0.
///
/// Memory: copies key and value. Threads: any. Blocks: only with a `map_file`, for up to
/// 250 ms, while it appends a shared entry to its journal on the disk. The entry then survives the
/// end of the process.
/// Status: NULL_ARG, INVALID_UTF8, TOO_LARGE, MAP_FULL; INVALID_ARG for an empty key, an unknown
/// kind or a negative `ttl_ms`; CONFIG if `map_size` is 0; INVALID_STATE before the start or after
/// a leave; AGAIN for a shared entry while the node isn't ready; CLOSED, FORKED.
/// While neither the `map_file` nor another host can keep a shared write: IO if nothing has changed,
/// or WRITES_LOST if the map has the write but a restart may undo it.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_put(
    pool: Option<&gossip_pool_t>,
    key: *const c_char,
    value: *const c_void,
    len: usize,
    kind: i32,
    ttl_ms: i64,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let (pool, put) = (pool_of(pool)?, put_of(kind, ttl_ms)?);
        // SAFETY: the header's rules for texts and bytes.
        let (key, data) = unsafe { (text(key, "key")?, bytes_up_to(MAP_VALUE_MAX, value, len, "value")?) };
        if value.is_null() {
            pool.remove(key, put.own)?;
        } else {
            pool.put(key, data, put)?;
        }
        Ok(())
    })
}

/// Writes `count` entries in order, as `gossip_pool_put` does, but with less work for each. Entry i
/// has the key `keys[i]`, and the `lens[i]` bytes at `values[i]`. A NULL value with a length of 0
/// is an empty value. To delete entries, use `gossip_pool_remove_many`.
///
/// It isn't a transaction. Readers may see a part of the batch, and it stops at the first entry that
/// fails. `written` may be NULL. Otherwise it receives the number of entries that were written, even
/// after a failure; they stay in the map, so you can resume there. After WRITES_LOST or IO, it counts
/// only the entries that the journal has. The map may have further ones, which a restart can undo.
///
/// Memory: copies keys and values. Threads: any. Blocks: as gossip_pool_put.
/// Status: as gossip_pool_put.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_put_many(
    pool: Option<&gossip_pool_t>,
    keys: *const *const c_char,
    values: *const *const c_void,
    lens: *const usize,
    count: usize,
    kind: i32,
    ttl_ms: i64,
    written: Option<&mut MaybeUninit<usize>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let written = written.map(|written| written.write(0));
        let (pool, put) = (pool_of(pool)?, put_of(kind, ttl_ms)?);
        // SAFETY: the header's rule for arrays.
        let (keys, values, lens) = unsafe {
            (list(keys, count, "keys")?, list(values, count, "values")?, list(lens, count, "lens")?)
        };
        let mut entries = Vec::with_capacity(count);
        // An entry that can't be read ends the batch like one that the map refuses.
        let read = keys.iter().zip(values).zip(lens).try_for_each(|((&key, &value), &len)| {
            // SAFETY: the header's rules for texts and bytes.
            entries.push(unsafe {
                (text(key, "keys")?, bytes_up_to(MAP_VALUE_MAX, value, len, "values")?, put)
            });
            Ok(())
        });
        end_batch(pool.put_many(&entries), entries.len(), written)?;
        read
    })
}

/// Deletes the entries with these `count` keys in order, as `gossip_pool_put` does with a NULL
/// value, but with less work for each. `kind` is the one with which they were written. A key without
/// an entry is no error.
///
/// It isn't a transaction. Readers may see a part of the batch, and it stops at the first key that
/// fails. `written` may be NULL. Otherwise it receives the number of keys that are done, even after
/// a failure, and including those without an entry. After WRITES_LOST or IO, it counts only the
/// deletions that the journal has. The map may have further ones, which a restart can undo.
///
/// Memory: copies the keys. Threads: any. Blocks: as gossip_pool_put.
/// Status: as gossip_pool_put, but never MAP_FULL.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_remove_many(
    pool: Option<&gossip_pool_t>,
    keys: *const *const c_char,
    count: usize,
    kind: i32,
    written: Option<&mut MaybeUninit<usize>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        let written = written.map(|written| written.write(0));
        let (pool, put) = (pool_of(pool)?, put_of(kind, 0)?);
        // SAFETY: the header's rule for arrays.
        let keys = unsafe { list(keys, count, "keys") }?;
        let mut texts = Vec::with_capacity(count);
        // A key that can't be read ends the batch like one that the map refuses.
        let read = keys.iter().try_for_each(|&key| {
            // SAFETY: the header's rule for texts.
            texts.push(unsafe { text(key, "keys") }?);
            Ok(())
        });
        end_batch(pool.remove_many(&texts, put.own), texts.len(), written)?;
        read
    })
}

/// Reports how many of the `count` items of a batch are done.
fn end_batch(
    result: Result<(), BatchError>,
    count: usize,
    written: Option<&mut usize>,
) -> Result<(), Failure> {
    if let Some(written) = written {
        *written = result.as_ref().map_or_else(|batch| batch.written, |()| count);
    }
    Ok(result.map_err(|batch| batch.error)?)
}

fn put_of(kind: i32, ttl_ms: i64) -> Result<Put, Failure> {
    let invalid = |name, rule| Failure::argument(GOSSIP_ERR_INVALID_ARG, name, rule);
    let own = kind == gossip_put_t::GOSSIP_PUT_OWN as i32;
    if !own && kind != gossip_put_t::GOSSIP_PUT_SHARED as i32 {
        return Err(invalid("kind", format!("is {kind}, must be one of gossip_put_t")));
    }
    let ttl =
        u64::try_from(ttl_ms).map_err(|_| invalid("ttl_ms", format!("is {ttl_ms}, must not be negative")))?;
    Ok(Put { own, ttl: (ttl > 0).then(|| Duration::from_millis(ttl)) })
}

/// Copies the value of the shared entry `key`, without adding a NUL. For entries that were written
/// with GOSSIP_PUT_OWN, use `gossip_pool_each`.
///
/// The call reads this node's copy of the map, and never waits for the network. It returns AGAIN
/// while a new node waits for its seeds, for other hosts or for its first join.
///
/// Memory: `buf` and `len` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, NOT_FOUND, BUFFER_TOO_SMALL, FORKED; CONFIG if `map_size` is 0;
/// AGAIN while the node isn't ready; INVALID_STATE or CLOSED if such a node isn't running.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_get(
    pool: Option<&gossip_pool_t>,
    key: *const c_char,
    buf: *mut c_void,
    cap: usize,
    len: Option<&mut MaybeUninit<usize>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        // SAFETY: the header's rule for texts.
        let entry = pool_of(pool)?.get(unsafe { text(key, "key") }?)?;
        let entry =
            entry.ok_or_else(|| Failure::new(GOSSIP_ERR_NOT_FOUND, "no shared entry has this key"))?;
        // SAFETY: the header's rule for arrays.
        unsafe { fill_array(entry.value(), buf.cast(), cap, "buf", len) }
    })
}

/// Lists the entries whose keys begin with `prefix`, or the whole map for "". The list has the
/// shared entries, and the entries that live members have written with GOSSIP_PUT_OWN. It is sorted
/// by key and then by member. Values aren't copied. Read the list with `gossip_entries_len` and
/// `gossip_entries_get`.
///
/// Memory: free `entries` with gossip_entries_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; CONFIG if `map_size` is 0;
/// AGAIN while the node isn't ready; INVALID_STATE or CLOSED if such a node isn't running.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_entries(
    pool: Option<&gossip_pool_t>,
    prefix: *const c_char,
    entries: Option<&mut MaybeUninit<*mut gossip_entries_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        // SAFETY: the header's rule for texts.
        let (pool, prefix) = (pool_of(pool)?, unsafe { text(prefix, "prefix") }?);
        write_handle(entries, "entries", || Ok(pool.entries(prefix)?.into()))
    })
}

/// Lists every live member's value for `key`, sorted by member. These are the entries that were
/// written with GOSSIP_PUT_OWN under exactly this key.
///
/// Memory: free `entries` with gossip_entries_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; CONFIG if `map_size` is 0;
/// AGAIN while the node isn't ready; INVALID_STATE or CLOSED if such a node isn't running.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn gossip_pool_each(
    pool: Option<&gossip_pool_t>,
    key: *const c_char,
    entries: Option<&mut MaybeUninit<*mut gossip_entries_t>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || {
        // SAFETY: the header's rule for texts.
        let (pool, key) = (pool_of(pool)?, unsafe { text(key, "key") }?);
        write_handle(entries, "entries", || Ok(pool.map()?.each(key).cloned().collect::<Vec<_>>().into()))
    })
}

/// Sets `is_complete` to 1 if this node has the whole shared map, and otherwise to 0. To wait for
/// the map, use `gossip_pool_wait_ready`.
///
/// A node with seeds has the whole map once it has loaded the map from a member, or if its only
/// seed is the node itself. A worker without seeds has it as soon as it is ready, even if it is the
/// only member. Any other node without seeds has it once it has written an entry, restored one from
/// its file, or taken part in a join. In all cases, the result is 0 while the node drops entries
/// because its `map_size` is too small.
///
/// Memory: borrows `pool`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; CONFIG if `map_size` is 0.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_pool_map_is_complete(
    pool: Option<&gossip_pool_t>,
    is_complete: Option<&mut MaybeUninit<i32>>,
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
) -> gossip_status_t {
    cancellable(err, || write_out(is_complete, "is_complete", pool_of(pool)?.is_map_complete()?.into()))
}
