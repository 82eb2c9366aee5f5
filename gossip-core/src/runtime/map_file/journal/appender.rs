//! Appends records to a journal, and begins a new journal when that one has been sealed or removed.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use gossip_os::Own;
use rustix::fs::{Access, AtFlags, CWD, OFlags, accessat, unlinkat};

use super::{INFIX, length_of, open_for_writing, total_len};
use crate::base::ids::PoolId;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::map_entry::MapEntry;
use crate::pool::machine::map_file::{JournalHeader, RECORDS_AT, SEAL_AT, write_record};
use crate::runtime::clock::Clock;
use crate::runtime::map_file::access::AccessRights;
use crate::runtime::map_file::disk::{self, LockedFile, NEW_FILE, SaveMark};

/// A journal may grow to this size, or to `map_size` if that is larger.
const LIMIT_MIN: usize = 64 << 20;

/// The free space is first checked when a journal reaches this size.
const FIRST_CHECK: u64 = 64 << 10;

/// Until the next check, a journal may use this fraction of the spare space, because other workers write too.
const SHARES: u64 = 128;

/// Each attempt fails only if a save ends during it.
const ATTEMPTS: usize = 8;

/// The journal takes nothing until the next snapshot, although the disk works.
#[derive(Debug, thiserror::Error)]
enum JournalFull {
    #[error("the journal has reached its limit of {0} bytes, because a save is late")]
    AtLimit(u64),
    #[error("the disk is almost full, and the next save needs the remaining space")]
    SpaceReserved,
}

/// Whether an append has failed only because it must leave its entries to the next snapshot.
pub(super) fn awaits_snapshot(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| cause.is::<JournalFull>())
}

pub(crate) struct Appender {
    folder: Own<File>,
    /// The path and the name of the map's file.
    path: PathBuf,
    map: PathBuf,
    pool: PoolId,
    limit: u64,
    clock: Clock,
    journal: Option<Journal>,
    /// The open file of `journal`.
    file: Option<Own<File>>,
    record: Vec<u8>,
}

struct Journal {
    name: PathBuf,
    len: u64,
    /// The length up to which it may grow without another check of the limits.
    allowed: u64,
    is_name_synced: bool,
}

impl Appender {
    pub(crate) fn new(map: &LockedFile, config: &PoolConfig, clock: Clock) -> io::Result<Self> {
        Ok(Self {
            folder: Own::open(|| map.folder.try_clone())?,
            path: map.path.clone(),
            map: map.name.clone(),
            pool: config.id,
            limit: config.map_size.max(LIMIT_MIN) as u64,
            clock,
            journal: None,
            file: None,
            record: Vec::new(),
        })
    }

    /// Afterwards the entries survive this process. Returns the number of bytes. Without entries, the record is empty.
    pub(super) fn append(&mut self, mut entries: &[MapEntry]) -> io::Result<u64> {
        let mut bytes = 0;
        while bytes == 0 || !entries.is_empty() {
            entries = write_record(self.pool, self.clock.now(), Clock::wall(), entries, &mut self.record);
            self.append_record()?;
            bytes += self.record.len() as u64;
        }
        Ok(bytes)
    }

    /// Afterwards the entries survive a power cut too.
    pub(crate) fn append_and_sync(&mut self, entries: &[MapEntry]) -> io::Result<u64> {
        let bytes = self.append(entries)?;
        let (Some(journal), Some(file)) = (&mut self.journal, &self.file) else { return Ok(bytes) };
        if journal.len < RECORDS_AT + bytes {
            return Err(io::Error::other("the first records are in a journal that has been sealed"));
        }
        file.sync_data()?;
        if !journal.is_name_synced {
            disk::sync_folder(&self.folder)?;
            journal.is_name_synced = true;
        }
        self.rest();
        Ok(bytes)
    }

    /// Closes the file until the next append, so that its removal frees its space.
    pub(super) fn rest(&mut self) {
        (self.file, self.record) = (None, Vec::new());
    }

    pub(super) fn is_half_full(&self) -> bool {
        self.journal.as_ref().is_some_and(|journal| journal.len >= self.limit / 2)
    }

