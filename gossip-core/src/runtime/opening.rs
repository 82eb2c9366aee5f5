//! Opens files so that text for a closed standard stream can't land in them.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::path::Path;

use gossip_os::{Own, StreamGuard, is_standard_stream};
use rustix::fs::{AtFlags, Mode, OFlags, fcntl_getfl, fcntl_setfl, openat, unlinkat};

/// Opens a file without waiting for the other end of a pipe (fifo(7)). A new file is private.
pub(super) fn open(folder: impl AsFd, name: &Path, flags: OFlags) -> io::Result<Own<File>> {
    open_during(&StreamGuard::begin(), folder, name, flags)
}

/// The same for a caller that begins a `Pause` after the guard.
///
/// The file still gets the number of a stream if the program has just closed that. A new file is then created again. An
/// existing one is in append mode until it has another number, so that no text can replace its content.
pub(super) fn open_during(
    _: &StreamGuard,
    folder: impl AsFd,
    name: &Path,
    flags: OFlags,
) -> io::Result<Own<File>> {
    let is_new = flags.contains(OFlags::EXCL);
    let appends = !is_new && flags.intersects(OFlags::WRONLY | OFlags::RDWR);
    let mut flags = flags | OFlags::CLOEXEC | OFlags::NONBLOCK;
    flags.set(OFlags::APPEND, appends);
    // They keep their numbers, so there are at most three.
    let mut discarded = Vec::new();
    let file = loop {
        let file = openat(&folder, name, flags, Mode::RUSR | Mode::WUSR)?;
        if !is_new || !is_standard_stream(file.as_raw_fd()) {
            break file;
        }
        unlinkat(&folder, name, AtFlags::empty())?;
        discarded.push(file);
    };
    // It is opened first, because forks wait for this call, and the disk may hang.
    let file = Own::open(|| Ok(File::from(file)))?;
    if appends {
        fcntl_setfl(&file, fcntl_getfl(&file)? - OFlags::APPEND)?;
    }
    Ok(file)
}
