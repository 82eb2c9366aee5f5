//! Reads the journals into a snapshot, and removes them when the map's file has their entries.

use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{AtFlags, OFlags, renameat, unlinkat};
use rustix::io::Errno;
use tracing::{info, warn};

use super::{INFIX, length_of, list, open_for_writing, read_header};
use crate::net::failure::{file_answer, is_file_failure, is_shortage};
use crate::pool::machine::map_file::{JournalHeader, MapSnapshot, RECORDS_AT};
use crate::runtime::clock::Clock;
use crate::runtime::map_file::disk::{self, DAMAGED, LockedFile, SaveMark};

/// Versions without journals leave them behind. A record that is so much older than a snapshot of such a version may
/// have an entry whose deletion has been forgotten.
const OUTDATED: Duration = Duration::from_secs(600);

const READ_BUFFER: usize = 64 << 10;

/// The journals as they were when a snapshot got their entries.
#[derive(Default)]
pub(crate) struct MergedJournals {
    merged: Vec<MergedJournal>,
    /// The journals that could not be read. They stay where they are.
    pub(crate) unreadable: Vec<(PathBuf, io::Error)>,
}

struct MergedJournal {
    name: PathBuf,
    len: u64,
    is_damaged: bool,
}

impl MergedJournals {
    /// Adds the newer entries in the journals of the file `map` to `snapshot`.
    ///
    /// Read the file afterwards, unless it is known to be unchanged: a journal disappears only when the file has its entries.
    pub(crate) fn read(
        folder: &File,
        map: &Path,
        snapshot: &mut MapSnapshot,
        clock: Clock,
    ) -> io::Result<Self> {
        let mut journals = Self::default();
        let mark = file_answer(SaveMark::at(folder, map))?;
        for (name, len) in list(folder, map)? {
            // A new journal may not have its owner and its mode yet.
            let merged =
                if len <= RECORDS_AT { Ok(false) } else { merge(folder, &name, len, mark, snapshot, clock) };
            match merged {
                Ok(is_damaged) => {
                    journals.merged.push(MergedJournal { name, len: len.max(RECORDS_AT), is_damaged })
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) if is_shortage(&error) => return Err(error),
                Err(error) => journals.unreadable.push((name, error)),
            }
        }
        Ok(journals)
    }

    pub(crate) fn count(&self) -> usize {
        self.merged.len()
    }

    pub(crate) fn has_damage(&self) -> bool {
        self.merged.iter().any(|journal| journal.is_damaged)
    }

    pub(crate) fn warn_of_damage(&self, map: &Path) {
        for journal in self.merged.iter().filter(|journal| journal.is_damaged) {
            warn!(
                journal = %map.with_file_name(&journal.name).display(),
                hint = "check the disk; writes in the damaged part survive only if another member has them",
                "a journal of the map is damaged"
            );
        }
    }

    /// Call it when the map's file has all merged entries, and is on the disk. A journal that is new or has grown stays
    /// for the next save.
    pub(crate) fn remove(self, map: &LockedFile) {
        let base = base_of(map);
        for (mut name, len) in list(&map.folder, &map.name).unwrap_or_default() {
            let merged = self.merged.iter().find(|merged| merged.name == name && merged.len >= len);
            if merged.is_some_and(|merged| merged.is_damaged) {
                set_aside(map, &name);
                continue;
            }
            let sealed = seal(&map.folder, &name, base).ok();
            let Some(merged) = merged else { continue };
            if sealed.or_else(|| take_from_writer(map, &mut name)).is_some_and(|len| len <= merged.len) {
                let _ = unlinkat(&map.folder, &name, AtFlags::empty());
            }
        }
    }
}

/// A new name has the effect of a seal, also on the journal of another user. Returns the length after that.
fn take_from_writer(map: &LockedFile, name: &mut PathBuf) -> Option<u64> {
    let former = std::mem::replace(name, disk::random_name(&map.name, INFIX).ok()?);
    renameat(&map.folder, former, &map.folder, &*name).ok()?;
    length_of(&map.folder, name).ok()?
}

