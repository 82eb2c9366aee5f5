//! The library's file descriptors, by number.
//!
//! Each entry identifies its file. A stale entry is therefore harmless: the child closes a file descriptor only if it
//! still refers to the same file.

use std::os::fd::RawFd;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::identity::{NONE, file_of};

const PAGE: usize = 1024;

/// Enough for the most descriptors that Linux allows a process unless `fs.nr_open` is raised.
const PAGES: usize = 1024;

type Page = [AtomicU64; PAGE];

/// The fork handler in the child reads it, so it has no lock. Pages are never freed.
static TABLE: [OnceLock<Box<Page>>; PAGES] = [const { OnceLock::new() }; PAGES];

pub(crate) fn add(fd: RawFd) {
    let Some((page, place)) = position(fd) else { return };
    let page = TABLE[page].get_or_init(|| Box::new([const { AtomicU64::new(NONE) }; PAGE]));
    page[place].store(file_of(fd), Relaxed);
}

pub(crate) fn remove(fd: RawFd) {
    let Some((page, place)) = position(fd) else { return };
    if let Some(page) = TABLE[page].get() {
        page[place].store(NONE, Relaxed);
    }
}

/// Closes all registered file descriptors, and returns whether there were any. Runs in a forked child, so it must be
/// async-signal-safe.
pub(crate) fn close_all() -> bool {
    let mut found = false;
    for (number, page) in TABLE.iter().enumerate() {
        let Some(page) = page.get() else { continue };
        for (place, entry) in page.iter().enumerate() {
            let file = entry.load(Relaxed);
            if file == NONE {
                continue;
            }
            entry.store(NONE, Relaxed);
            found = true;
            let Ok(fd) = RawFd::try_from(number * PAGE + place) else { continue };
            if file_of(fd) == file {
                // SAFETY: the descriptor is the library's, and whatever holds it in this child is
                // never dropped.
                unsafe { libc::close(fd) };
            }
        }
    }
    found
}

fn position(fd: RawFd) -> Option<(usize, usize)> {
    let fd = usize::try_from(fd).ok().filter(|fd| *fd < PAGES * PAGE)?;
    Some((fd / PAGE, fd % PAGE))
}
