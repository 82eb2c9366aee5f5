//! Lets a map start although it has more values than fit.
//!
//! Journals lack the deletions of other members, so their values can add up to any size. A start that finds a journal
//! accepts them all, because it can't know which are outdated. Until those deletions arrive, the snapshots are *overfull*
//! too. An empty journal then stays beside the file, so that it opens again.
//!
//! Beside a journal, a file whose `map_size` has been lowered looks the same, and opens too. So every overfull start warns.

use std::fs::File;
use std::io;
use std::path::Path;

use super::{Appender, INFIX};
use crate::net::failure::file_answer;
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::map_file::MapSnapshot;
use crate::runtime::clock::Clock;
use crate::runtime::map_file::disk::{self, LockedFile};

/// Whether the file `map` has any journal.
pub(crate) fn exists(folder: &File, map: &Path) -> io::Result<bool> {
    Ok(file_answer(disk::numbered_files(folder, map, INFIX))?.is_some_and(|journals| !journals.is_empty()))
}

/// Call it before `snapshot` replaces the file.
pub(crate) fn vouch_for(
    snapshot: &MapSnapshot,
    map: &LockedFile,
    config: &PoolConfig,
    clock: Clock,
) -> io::Result<()> {
    if !snapshot.is_overfull() {
        return Ok(());
    }
    match exists(&map.folder, &map.name) {
        Ok(true) => Ok(()),
        Err(error) if !map.has_lost_folder(&error) => Err(error),
        _ => add_empty(map, config, clock),
    }
}

pub(crate) fn add_empty(map: &LockedFile, config: &PoolConfig, clock: Clock) -> io::Result<()> {
    Appender::new(map, config, clock)?.append_and_sync(&[]).map(drop)
}
