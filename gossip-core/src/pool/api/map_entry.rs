//! An entry of the shared map, in a single allocation.
//!
//! ```text
//! flags 1   key length 1   writer length 1   stamp 8   start 8   key · 0 · writer   value   [expires 8   kept 8]
//! ```
//!
//! The wire has the same bytes, except that the two times count from the moment of sending.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::{Buf, BufMut};

use crate::base::time::Time;

/// The longest key of the shared map, in bytes.
pub const MAP_KEY_MAX: usize = 255;

/// The longest value of the shared map, in bytes.
pub const MAP_VALUE_MAX: usize = 1 << 20;

/// Bytes that `map_size` counts for an entry in addition to its key and value.
const OVERHEAD: usize = 200;

/// How long members compare a deletion. By then it has reached every member that can be reached.
pub(crate) const DELETION_COMPARED: Duration = Duration::from_secs(180);

const HEAD: usize = 19;
const TIMES: usize = 16;

const OWN: u8 = 1;
const HAS_VALUE: u8 = 2;
const HAS_TIMES: u8 = 4;
const RETIRED: u8 = 8;
/// Nodes that don't retire tombstones don't set this, and compare a tombstone for as long as they keep it.
const RETIRES_EARLY: u8 = 16;
const MISSED: u8 = 32;

/// A key of the shared map with its value. Cheap to clone.
///
/// Entries are compared and ordered by key, and own entries then by member. The value doesn't count.
#[derive(Clone)]
pub struct MapEntry(Arc<[u8]>);

/// Of two entries for one key, the one with the higher version wins.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EntryVersion {
    /// Microseconds since 1970 by the writer's clock, or one more than the stamp that it replaced if that is higher.
    pub(crate) stamp: u64,
    /// The random number of the writer's start.
    pub(crate) boot_id: u64,
}

/// An entry, taken apart.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct EntryFields<'a> {
    pub(crate) key: &'a [u8],
    pub(crate) writer: &'a [u8],
    pub(crate) is_own: bool,
    pub(crate) version: EntryVersion,
    /// `None` in a tombstone: the entry was deleted or has expired.
    pub(crate) value: Option<&'a [u8]>,
    /// When a value becomes a tombstone, or a tombstone is retired. [`Time::FAR`] is never.
    pub(crate) expires: Time,
    /// Until then a member that was away may bring back an entry that this one has replaced.
    pub(crate) kept: Time,
    /// A retired tombstone is no longer compared. It only keeps old copies out.
    pub(crate) is_retired: bool,
    /// A member that is away may hold an entry that this one has replaced.
    pub(crate) is_missed: bool,
}

impl MapEntry {
    /// The key.
    pub fn key(&self) -> &str {
        str::from_utf8(self.fields().key).unwrap_or_default()
    }

    /// The value.
    pub fn value(&self) -> &[u8] {
        let &[flags, key, writer, ..] = &*self.0 else { return &[] };
        let end = self.0.len().saturating_sub(if flags & HAS_TIMES == 0 { 0 } else { TIMES });
        self.0.get(HEAD + usize::from(key) + 1 + usize::from(writer)..end).unwrap_or_default()
    }

    /// The name of the member that wrote the entry.
    pub fn writer(&self) -> &[u8] {
        self.fields().writer
    }

    /// Whether the entry belongs to its writer, and disappears with it.
    pub fn is_own(&self) -> bool {
        self.fields().is_own
    }

    /// The time of the write by the writer's clock, but later than that of the entry that it replaced.
    pub fn written_at(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_micros(self.fields().version.stamp)
    }

    /// When the entry expires on this node, counted from the start of the node.
    pub fn expires(&self) -> Option<Time> {
        Some(self.fields().expires).filter(|expires| *expires != Time::FAR)
    }

    pub(crate) fn fields(&self) -> EntryFields<'_> {
        EntryFields::read(&self.0).unwrap_or_default()
    }

    /// The key and, for an own entry, a zero byte and the writer. Keys have no zero byte, so ids are ordered by key.
    pub(crate) fn id(&self) -> &[u8] {
        let &[flags, key, writer, ..] = &*self.0 else { return &[] };
        let owner = if flags & OWN == 0 { 0 } else { 1 + usize::from(writer) };
        self.0.get(HEAD..HEAD + usize::from(key) + owner).unwrap_or_default()
    }

    pub(crate) fn key_len(&self) -> usize {
        self.0.get(1).copied().unwrap_or_default().into()
    }

    /// Bytes of the entry on the wire.
    pub(crate) fn size(&self) -> usize {
        self.0.len()
    }

    /// What `map_size` counts for the entry.
    pub(crate) fn cost(&self) -> usize {
        let EntryFields { key, value, .. } = self.fields();
        entry_cost(key.len(), value.map_or(0, <[u8]>::len))
    }
}

