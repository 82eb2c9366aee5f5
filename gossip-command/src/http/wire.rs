//! A connection over TCP or a UNIX socket. hyper reads and writes it, while the server watches it for a hang-up.

use std::cell::Cell;
use std::io::{self, IoSlice, Read};
use std::net::Shutdown;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{RecvFlags, recv};
use socket2::Socket;
use tokio::io::unix::AsyncFd;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::time::{Sleep, sleep, timeout};

use super::messages::PIECE;

/// After a response, the rest of the request is read for so long, and up to so many pieces.
const LINGER: Duration = Duration::from_secs(1);
const LINGER_PIECES: usize = 64;

/// The replacement of the deprecated function is unsafe, because a source may not own its file descriptor. A `Socket`
/// does.
#[expect(deprecated)]
pub(super) fn register(socket: Socket) -> io::Result<AsyncFd<Socket>> {
    socket.set_nonblocking(true)?;
    AsyncFd::new(socket)
}

pub(crate) struct Wire {
    socket: AsyncFd<Socket>,
    /// A write fails if the peer reads nothing for so long.
    pub(super) write_timeout: Cell<Option<Duration>>,
}

impl Wire {
    pub(crate) fn new(socket: Socket) -> io::Result<Rc<Self>> {
        Ok(Rc::new(Self { socket: register(socket)?, write_timeout: Cell::default() }))
    }

    pub(crate) fn for_hyper(self: &Rc<Self>) -> TokioIo<Stream> {
        TokioIo::new(Stream { wire: Rc::clone(self), stall: None })
    }

    pub(super) fn has_hung_up(&self) -> bool {
        // Errors and hang-ups are reported without being requested (poll(2)).
        let mut asked = [PollFd::new(&self.socket, PollFlags::empty())];
        poll(&mut asked, Some(&Timespec::default())).is_ok_and(|count| count > 0)
    }

    /// Waits for further input, and returns whether the input has ended instead.
    pub(super) async fn input_ends(&self) -> bool {
        let peek = |socket: &Socket| Ok(recv(socket, &mut [0], RecvFlags::PEEK)?.0);
        !matches!(self.socket.async_io(Interest::READABLE, peek).await, Ok(1))
    }

    /// For a response that is short enough for the empty buffer of a new connection.
    pub(super) fn send_at_once(&self, data: &[u8]) {
        let _ = self.socket.get_ref().send(data);
    }

    /// If the client is still sending, a close would reset the connection, which discards the response.
    pub(super) async fn linger(&self) {
        let _ = self.socket.get_ref().shutdown(Shutdown::Write);
        let discard = async {
            let mut piece = vec![0; PIECE];
            for _ in 0..LINGER_PIECES {
                let read =
                    self.socket.async_io(Interest::READABLE, |mut socket| socket.read(&mut piece)).await;
                if !matches!(read, Ok(1..)) {
                    return;
                }
            }
        };
        let _ = timeout(LINGER, discard).await;
    }
}

pub(crate) struct Stream {
    wire: Rc<Wire>,
    /// The timer of a write that is waiting.
    stall: Option<Pin<Box<Sleep>>>,
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            let mut guard = ready!(self.wire.socket.poll_read_ready(cx))?;
            if let Ok(read) = guard.try_io(|socket| socket.get_ref().read(buffer.initialize_unfilled())) {
                return Poll::Ready(read.map(|count| buffer.advance(count)));
            }
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(data)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let Self { wire, stall } = self.get_mut();
        while let Poll::Ready(guard) = wire.socket.poll_write_ready(cx) {
            if let Ok(written) = guard?.try_io(|socket| socket.get_ref().send_vectored(parts)) {
                *stall = None;
                return Poll::Ready(written);
            }
        }
        let Some(limit) = wire.write_timeout.get() else { return Poll::Pending };
        ready!(stall.get_or_insert_with(|| Box::pin(sleep(limit))).as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.wire.socket.get_ref().shutdown(Shutdown::Write))
    }
}
