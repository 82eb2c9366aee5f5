//! Entries of the shared map.

use std::ffi::{c_char, c_void};
use std::mem::MaybeUninit;
use std::ptr;
use std::sync::OnceLock;
use std::time::UNIX_EPOCH;

use gossip_core::{MapChange, MapEntry, Time};

use crate::boundary::entry::or_on_panic;
use crate::boundary::pointers::{bytes_ptr, terminated, terminated_ptr, write_optional};
use crate::boundary::timeout::nanos;

/// A list of entries of the shared map. It is immutable and thread-safe.
pub struct gossip_entries_t {
    entries: Vec<gossip_entry_t>,
}

/// An entry of the shared map. It is valid as long as its list or event, or until its callback
/// returns.
pub struct gossip_entry_t {
    entry: MapEntry,
    is_removed: bool,
    /// NUL-terminated copies, made on first use.
    key: OnceLock<Box<[u8]>>,
    writer: OnceLock<Box<[u8]>>,
}

impl From<Vec<MapEntry>> for gossip_entries_t {
    fn from(entries: Vec<MapEntry>) -> Self {
        Self { entries: entries.into_iter().map(gossip_entry_t::new).collect() }
    }
}

impl gossip_entry_t {
    fn new(entry: MapEntry) -> Self {
        Self { entry, is_removed: false, key: OnceLock::new(), writer: OnceLock::new() }
    }

    /// The entry that has changed, or `None` if the program should read the whole map.
    pub(crate) fn changed(change: MapChange) -> Option<Self> {
        match change {
            MapChange::Written(entry) => Some(Self::new(entry)),
            MapChange::Removed(entry) => Some(Self { is_removed: true, ..Self::new(entry) }),
            _ => None,
        }
    }

    fn key(&self) -> &[u8] {
        self.key.get_or_init(|| terminated(self.entry.key().as_bytes()))
    }

    fn writer(&self) -> &[u8] {
        self.writer.get_or_init(|| terminated(self.entry.writer()))
    }
}

/// Returns the number of entries in a list, or 0 for NULL.
///
/// Memory: borrows `entries`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entries_len(entries: Option<&gossip_entries_t>) -> usize {
    or_on_panic(0, || entries.map_or(0, |list| list.entries.len()))
}

/// Returns the entry at `index`, or NULL if `index` is out of range.
///
/// Memory: the entry lives as long as `entries`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entries_get(
    entries: Option<&gossip_entries_t>,
    index: usize,
) -> Option<&gossip_entry_t> {
    or_on_panic(None, || entries?.entries.get(index))
}

/// Frees a list of entries.
///
/// Memory: frees `entries` and its contents. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entries_free(entries: Option<Box<gossip_entries_t>>) {
    or_on_panic((), || drop(entries));
}

/// Returns the key of an entry. Empty for NULL.
///
/// Memory: lives as long as `entry`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entry_key(entry: Option<&gossip_entry_t>) -> *const c_char {
    terminated_ptr(or_on_panic(None, || entry.map(gossip_entry_t::key)), None)
}

/// Returns the value of an entry, which isn't NUL-terminated. Returns NULL and a length of 0 if an
/// event reports that the entry is gone, or if `entry` is NULL. `len` may be NULL.
///
/// Memory: lives as long as `entry`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entry_value(
    entry: Option<&gossip_entry_t>,
    len: Option<&mut MaybeUninit<usize>>,
) -> *const c_void {
    let value =
        or_on_panic(None, || entry.filter(|entry| !entry.is_removed).map(|entry| entry.entry.value()));
    write_optional(len, value.map_or(0, <[u8]>::len));
    value.map_or(ptr::null(), |value| bytes_ptr(value).cast())
}

/// Returns the name of the member that wrote an entry, like `gossip_member_name`.
///
/// Memory: lives as long as `entry`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entry_writer(
    entry: Option<&gossip_entry_t>,
    len: Option<&mut MaybeUninit<usize>>,
) -> *const c_char {
    terminated_ptr(or_on_panic(None, || entry.map(gossip_entry_t::writer)), len)
}

/// Returns 1 if an entry was written with GOSSIP_PUT_OWN, and 0 otherwise.
///
/// Memory: borrows `entry`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entry_is_own(entry: Option<&gossip_entry_t>) -> i32 {
    or_on_panic(0, || entry.is_some_and(|entry| entry.entry.is_own()).into())
}

/// Returns when an entry was written, in nanoseconds since 1970 by the writer's clock, or -1 for NULL.
///
/// Memory: borrows `entry`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entry_written_ns(entry: Option<&gossip_entry_t>) -> i64 {
    or_on_panic(-1, || {
        nanos(entry.and_then(|entry| entry.entry.written_at().duration_since(UNIX_EPOCH).ok()))
    })
}

/// Returns when an entry expires, in nanoseconds since the start of the node, or 0 if it doesn't.
/// `gossip_pool_wall_clock` converts it to the time of day.
///
/// Memory: borrows `entry`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_entry_expires_ns(entry: Option<&gossip_entry_t>) -> u64 {
    or_on_panic(0, || entry.and_then(|entry| entry.entry.expires()).map_or(0, Time::as_nanos))
}
