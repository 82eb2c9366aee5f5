//! Recognises the file or socket behind a file descriptor.

use std::fs;
use std::hash::{DefaultHasher, Hasher};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd, RawFd};

use crate::platform::use_linux;

/// The identity of a closed file descriptor, or of a socket that can't be distinguished from others.
pub(crate) const NONE: u64 = 0;

/// Identifies a socket. All duplicates of its file descriptor have the same id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SocketId(u64);

impl SocketId {
    /// The id of a bound socket.
    pub fn of(socket: impl AsFd) -> Self {
        Self(file_of(socket.as_fd().as_raw_fd()))
    }

    /// Whether this process has more than one file descriptor for the socket. False on Linux without `/proc`.
    pub fn is_shared(&self) -> bool {
        let Ok(open) = fs::read_dir(if use_linux() { "/proc/self/fd" } else { "/dev/fd" }) else {
            return false;
        };
        let fds = open.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        // Sockets only: `fstat` can block on a network file system.
        fds.filter(|fd| socket_type(*fd).is_some() && file_of(*fd) == self.0).nth(1).is_some()
    }
}

/// A number for the file behind `fd`. Safe to call in a forked child.
pub(crate) fn file_of(fd: RawFd) -> u64 {
    if !use_linux()
        && let Some(socket) = by_addresses(fd)
    {
        return socket;
    }
    let mut stat = MaybeUninit::<libc::stat>::uninit();
    // SAFETY: `fstat` initialises the memory if it succeeds.
    let stat = unsafe {
        if libc::fstat(fd, stat.as_mut_ptr()) != 0 {
            return NONE;
        }
        stat.assume_init()
    };
    #[allow(clippy::unnecessary_cast, reason = "the types differ between systems")]
    let file = (stat.st_dev as u64).rotate_left(40) ^ stat.st_ino as u64;
    file
}

/// Identifies an internet socket by its type and the addresses of both ends; `None` for any other file. macOS reports
/// device 0 and inode 0 for all of them (`soo_stat` in XNU).
fn by_addresses(fd: RawFd) -> Option<u64> {
    let [local, peer] = [libc::getsockname, libc::getpeername].map(|get| {
        let mut addr = [0_u8; size_of::<libc::sockaddr_in6>()];
        let mut len = addr.len() as libc::socklen_t;
        // SAFETY: the call copies at most `len` bytes. If it fails, the address stays zero.
        unsafe { get(fd, addr.as_mut_ptr().cast(), &raw mut len) };
        addr
    });
    // SAFETY: the array is large enough, and any bytes are valid. Both families begin with the family and the port.
    let start = unsafe { local.as_ptr().cast::<libc::sockaddr_in>().read_unaligned() };
    if !matches!(start.sin_family.into(), libc::AF_INET | libc::AF_INET6) {
        return None;
    }
    let mut hasher = DefaultHasher::new();
    hasher.write_i32(socket_type(fd)?);
    hasher.write(&local);
    hasher.write(&peer);
    Some(if start.sin_port == 0 { NONE } else { hasher.finish() })
}

fn socket_type(fd: RawFd) -> Option<libc::c_int> {
    let mut kind: libc::c_int = 0;
    let mut len = size_of_val(&kind) as libc::socklen_t;
    // SAFETY: the call writes at most `len` bytes.
    let status = unsafe {
        libc::getsockopt(fd, libc::SOL_SOCKET, libc::SO_TYPE, (&raw mut kind).cast(), &raw mut len)
    };
    (status == 0).then_some(kind)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::{TcpListener, TcpStream};
    use std::os::fd::{FromRawFd, OwnedFd};

    use super::*;

    #[test]
    fn addresses_distinguish_sockets_but_not_their_duplicates() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut sockets: Vec<OwnedFd> = Vec::new();
        for _ in 0..2 {
            sockets.push(TcpStream::connect(listener.local_addr().unwrap()).unwrap().into());
            sockets.push(listener.accept().unwrap().0.into());
        }
        sockets.push(listener.into());
        let id = |socket: &OwnedFd| by_addresses(socket.as_raw_fd());
        // SAFETY: the file descriptor is new.
        let unbound = unsafe { OwnedFd::from_raw_fd(libc::socket(libc::AF_INET, libc::SOCK_STREAM, 0)) };

        assert_eq!(sockets.iter().filter_map(id).collect::<BTreeSet<_>>().len(), 5);
        assert!(sockets.iter().all(|socket| id(socket) == id(&socket.try_clone().unwrap())));
        assert_eq!(id(&unbound), Some(NONE));
        assert_eq!(id(&fs::File::open("/dev/null").unwrap().into()), None);
    }
}
