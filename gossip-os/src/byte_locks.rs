//! Shared locks on single bytes, which belong to an open file (`F_OFD_SETLK` in fcntl(2)). Only Linux has them.

use std::ops::Range;
use std::os::fd::AsFd;

/// Locks the byte at `offset` until the file is closed, if the system can. The byte need not exist.
pub fn share_byte(file: impl AsFd, offset: i64) {
    request(file, false, offset..offset + 1);
}

/// A byte in `range` that has been locked through another open file.
pub fn shared_byte_in(file: impl AsFd, range: Range<i64>) -> Option<i64> {
    // A length of zero would mean all following bytes.
    if range.is_empty() { None } else { request(file, true, range) }
}

#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
fn request(file: impl AsFd, is_query: bool, range: Range<i64>) -> Option<i64> {
    use std::os::fd::AsRawFd;

    let (command, kind) =
        if is_query { (libc::F_OFD_GETLK, libc::F_WRLCK) } else { (libc::F_OFD_SETLK, libc::F_RDLCK) };
    let mut lock = libc::flock {
        l_type: kind as _,
        l_whence: libc::SEEK_SET as _,
        l_start: range.start,
        l_len: range.end - range.start,
        l_pid: 0,
    };
    // SAFETY: both commands take a pointer to a `flock`, and don't keep it.
    let status = unsafe { libc::fcntl(file.as_fd().as_raw_fd(), command, &raw mut lock) };
    // On NFS, the lock of flock(2) appears as one on the whole file.
    (status == 0 && i32::from(lock.l_type) == libc::F_RDLCK && lock.l_len == 1).then_some(lock.l_start)
}

#[cfg(not(all(target_os = "linux", target_pointer_width = "64")))]
fn request(_: impl AsFd, _: bool, _: Range<i64>) -> Option<i64> {
    None
}
