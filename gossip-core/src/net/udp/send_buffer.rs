//! Keeps room for the pools in the send buffer of a socket.
//!
//! Linux charges a datagram to its socket until it has left the host. So the program's datagrams fill the buffer if the
//! link is slow, or while they wait for the ARP response of a host that is off. When a pool then finds no room, the
//! buffer grows by a reserve that only the pools may use. It shrinks again when it is empty.
//!
//! So the program always has the buffer that it would have with a plain socket, and usually needs no further system call.
//! A socket that passes from node to node doesn't keep growing either.

use std::io::{self, ErrorKind};
use std::net::UdpSocket;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use gossip_os::{Origin, Own, send_buffer_used, use_linux};
use parking_lot::Mutex;
use rustix::io::Errno;
use socket2::{Domain, SockRef, Socket, Type};

/// The default size of a send buffer on Linux, in bytes. With more, pings would wait too long on a slow link.
const RESERVE: usize = 208 * 1024;

/// Whose datagram is sent.
#[derive(Debug, Clone, Copy)]
pub(super) enum Author {
    Pool,
    Program,
}

/// A socket whose send buffer the pools and the program share.
#[derive(Debug)]
pub(super) struct SendBuffer {
    socket: Own<UdpSocket>,
    /// The size without the reserve, or 0 while there is no reserve.
    usual: AtomicUsize,
    /// The size with the reserve. The program's threads never take this lock.
    widened: Mutex<Option<usize>>,
    origin: Origin,
}

impl SendBuffer {
    pub(super) fn new(socket: Own<UdpSocket>) -> Self {
        Self { socket, usual: AtomicUsize::new(0), widened: Mutex::default(), origin: Origin::here() }
    }

    pub(super) fn socket(&self) -> &UdpSocket {
        &self.socket
    }

    /// Calls `send`, which must not block, if `author` has room.
    pub(super) fn send(&self, author: Author, send: impl Fn() -> io::Result<usize>) -> io::Result<usize> {
        let usual = self.usual.load(Relaxed);
        let used = if usual > 0 { send_buffer_used(&self.socket) } else { None };
        match (author, used) {
            (Author::Program, Some(used)) if used >= usual => return Err(Errno::AGAIN.into()),
            (Author::Pool, Some(0)) => self.narrow(),
            _ => {}
        }
        match (author, send()) {
            (Author::Pool, Err(error)) if error.kind() == ErrorKind::WouldBlock && use_linux() => {
                self.widen().map_err(|_| error)?;
                send()
            }
            (_, sent) => sent,
        }
    }

    /// Adds the reserve, or as much of it as `net.core.wmem_max` allows.
    #[cold]
    fn widen(&self) -> io::Result<()> {
        let (socket, mut widened) = (SockRef::from(&self.socket), self.widened.lock());
        let size = socket.send_buffer_size()?;
        if *widened != Some(size) {
            self.usual.store(size, Relaxed);
            // The size may be above that limit already, and a request would then shrink the buffer.
            let wider = granted(size + RESERVE).unwrap_or(size);
            if wider > size {
                set_size(&socket, wider)?;
            }
            *widened = Some(wider.max(size));
        }
        Ok(())
    }

    /// Removes the reserve, unless the program has set another size through a duplicate of the socket.
    #[cold]
    fn narrow(&self) {
        let (socket, mut widened) = (SockRef::from(&self.socket), self.widened.lock());
        let usual = self.usual.load(Relaxed);
        if widened.take().is_some_and(|wide| wide > usual && socket.send_buffer_size().ok() == Some(wide)) {
            let _ = set_size(&socket, usual);
        }
        self.usual.store(0, Relaxed);
    }
}

impl Drop for SendBuffer {
    /// The program may still have a duplicate.
    fn drop(&mut self) {
        if self.origin.is_here() {
            self.narrow();
        }
    }
}

/// Linux doubles the requested size, and reports the result.
fn set_size(socket: &Socket, size: usize) -> io::Result<()> {
    socket.set_send_buffer_size(size / 2)
}

/// The size that a socket gets if it asks for `size`. Containers may not see `net.core.wmem_max`.
fn granted(size: usize) -> io::Result<usize> {
    let trial = Own::open(|| {
        Socket::new(Domain::IPV4, Type::DGRAM, None).or_else(|_| Socket::new(Domain::IPV6, Type::DGRAM, None))
    })?;
    set_size(&trial, size)?;
    trial.send_buffer_size()
}
