//! The journals beside a map's file, which have the writes that its snapshot may lack. `MAP-FILE.md` has the rules.
//!
//! A journal has one writer and no lock. A worker that saves a snapshot merges all journals first. Afterwards it *seals*
//! each of them, and removes those that haven't grown. A writer looks at the seal after each append, and repeats the
//! record in a new journal if it finds one. So it doesn't matter whether a writer is running, frozen or dead.

mod appender;
mod merging;
mod overfull;
mod write_queue;

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, FileType, OFlags, statat};

pub(super) use self::appender::Appender;
pub(super) use self::merging::{MergedJournals, advance_bases, discard, forget_bases, orphans};
pub(super) use self::overfull::{add_empty, exists, vouch_for};
pub(crate) use self::write_queue::{AppendOutcome, DiskFailure, WriteQueue};
use super::disk;
use crate::pool::machine::map_file::{JournalHeader, SEAL_AT};

/// This and 16 hexadecimal digits follow the name of the map's file.
const INFIX: &str = ".jnl-";

/// The names and the lengths of the journals of the file `map`.
pub(super) fn list(folder: &File, map: &Path) -> io::Result<Vec<(PathBuf, u64)>> {
    let mut journals = Vec::new();
    for name in disk::numbered_files(folder, map, INFIX)? {
        journals.extend(length_of(folder, &name)?.map(|len| (name, len)));
    }
    Ok(journals)
}

pub(super) fn total_len(folder: &File, map: &Path) -> io::Result<u64> {
    Ok(list(folder, map)?.iter().map(|(_, len)| len).sum())
}

/// `None` unless the name belongs to a regular file.
fn length_of(folder: &File, name: &Path) -> io::Result<Option<u64>> {
    match statat(folder, name, AtFlags::SYMLINK_NOFOLLOW) {
        Ok(found) => Ok(FileType::from_raw_mode(found.st_mode).is_file().then_some(found.st_size as u64)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn open_for_writing(folder: &File, name: &Path) -> io::Result<gossip_os::Own<File>> {
    disk::open(folder, name, OFlags::RDWR | OFlags::NOFOLLOW)
}

fn read_header(journal: &File) -> io::Result<JournalHeader> {
    let read = || {
        let mut start = [0; SEAL_AT as usize];
        journal.read_at(&mut start, 0).map(|len| JournalHeader::decode(&start[..len]))
    };
    match read()? {
        // Another worker may have been replacing the header during the first read.
        JournalHeader::Damaged => read(),
        header => Ok(header),
    }
}
