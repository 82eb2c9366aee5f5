//! The note in the lock file, from which workers learn what has been saved without reading the map's file.
//!
//! A note that is missing, torn or outdated only makes a worker compare the file itself, so errors are ignored.

use std::os::unix::fs::FileExt;

use rustix::fs::OFlags;

use super::disk::{self, LOCK, LockedFile, SaveMark};

/// The note has the time and the length of a save, the digest of a snapshot that this save contains, and a pulse.
type Note = [[u8; 8]; 4];
const PULSE_AT: u64 = 24;

/// The state of the saver's work. It changes with each snapshot, and each time that the saver uses its journal instead.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Progress {
    pub(super) file: Option<SaveMark>,
    pulse: u64,
}

/// Also returns the digest of a snapshot that the present file contains, if one is known.
pub(super) fn read(map: &LockedFile) -> (Progress, Option<u64>) {
    let mut note = Note::default();
    let _ = map.open_beside(LOCK).and_then(|lock| lock.read_at(note.as_flattened_mut(), 0));
    let ([time, len, digest, pulse], file) = (note.map(u64::from_be_bytes), map.present_mark());
    let is_current = file.is_some_and(|file| (file.time(), file.len) == (time, len));
    (Progress { file, pulse }, is_current.then_some(digest))
}

pub(super) fn note_snapshot(map: &LockedFile, digest: u64) {
    if let Some(file) = map.present_mark() {
        write(map, [file.time(), file.len, digest].map(u64::to_be_bytes).as_flattened(), 0);
    }
}

/// `pulse` is any number that differs from the previous one.
pub(super) fn note_pulse(map: &LockedFile, pulse: u64) {
    write(map, &pulse.to_be_bytes(), PULSE_AT);
}

fn write(map: &LockedFile, bytes: &[u8], offset: u64) {
    let lock = disk::open(&map.folder, &disk::with_suffix(&map.name, LOCK), OFlags::RDWR | OFlags::NOFOLLOW);
    let _ = lock.and_then(|lock| disk::write_if_changed(&lock, bytes, offset));
}
