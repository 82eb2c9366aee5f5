//! The map as the bytes of a file; `MAP-FILE.md` describes them. The host reads and writes the file itself.

use std::io::{self, Write};
use std::time::{Duration, SystemTime};

use bytes::{Buf, BufMut};

use super::format::{STAMP_MAX, read_entry, write_entry};
use super::table::{FileState, MapTable};
use super::writes::{since_1970, stamp_of};
use crate::base::config_error::ConfigError;
use crate::base::ids::PoolId;
use crate::base::time::Time;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::map::MapView;
use crate::pool::api::map::tree::EntryTree;
use crate::pool::api::map_entry::EntryFields;

pub(crate) const MAGIC: &[u8] = b"gossip map\n";
const VERSION: u16 = 1;

/// The bytes before the entries: the magic, the version, the pool's id and the time.
#[cfg(feature = "net")]
pub(crate) const HEADER_LEN: usize = MAGIC.len() + 2 + 1 + 8;

/// A save passes on about this many bytes at a time.
const CHUNK: usize = 256 << 10;

/// A table holds less than six times `map_size` with all its tombstones, and an entry is rarely larger than its cost.
const SIZE_FACTOR: u64 = 8;
const SIZE_SLACK: u64 = 4096;

/// The highest `map_size`. A file may have been saved with that, and fit a lower one now that its entries have expired.
const MAP_SIZE_MAX: usize = 1 << 30;

/// Each write over the highest stamp that members accept adds one to it.
const SAVED_STAMP_MAX: u64 = STAMP_MAX + (1 << 50);

/// Why a pool can't start with a map file. The text continues the words "map_file is PATH, which".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MapFileError {
    /// It doesn't begin as a map file does.
    #[error("is not a map file; choose another path, or move that file away")]
    Foreign,
    /// It is empty or cut short, or its checksum or an entry is wrong.
    #[error(
        "is damaged: {0}; replace it with a copy of another member's file, or delete it to start without its entries"
    )]
    Damaged(&'static str),
    /// Its format has this version.
    #[error(
        "has format {0}, but this version reads only format {VERSION}; run the later version that saved it, or move the file away"
    )]
    LaterVersion(u16),
    /// It was saved by the pool with this id.
    #[error("belongs to pool {0}; correct the pool's id, or give each pool its own file")]
    OtherPool(PoolId),
    /// Its entries need this `map_size`.
    #[error("has more entries than fit; set map_size to at least {0}")]
    NoRoom(usize),
    /// It is damaged, and has so many bytes that no pool with this `map_size` can have saved it.
    #[error(
        "has {0} bytes, far more than map_size allows, and is damaged; replace it with a copy of another member's file, or delete it to start without its entries"
    )]
    TooLarge(u64),
}

impl MapFileError {
    /// The error for the setting `map_file`.
    pub fn at(&self, path: impl std::fmt::Debug) -> ConfigError {
        ConfigError::new("map_file", format!("{path:?}"), format!("which {self}"))
    }
}

/// The shared entries and deletions at one moment. It shares their memory with the map, and another thread can write it.
#[derive(Debug)]
pub struct MapSnapshot {
    pool: PoolId,
    now: Time,
    clock: SystemTime,
    values: MapView,
    tombstones: [EntryTree; 2],
}

impl MapSnapshot {
    pub(super) fn of(table: &MapTable, pool: PoolId, now: Time, clock: SystemTime) -> Self {
        let recent = table.file.as_ref().map(|file| file.recent_tombstones.clone()).unwrap_or_default();
        let tombstones = [recent, table.old_tombstones.snapshot()];
        Self { pool, now, clock, values: table.view.clone(), tombstones }
    }

    /// Writes the content of the file. Entries are in the order of their keys, in which they are restored fastest.
    pub fn write_to(&self, out: &mut dyn Write) -> io::Result<()> {
        let mut checksum = crc32fast::Hasher::new();
        let mut chunk = MAGIC.to_vec();
        chunk.put_u16(VERSION);
        chunk.put_u8(self.pool.0);
        chunk.put_u64(stamp_of(since_1970(self.clock)));
        let tombstones = self.tombstones.iter().flat_map(|tree| tree.starting_at(b""));
        for entry in self.values.shared_entries().chain(tombstones.filter(|entry| !entry.is_own())) {
            write_entry(self.now, entry, &mut chunk);
            if chunk.len() >= CHUNK {
                checksum.update(&chunk);
                out.write_all(&chunk)?;
                chunk.clear();
            }
        }
        checksum.update(&chunk);
        chunk.put_u32(checksum.finalize());
        out.write_all(&chunk)
    }
}

/// The map with which a pool starts.
#[derive(Debug)]
pub struct RestoredMap {
    pub(super) table: MapTable,
    /// The entries and tombstones in the file, and those of them that have expired since.
    pub(super) read: usize,
    pub(super) expired: usize,
    /// How long ago the file was saved; `None` if there was none.
    pub(super) stop: Option<Duration>,
    /// By how much its time is ahead of the clock.
    pub(super) ahead: Duration,
}