/// Merges the first `len` bytes of a journal. Returns whether they are damaged.
fn merge(
    folder: &File,
    name: &Path,
    len: u64,
    map: Option<SaveMark>,
    snapshot: &mut MapSnapshot,
    clock: Clock,
) -> io::Result<bool> {
    let journal = disk::open(folder, name, OFlags::NOFOLLOW)?;
    let header = read_header(&journal)?;
    let oldest = match (header, map) {
        (JournalHeader::LaterVersion(version), _) => {
            return Err(io::Error::other(format!("it has format {version}, which needs a later version")));
        }
        (JournalHeader::Base(base), Some(map)) if base < map.time() => {
            Duration::from_micros(map.time()).saturating_sub(OUTDATED)
        }
        _ => Duration::ZERO,
    };
    (&*journal).seek(SeekFrom::Start(RECORDS_AT))?;
    let mut records = BufReader::with_capacity(READ_BUFFER, (&*journal).take(len - RECORDS_AT));
    let skipped = snapshot.merge_records(&mut records, oldest, clock.now(), Clock::wall())?;
    if skipped.outdated > 0 {
        info!(journal = %name.display(), records = skipped.outdated, "records of a journal are skipped, because the map file is much newer");
    }
    Ok(header == JournalHeader::Damaged || skipped.damaged > 0)
}

/// Makes the writer begin another journal, and ties this one to the snapshot `base`. Returns the length after that.
fn seal(folder: &File, name: &Path, base: Option<u64>) -> io::Result<u64> {
    let journal = open_for_writing(folder, name)?;
    if let JournalHeader::LaterVersion(_) = read_header(&journal)? {
        return Err(ErrorKind::Unsupported.into());
    }
    let mut start = JournalHeader::encode(base);
    start.push(1);
    journal.write_all_at(&start, 0)?;
    Ok(journal.metadata()?.len())
}

fn set_aside(map: &LockedFile, name: &Path) {
    if let Ok(kept) = disk::random_name(&map.name, DAMAGED)
        && renameat(&map.folder, name, &map.folder, &kept).is_ok()
    {
        warn!(
            kept = %map.path.with_file_name(kept).display(),
            hint = "check the disk, and then delete that file; the map has its readable records",
            "a damaged journal of the map has been set aside"
        );
    }
}

/// Call it before a save whose time is earlier than that of the present file. The journals then belong to both.
pub(crate) fn forget_bases(map: &LockedFile) -> io::Result<()> {
    replace_bases(map, |_| true, None)
}

/// Ties the journals to a save that has sealed none, as after a crash of the saver. An older copy of the file would otherwise get their entries.
pub(crate) fn advance_bases(map: &LockedFile) {
    if let Some(time) = base_of(map) {
        // The next call tries again.
        let _ = replace_bases(
            map,
            |base| base < time && Duration::from_micros(time - base) < OUTDATED,
            Some(time),
        );
    }
}

fn base_of(map: &LockedFile) -> Option<u64> {
    map.present_mark().filter(|mark| !mark.is_ahead_of_clock()).map(|mark| mark.time())
}

fn replace_bases(map: &LockedFile, is_wrong: impl Fn(u64) -> bool, new: Option<u64>) -> io::Result<()> {
    for (name, _) in file_answer(list(&map.folder, &map.name))?.unwrap_or_default() {
        if let Some(journal) = file_answer(open_for_writing(&map.folder, &name))?
            && let Some(JournalHeader::Base(base)) = file_answer(read_header(&journal))?
            && is_wrong(base)
        {
            let _ = journal.write_all_at(&JournalHeader::encode(new), 0);
        }
    }
    Ok(())
}

/// The journals whose map file has been deleted, or replaced with an older copy.
pub(crate) fn orphans(folder: &File, map: &Path) -> io::Result<Vec<PathBuf>> {
    let header =
        |name: &Path| file_answer(disk::open(folder, name, OFlags::NOFOLLOW).and_then(|it| read_header(&it)));
    let mut orphans = Vec::new();
    for (name, _) in list(folder, map)? {
        // The header is read before and after the file, so that another worker's save doesn't look like a replacement.
        let is_orphan = match (header(&name)?, SaveMark::at(folder, map)) {
            (_, Err(error)) if is_file_failure(&error) => return Err(error),
            (_, Err(error)) => error.kind() == ErrorKind::NotFound,
            (first @ Some(JournalHeader::Base(base)), Ok(file)) => {
                file.time() < base && header(&name)? == first
            }
            _ => false,
        };
        orphans.extend(is_orphan.then_some(name));
    }
    Ok(orphans)
}

pub(crate) fn discard(map: &LockedFile, orphans: &[PathBuf]) -> io::Result<()> {
    for name in orphans {
        match unlinkat(&map.folder, name, AtFlags::empty()) {
            Ok(()) | Err(Errno::NOENT) => {}
            Err(error) => return Err(error.into()),
        }
    }
    warn!(
        path = %map.path.display(), journals = orphans.len(),
        hint = "do nothing if you meant to start afresh or to restore a backup; to move a map, move its whole folder",
        "the map file was deleted or replaced with an older copy, so its journals are discarded"
    );
    disk::sync_folder(&map.folder)
}