/// What `map_size` counts for an entry whose key and value have these lengths.
pub const fn entry_cost(key: usize, value: usize) -> usize {
    (OVERHEAD + key).saturating_add(value)
}

/// The [id](MapEntry::id) of the own entry `key` of `member`.
pub(crate) fn own_id(key: &[u8], member: &[u8]) -> Vec<u8> {
    let mut id = Vec::with_capacity(key.len() + 1 + member.len());
    id.extend_from_slice(key);
    id.push(0);
    id.extend_from_slice(member);
    id
}

impl<'a> EntryFields<'a> {
    pub(crate) fn read(mut bytes: &'a [u8]) -> Option<Self> {
        let &[flags, key, writer] = bytes.split_off(..3)? else { return None };
        let version = EntryVersion { stamp: bytes.try_get_u64().ok()?, boot_id: bytes.try_get_u64().ok()? };
        let key = bytes.split_off(..key.into())?;
        let writer = bytes.split_off(..=writer.into())?.get(1..)?;
        let mut expires = Time::FAR;
        let mut kept = Time::FAR;
        if flags & HAS_TIMES != 0 {
            let mut times = bytes.split_off(bytes.len().checked_sub(TIMES)?..)?;
            expires = Time::from_nanos(times.get_u64());
            kept = Time::from_nanos(times.get_u64());
        }
        let is_own = flags & OWN != 0;
        let is_retired = flags & RETIRED != 0;
        let value = (flags & HAS_VALUE != 0).then_some(bytes);
        if flags & (HAS_VALUE | RETIRES_EARLY) == 0 {
            expires = kept;
        }
        Some(Self {
            key,
            writer,
            is_own,
            version,
            value,
            expires,
            kept,
            is_retired,
            is_missed: flags & MISSED != 0,
        })
    }

    /// The number of bytes that [`write`](Self::write) writes.
    fn size(&self) -> usize {
        let times = if self.expires == Time::FAR { 0 } else { TIMES };
        HEAD + self.key.len() + 1 + self.writer.len() + self.value.map_or(0, <[u8]>::len) + times
    }

    /// Key and writer have at most 255 bytes each.
    pub(crate) fn write(&self, out: &mut impl BufMut) {
        let flag = |flag, is_set| if is_set { flag } else { 0 };
        let has_times = self.expires != Time::FAR;
        let flags = flag(OWN, self.is_own)
            | flag(HAS_VALUE, self.value.is_some())
            | flag(HAS_TIMES, has_times)
            | flag(RETIRED, self.is_retired)
            | flag(RETIRES_EARLY, self.value.is_none())
            | flag(MISSED, self.is_missed);
        let parts = [self.key, &[0], self.writer, self.value.unwrap_or_default()];
        out.put_slice(&[flags, self.key.len() as u8, self.writer.len() as u8]);
        out.put_u64(self.version.stamp);
        out.put_u64(self.version.boot_id);
        for part in parts.iter() {
            out.put_slice(part);
        }
        if has_times {
            out.put_u64(self.expires.as_nanos());
            out.put_u64(self.kept.as_nanos());
        }
    }

    /// The entry as it is at `now`: expired or retired if its time has come.
    pub(crate) fn at(mut self, now: Time) -> MapEntry {
        if self.value.is_some() && self.expires <= now {
            self.value = None;
            self.expires = self.kept.min(self.expires + DELETION_COMPARED);
        }
        self.is_retired = self.expires <= now;
        // A `Vec` would be copied into a second allocation.
        let mut bytes: Arc<[u8]> = std::iter::repeat_n(0, self.size()).collect();
        self.write(&mut Arc::make_mut(&mut bytes));
        MapEntry(bytes)
    }
}

impl Borrow<[u8]> for MapEntry {
    fn borrow(&self) -> &[u8] {
        self.id()
    }
}

impl PartialEq for MapEntry {
    fn eq(&self, other: &Self) -> bool {
        self.id() == other.id()
    }
}

impl Eq for MapEntry {}

impl PartialOrd for MapEntry {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for MapEntry {
    fn cmp(&self, other: &Self) -> Ordering {
        self.id().cmp(other.id())
    }
}

/// Without the value, which does not belong in a log.
impl fmt::Debug for MapEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let EntryFields { writer, is_own, version, value, .. } = self.fields();
        f.debug_struct("MapEntry")
            .field("key", &self.key())
            .field("writer", &String::from_utf8_lossy(writer))
            .field("is_own", &is_own)
            .field("stamp", &version.stamp)
            .field("bytes", &value.map(<[u8]>::len))
            .finish()
    }
}
