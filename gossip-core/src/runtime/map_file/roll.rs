//! `NAME.hosts`, which holds the id of the map's file and the [roll](crate::pool::api::roll). `ROLL.md` has the format.
//!
//! The workers of a host replace it without a lock, which a frozen one would keep. Each creates a temporary file, removes
//! those of the others, and only then reads the present content. So a rename that succeeds has seen all earlier ones.

use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, SystemTime};

use rustix::fs::{AtFlags, OFlags, renameat, unlinkat};
use tracing::warn;

use super::disk::{self, LOCK, LockedFile};
use super::last_host;
use crate::base::rng::Rng;
use crate::pool::api::roll::{Roll, RollChange, StoredRoll};
use crate::pool::machine::map_file::RollFile;
use crate::runtime::clock::Clock;
use crate::runtime::entropy;

pub(super) const SUFFIX: &str = ".hosts";
const TEMPORARY_INFIX: &str = ".new-";

/// A worker looks so often whether another one has finished, and then takes its turn.
const LOOKS_MAX: usize = 40;
const PAUSE_MS: u64 = 5;

/// The offset in `NAME.lock` of the time up to which all saves come from a version that keeps rolls. Zero means no roll.
const KEPT_UNTIL_AT: u64 = 32;

/// Reads the roll, or begins a new one. Call it before the map is read, which then has all that the roll promises.
/// A node that `has_seeds` stores a new id at once, so that the workers of its host agree on it.
pub(super) fn open(map: &LockedFile, has_seeds: bool) -> io::Result<RollFile> {
    let (found, folder) = (read(map)?, folder_id(map));
    if let Err(flaw) = found {
        warn!(
            path = %disk::with_suffix(&map.path, SUFFIX).display(), flaw,
            hint = "the host counts as a new one; if the other hosts wait for it, their logs say what to do",
            "the list of the running hosts cannot be used"
        );
    }
    let new = StoredRoll { disk: entropy::seed()?, roll: Roll::default() };
    let change = match found.unwrap_or_default() {
        None if !has_seeds => return Ok(RollFile { stored: new, folder }),
        None => RollChange { former_disk: new.disk, stored: new },
        // An operator who has deleted the map's file starts afresh.
        Some(stored) if stored.roll.stamp > 0 && !map.has(&map.name)? => {
            replace(map, |present| {
                present.filter(|it| it.disk != stored.disk).cloned().unwrap_or_else(|| new.clone())
            })?;
            RollChange { former_disk: new.disk, stored: new }
        }
        Some(stored) => match saved_without_rolls(map).filter(|_| !stored.roll.hosts.is_empty()) {
            Some(time) => {
                let roll = Roll { stamp: time.max(stored.roll.stamp + 1), ..Roll::default() };
                RollChange { former_disk: stored.disk, stored: StoredRoll { roll, ..stored } }
            }
            None => return Ok(RollFile { stored, folder }),
        },
    };
    // A worker also starts on a full disk.
    Ok(RollFile { stored: store(map, &change).unwrap_or(change.stored), folder })
}

/// Returns what the file contains afterwards.
pub(super) fn store(map: &LockedFile, change: &RollChange) -> io::Result<StoredRoll> {
    replace(map, |present| change.apply(present))
}

fn replace(map: &LockedFile, change: impl Fn(Option<&StoredRoll>) -> StoredRoll) -> io::Result<StoredRoll> {
    let mut looks = 0;
    loop {
        if let Ok(Some(present)) = read(map)?
            && change(Some(&present)) == present
        {
            // The worker that has renamed it may not have synced the folder yet.
            return disk::sync_folder(&map.folder).map(|()| present);
        }
        looks += 1;
        if looks > LOOKS_MAX || temporary_files(map)?.is_empty() {
            let temporary = disk::random_name(&map.name, TEMPORARY_INFIX)?;
            let written = write(map, &temporary, &change);
            match written.inspect_err(|_| _ = unlinkat(&map.folder, &temporary, AtFlags::empty())) {
                Err(error) if error.kind() == ErrorKind::NotFound && looks < 2 * LOOKS_MAX => {}
                written => return written,
            }
        }
        sleep(Duration::from_millis(1 + entropy::seed()? % (2 * PAUSE_MS)));
    }
}

fn write(
    map: &LockedFile,
    temporary: &Path,
    change: impl Fn(Option<&StoredRoll>) -> StoredRoll,
) -> io::Result<StoredRoll> {
    let file = map.create(temporary)?;
    for other in temporary_files(map)?.iter().filter(|other| *other != temporary) {
        let _ = unlinkat(&map.folder, other, AtFlags::empty());
    }
    let stored = change(read(map)?.unwrap_or_default().as_ref());
    (&*file).write_all(&stored.encode())?;
    file.sync_all()?;
    if !stored.roll.hosts.is_empty() {
        let now = Clock::wall().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_micros() as u64;
        set_kept_until(map, now.max(map.present_mark().map_or(0, |mark| mark.time())))?;
    }
    renameat(&map.folder, temporary, &map.folder, disk::with_suffix(&map.name, SUFFIX))?;
    disk::sync_folder(&map.folder).map(|()| stored)
}

fn temporary_files(map: &LockedFile) -> io::Result<Vec<PathBuf>> {
    disk::numbered_files(&map.folder, &map.name, TEMPORARY_INFIX)
}

/// The inner error says what is wrong with the content.
fn read(map: &LockedFile) -> io::Result<Result<Option<StoredRoll>, &'static str>> {
    let file = match map.open_beside(SUFFIX) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidFilename) => {
            return Ok(Ok(None));
        }
        file => file?,
    };
    let mut content = Vec::new();
    (&*file).take(StoredRoll::LEN_MAX).read_to_end(&mut content)?;
    Ok(StoredRoll::decode(&content).map(Some))
}

/// Identifies the folder by its lock file, which is never deleted, and by the running kernel. A copy differs in either.
fn folder_id(map: &LockedFile) -> u64 {
    let (Ok(boot), Ok(lock)) = (last_host::boot_id(), map.own_lock().metadata()) else { return 0 };
    let mix = |state: u64, word: u64| Rng::from_seed(state ^ word).child_seed();
    [lock.dev(), lock.ino()].into_iter().chain(boot.into_iter().map(u64::from)).fold(0, mix)
}

fn kept_until(map: &LockedFile) -> io::Result<u64> {
    let mut bytes = [0; 8];
    match map.own_lock().read_exact_at(&mut bytes, KEPT_UNTIL_AT) {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(0),
        read => read.map(|()| u64::from_be_bytes(bytes)),
    }
}

fn set_kept_until(map: &LockedFile, time: u64) -> io::Result<()> {
    if kept_until(map)? >= time {
        return Ok(());
    }
    let lock = disk::open(&map.folder, &disk::with_suffix(&map.name, LOCK), OFlags::RDWR | OFlags::NOFOLLOW)?;
    lock.write_all_at(&time.to_be_bytes(), KEPT_UNTIL_AT)?;
    lock.sync_data()
}

/// Call it before a save with this time replaces the map's file. The note must survive a power cut, or that would void the roll.
pub(super) fn before_save(map: &LockedFile, time: u64) -> io::Result<()> {
    if kept_until(map)? == 0 { Ok(()) } else { set_kept_until(map, time) }
}

/// The time of the map's file, if 0.2.0 has saved it after a rollback. The roll then says nothing about it.
fn saved_without_rolls(map: &LockedFile) -> Option<u64> {
    let time = map.present_mark()?.time();
    kept_until(map).is_ok_and(|until| until != 0 && until < time).then_some(time)
}
