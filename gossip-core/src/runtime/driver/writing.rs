//! Writes the slices of a [`WriteBuffer`] to a socket with one system call.

use std::io::{self, IoSlice};
use std::task::{Context, Poll, ready};

use socket2::SockRef;
use tokio::io::Interest;
use tokio::net::TcpStream;

use crate::wire::link::WriteBuffer;

/// One write has up to about this many bytes of a long record.
pub(super) const WRITE_MAX: usize = 512 * 1024;

const SLICES_MAX: usize = 32;

/// Unlike `send`, the standard library's `writev` can raise SIGPIPE. Apple's sockets have `SO_NOSIGPIPE` instead.
#[cfg(not(target_vendor = "apple"))]
const FLAGS: i32 = rustix::net::SendFlags::NOSIGNAL.bits().cast_signed();
#[cfg(target_vendor = "apple")]
const FLAGS: i32 = 0;

/// Returns how many bytes the socket has taken, or `WouldBlock`.
pub(super) fn try_write(stream: &TcpStream, buffer: &WriteBuffer) -> io::Result<usize> {
    if let Some(all) = buffer.slices().next().filter(|first| first.len() == buffer.len()) {
        return stream.try_write(all);
    }
    let mut slices = [IoSlice::new(&[]); SLICES_MAX];
    for (slice, bytes) in slices.iter_mut().zip(buffer.slices()) {
        *slice = IoSlice::new(bytes);
    }
    stream.try_io(Interest::WRITABLE, || SockRef::from(stream).send_vectored_with_flags(&slices, FLAGS))
}

/// Like `try_write`, but it waits for room.
pub(super) fn poll_write(
    cx: &mut Context<'_>,
    stream: &TcpStream,
    buffer: &WriteBuffer,
) -> Poll<io::Result<usize>> {
    loop {
        ready!(stream.poll_write_ready(cx))?;
        match try_write(stream, buffer) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            written => return Poll::Ready(written),
        }
    }
}
