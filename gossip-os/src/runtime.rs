//! Finds the file descriptors that a runtime such as tokio opens: on Linux an epoll, its duplicate and an eventfd.

use std::fs;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;

use crate::{Pause, StreamGuard, table};

/// New descriptors have the lowest free numbers, so a runtime's usually lie within this distance of a
/// file descriptor that was opened just before.
const NEAR: RawFd = 16;

/// An epoll and its duplicate.
const EPOLLS: usize = 2;

/// The descriptors that a runtime has opened. Drop it before the runtime closes them, in a task of the
/// runtime for instance.
#[derive(Debug, Default)]
pub struct RuntimeFds(Vec<RawFd>);

impl Drop for RuntimeFds {
    fn drop(&mut self) {
        self.0.iter().for_each(|fd| table::remove(*fd));
    }
}

/// Creates a runtime whose file descriptors are all above 2. `watch` must register a socket with the runtime until its
/// result is dropped, which identifies the epoll. Without `/proc`, a forked child keeps the epoll, but no port or
/// connection.
pub fn open_runtime<R, W>(
    make: impl FnOnce() -> io::Result<R>,
    watch: impl FnOnce(&R, OwnedFd) -> io::Result<W>,
) -> io::Result<(R, RuntimeFds)> {
    let _streams = StreamGuard::begin();
    let _pause = Pause::begin();
    // A socket has its own inode, by which it can be recognised.
    let Ok(marker) = UnixDatagram::unbound() else { return Ok((make()?, RuntimeFds::default())) };
    let runtime = make()?;
    marker.set_nonblocking(true)?;
    let marker = OwnedFd::from(marker);
    let (number, inode) = (marker.as_raw_fd(), inode_of(&marker)?);
    let watched = watch(&runtime, marker)?;
    let found = epolls_of(number, inode);
    drop(watched);
    found.iter().for_each(|fd| table::add(*fd));
    Ok((runtime, RuntimeFds(found)))
}

fn inode_of(socket: &OwnedFd) -> io::Result<u64> {
    Ok(fs::File::from(socket.try_clone()?).metadata()?.ino())
}

/// All file descriptors of the epoll that watches the socket with this number and inode, and the other ones that it
/// watches.
fn epolls_of(number: RawFd, inode: u64) -> Vec<RawFd> {
    let mut epolls = Vec::new();
    let mut watched = Vec::new();
    let mut inspect = |fd: RawFd| {
        let about = fs::read_to_string(format!("/proc/self/fdinfo/{fd}")).unwrap_or_default();
        let targets: Vec<_> = about.lines().filter_map(target).collect();
        if targets.contains(&(number, inode)) && !epolls.contains(&fd) {
            epolls.push(fd);
            watched = targets.iter().map(|(fd, _)| *fd).filter(|fd| *fd != number).collect();
        }
        epolls.len() >= EPOLLS
    };
    if !(number + 1..=number + NEAR).any(&mut inspect)
        && let Ok(all) = fs::read_dir("/proc/self/fd")
    {
        all.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).any(inspect);
    }
    epolls.into_iter().chain(watched).collect()
}

/// Parses a line of an epoll's `/proc/self/fdinfo`: the number and inode of a watched file (proc(5)).
fn target(line: &str) -> Option<(RawFd, u64)> {
    let mut words = line.strip_prefix("tfd:")?.split_whitespace();
    let number = words.next()?.parse().ok()?;
    let inode = words.find_map(|word| word.strip_prefix("ino:"))?;
    Some((number, u64::from_str_radix(inode, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_an_epoll_names_number_and_inode() {
        let line = "tfd:        5 events:       19 data:                5  pos:0 ino:61af sdev:7";

        assert_eq!(target(line), Some((5, 0x61af)));
        assert_eq!(target("pos:\t0"), None);
        assert_eq!(
            target("tfd:        5 events:       19 data:                5"),
            None,
            "Linux before 4.13"
        );
    }
}
