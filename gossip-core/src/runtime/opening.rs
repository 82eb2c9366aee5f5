//! Opens files so that text for a closed standard stream can't land in them.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::path::Path;

use gossip_os::{Own, StreamGuard, is_standard_stream};
use rustix::fs::{AtFlags, Mode, OFlags, openat, unlinkat};

/// Opens a file without waiting for the other end of a pipe (fifo(7)). A new file is private.
pub(super) fn open(folder: impl AsFd, name: &Path, flags: OFlags) -> io::Result<Own<File>> {
    open_during(&StreamGuard::begin(), folder, name, flags)
}

/// The same for a caller that begins a `Pause` after the guard.
///
/// The file still gets the number of a stream if the program has just closed that. A new file is then created again.
///
/// The flags must be final. The server of a FUSE or 9p mount opens its own file with them, and no `fcntl` reaches that.
pub(super) fn open_during(
    _: &StreamGuard,
    folder: impl AsFd,
    name: &Path,
    flags: OFlags,
) -> io::Result<Own<File>> {
    let is_new = flags.contains(OFlags::EXCL);
    let flags = flags | OFlags::CLOEXEC | OFlags::NONBLOCK;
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
    Own::open(|| Ok(File::from(file)))
}