impl RestoredMap {
    /// [`check_start`](Self::check_start) needs so many bytes of a file.
    pub const START_LEN: usize = MAGIC.len() + 2;

    /// The map of a pool whose file doesn't exist yet.
    pub fn empty(config: &PoolConfig) -> Self {
        let mut table = MapTable::new(config, Default::default());
        table.file = Some(FileState::default());
        Self { table, read: 0, expired: 0, stop: None, ahead: Duration::ZERO }
    }

    /// Refuses a file of `len` bytes by its `start`, so that the host need not read the rest.
    pub fn check_start(config: &PoolConfig, start: &[u8], len: u64) -> Result<(), MapFileError> {
        if start.is_empty() {
            return Err(MapFileError::Damaged("it is empty"));
        }
        if !start.starts_with(MAGIC) && !MAGIC.starts_with(start) {
            return Err(MapFileError::Foreign);
        }
        match start.get(MAGIC.len()..).unwrap_or_default().try_get_u16() {
            Ok(VERSION) if len <= longest_file(config.map_size.max(MAP_SIZE_MAX)) => Ok(()),
            Ok(VERSION) => Err(MapFileError::TooLarge(len)),
            Ok(0) => Err(MapFileError::Damaged("it has no version")),
            Ok(later) => Err(MapFileError::LaterVersion(later)),
            Err(_) => Err(CUT_SHORT),
        }
    }

    /// Reads a whole file. `clock` is the time of day at `now`.
    pub fn read(
        config: &PoolConfig,
        file: &[u8],
        now: Time,
        clock: SystemTime,
    ) -> Result<Self, MapFileError> {
        let len = file.len() as u64;
        Self::check_start(config, file, len)?;
        Self::decode(config, file, now, clock).map_err(|error| match error {
            MapFileError::Damaged(_) if len > longest_file(config.map_size) => MapFileError::TooLarge(len),
            error => error,
        })
    }

    fn decode(config: &PoolConfig, file: &[u8], now: Time, clock: SystemTime) -> Result<Self, MapFileError> {
        let (content, checksum) = file.split_last_chunk().ok_or(CUT_SHORT)?;
        if crc32fast::hash(content) != u32::from_be_bytes(*checksum) {
            return Err(MapFileError::Damaged("its checksum is wrong"));
        }
        let mut rest = content.get(Self::START_LEN..).unwrap_or_default();
        let pool = PoolId(rest.try_get_u8().map_err(|_| CUT_SHORT)?);
        let saved = Duration::from_micros(rest.try_get_u64().map_err(|_| CUT_SHORT)?);
        if pool != config.id {
            return Err(MapFileError::OtherPool(pool));
        }
        let clock = since_1970(clock);
        let stop = clock.saturating_sub(saved);
        let mut restored =
            Self { stop: Some(stop), ahead: saved.saturating_sub(clock), ..Self::empty(config) };
        restored.add_all(now, stop, rest)?;
        // Members that aren't running may hold any of these entries.
        restored.table.note_absent_member();
        restored.table.take_changed_at();
        Ok(restored)
    }

    fn add_all(&mut self, now: Time, stop: Duration, mut entries: &[u8]) -> Result<(), MapFileError> {
        let table = &mut self.table;
        let local = |left: Time| if left == Time::FAR { left } else { now + left.since(Time::ZERO + stop) };
        // As in a merge, the table holds twice the limit. Tombstones never keep a pool from starting.
        let room = table.limit.saturating_mul(2);
        let mut values = 0_usize;
        while !entries.is_empty() {
            let saved = read_entry(&mut entries)
                .filter(|saved| !saved.is_own && saved.version.stamp <= SAVED_STAMP_MAX)
                .filter(|saved| table.find(saved.key, saved).is_none())
                .ok_or(MapFileError::Damaged("an entry is invalid"))?;
            self.read += 1;
            // Its tombstone would hide the live copies of members whose clocks are right.
            if local(saved.kept) <= now {
                self.expired += 1;
                continue;
            }
            // A recent deletion may not have reached the files of the other members.
            let is_missed = saved.is_missed || saved.value.is_none() && !saved.is_retired;
            let entry =
                EntryFields { expires: local(saved.expires), kept: local(saved.kept), is_missed, ..saved }
                    .at(now);
            if entry.fields().value.is_some() {
                values = values.saturating_add(entry.cost());
            } else if saved.value.is_some() {
                self.expired += 1;
            }
            if values <= room {
                table.store(now, None, entry, false);
            }
        }
        if values <= room { Ok(()) } else { Err(MapFileError::NoRoom(values)) }
    }

    /// The restored entries.
    pub fn view(&self) -> &MapView {
        &self.table.view
    }

    /// The content of a file with these entries.
    pub fn snapshot(&self, pool: PoolId, now: Time, clock: SystemTime) -> MapSnapshot {
        MapSnapshot::of(&self.table, pool, now, clock)
    }
}

fn longest_file(map_size: usize) -> u64 {
    map_size as u64 * SIZE_FACTOR + SIZE_SLACK
}

const CUT_SHORT: MapFileError = MapFileError::Damaged("it is cut short");