    fn append_record(&mut self) -> io::Result<()> {
        for _ in 0..ATTEMPTS {
            let (mut journal, file) = self.take_journal()?;
            let end = journal.len + self.record.len() as u64;
            if end > journal.allowed {
                if !self.is_current(&journal, &file)? {
                    continue;
                }
                if let Err(error) = self.allow(&mut journal, end) {
                    self.journal = Some(journal);
                    return Err(error);
                }
            }
            // Nothing may follow a torn record, so an error ends this journal.
            file.write_all_at(&self.record, journal.len).inspect_err(|_| self.remove_if_empty(&journal))?;
            journal.len = end;
            if self.is_current(&journal, &file)? {
                (self.journal, self.file) = (Some(journal), Some(file));
                return Ok(());
            }
        }
        Err(io::Error::other("another process keeps removing the journal"))
    }

    fn take_journal(&mut self) -> io::Result<(Journal, Own<File>)> {
        if let Some(journal) = self.journal.take()
            && let Some(file) =
                self.file.take().or_else(|| open_for_writing(&self.folder, &journal.name).ok())
        {
            return Ok((journal, file));
        }
        match self.create() {
            // The folder has been deleted. Saves continue in the folder that is at the path now.
            Err(error) if disk::may_mean_lost_folder(&error) => {
                self.folder = disk::open(CWD, disk::folder_of(&self.path), OFlags::DIRECTORY)?;
                self.create()
            }
            created => created,
        }
    }

    /// Whether the journal is neither sealed nor removed. A save then can't remove its records without having read them.
    fn is_current(&self, journal: &Journal, file: &File) -> io::Result<bool> {
        let mut seal = [0];
        match file.read_at(&mut seal, SEAL_AT) {
            Err(error) if error.kind() == ErrorKind::StaleNetworkFileHandle => return Ok(false),
            read => read?,
        };
        // On NFS, `stat` waits until the server has the record (`nfs_getattr`). `access` doesn't, but it uses the real user
        // id, so only its success is certain.
        let exists = || accessat(&self.folder, &journal.name, Access::EXISTS, AtFlags::empty()).is_ok();
        Ok(seal == [0] && (exists() || length_of(&self.folder, &journal.name)?.is_some()))
    }

    /// Only a snapshot removes journals, so they must leave room for one that has the entries of all of them.
    fn allow(&self, journal: &mut Journal, end: u64) -> io::Result<()> {
        let file_and_record = length_of(&self.folder, &self.map)?.unwrap_or(0) + end - journal.len;
        let snapshot = file_and_record + total_len(&self.folder, &self.map)?;
        let free = rustix::fs::fstatvfs(&self.folder).ok().and_then(|volume| disk::free_space(&volume));
        let Some(after_snapshot) = free.unwrap_or(u64::MAX).checked_sub(snapshot) else {
            return Err(io::Error::new(ErrorKind::StorageFull, "the disk is too full for the next save"));
        };
        if end > self.limit {
            return Err(io::Error::other(JournalFull::AtLimit(self.limit)));
        }
        let Some(spare) = after_snapshot.checked_sub(file_and_record) else {
            return Err(io::Error::other(JournalFull::SpaceReserved));
        };
        journal.allowed = (end + spare / SHARES).min(2 * end).min(self.limit);
        Ok(())
    }

    fn create(&self) -> io::Result<(Journal, Own<File>)> {
        let name = disk::random_name(&self.map, INFIX)?;
        let file = disk::open(&self.folder, &name, NEW_FILE)?;
        let journal = Journal { name, len: RECORDS_AT, allowed: FIRST_CHECK, is_name_synced: false };
        self.write_header(&file).inspect_err(|_| self.remove_if_empty(&journal))?;
        Ok((journal, file))
    }

    /// It doesn't write the byte of the seal, because a save may have sealed the journal already.
    fn write_header(&self, journal: &File) -> io::Result<()> {
        let mut base = None;
        if let Ok(map) = disk::open(&self.folder, &self.map, OFlags::NOFOLLOW) {
            AccessRights::of(&map)?.writable_by_owner().apply(journal)?;
            // After the clock has gone back, the next snapshot would look like an older copy of this one.
            base = SaveMark::of(&map).ok().filter(|mark| !mark.is_ahead_of_clock()).map(|mark| mark.time());
        }
        journal.write_all_at(&JournalHeader::encode(base), 0)
    }

    fn remove_if_empty(&self, journal: &Journal) {
        if journal.len == RECORDS_AT {
            let _ = unlinkat(&self.folder, &journal.name, AtFlags::empty());
        }
    }
}
