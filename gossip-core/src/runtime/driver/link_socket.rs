//! The socket of a link or a tunnel after its handshake. The driver reads and writes it itself, so that a frame passes
//! through no other task and no channel.
//!
//! The socket stays registered with tokio, so it needs no further thread or file descriptor on any system.

use std::io::{self, ErrorKind};
use std::net::Shutdown;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use socket2::SockRef;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;

use crate::base::time::Time;
use crate::pool::exchange::traffic::Traffic;
use crate::pool::exchange::{ExchangeError, ExchangeInput};
use crate::runtime::driver::link_turns::{Allowance, ReadyLinks, Ticket};
use crate::runtime::driver::reporting::{ReportingExchange, broken};
use crate::runtime::driver::writing::{WRITE_MAX, try_write};
use crate::wire::link::{Batch, WriteBuffer};

/// What the task of a connection passes to the driver when it ends.
pub(crate) struct NewLink {
    pub(super) reporting: ReportingExchange,
    pub(super) stream: TcpStream,
    pub(super) unwritten: WriteBuffer,
    /// What the driver has sent to the task meanwhile.
    pub(super) instructions: UnboundedReceiver<Box<ExchangeInput>>,
}

pub(super) struct LinkSocket {
    reporting: ReportingExchange,
    stream: TcpStream,
    unwritten: WriteBuffer,
    /// The peer has closed the connection, and its last frames may still be unread.
    is_unwritable: bool,
    /// A write was refused or postponed, or has left frames behind.
    must_write: bool,
    ticket: Arc<Ticket>,
    /// The waker of that ticket.
    waker: Waker,
}

impl Drop for LinkSocket {
    fn drop(&mut self) {
        // Closing is not enough: a forked child may hold the connection open.
        let _ = SockRef::from(&self.stream).shutdown(Shutdown::Both);
    }
}

impl LinkSocket {
    /// The link is queued at once, because its socket hasn't been polled with its own waker yet.
    pub(super) fn new(
        reporting: ReportingExchange,
        stream: TcpStream,
        unwritten: WriteBuffer,
        ready: &ReadyLinks,
    ) -> Box<Self> {
        let ticket = ready.ticket(reporting.id);
        ticket.queue();
        let waker = Arc::clone(&ticket).into();
        Box::new(Self { reporting, stream, unwritten, is_unwritable: false, must_write: true, ticket, waker })
    }

    /// When the link must be served even if its socket isn't ready.
    pub(super) fn deadline(&self) -> Time {
        self.reporting.exchange.poll_timeout().unwrap_or(Time::FAR)
    }

    pub(super) fn queue(&self) {
        self.ticket.queue();
    }

    /// Writes the instruction's frame at once, unless earlier ones wait or the allowance is spent.
    pub(super) fn instruct(&mut self, now: Time, input: ExchangeInput, allowance: &mut Allowance) {
        self.reporting.exchange.handle_input(now, input);
        if !self.must_write {
            self.write(now, allowance);
        }
        self.report();
    }

    /// Continues a waiting write, reads once, and returns the frames that have arrived. The link queues itself if there is
    /// more to do.
    pub(super) fn serve(&mut self, now: Time, allowance: &mut Allowance) -> Option<(Batch, Traffic)> {
        self.ticket.renew();
        // The write comes first, because a peer that sends without a pause would leave it no allowance.
        if self.must_write {
            self.write(now, allowance);
        }
        self.read(now, allowance);
        let frames = self
            .reporting
            .exchange
            .poll_frames()
            .map(|batch| (batch, self.reporting.exchange.take_traffic()));
        // The exchange itself answers a slow frame and the peer's last one.
        if !self.must_write && self.reporting.exchange.has_link_frame() {
            self.write(now, allowance);
        }
        if self.deadline() <= now {
            self.reporting.exchange.handle_timeout(now);
        }
        self.report();
        frames
    }

    /// The driver has ended the exchange. The socket gets as many frames as it takes within the allowance, so that a shutdown
    /// doesn't cut off the responses before it.
    pub(super) fn close(&mut self, now: Time, allowance: &mut Allowance) {
        self.reporting.is_reported = true;
        while !allowance.is_spent() {
            self.refill(now);
            if self.unwritten.is_empty() {
                return;
            }
            let Ok(count @ 1..) = try_write(&self.stream, &self.unwritten) else { return };
            self.unwritten.advance(count);
            allowance.spend(count, self.reporting.exchange.take_coded_bytes());
        }
    }

    fn read(&mut self, now: Time, allowance: &mut Allowance) {
        let (exchange, cx) = (&mut self.reporting.exchange, &mut Context::from_waker(&self.waker));
        let count = if exchange.has_unread_frames() {
            0
        } else {
            let Some(mut buffer) = exchange.link_buffer() else { return };
            match pin!(self.stream.read_buf(&mut buffer)).poll(cx) {
                Poll::Pending => return,
                Poll::Ready(Ok(0)) => return self.on_eof(now),
                Poll::Ready(Ok(count)) => count,
                Poll::Ready(Err(error)) => return self.fail(now, &error),
            }
        };
        exchange.handle_link_read(now, count);
        allowance.spend(count, exchange.take_coded_bytes());
        // The socket stays ready after a read that has filled the buffer, and if a FIN has arrived with the data.
        if exchange.has_unread_frames() || self.stream.poll_read_ready(cx).is_ready() {
            self.ticket.queue();
        }
    }

    fn on_eof(&mut self, now: Time) {
        match self.stream.take_error() {
            Ok(None) => self.reporting.exchange.handle_eof(now),
            Ok(Some(error)) | Err(error) => self.fail(now, &error),
        }
    }

    fn write(&mut self, now: Time, allowance: &mut Allowance) {
        self.must_write = true;
        if self.is_unwritable || self.reporting.exchange.is_over() {
            return;
        }
        if allowance.is_spent() {
            return self.ticket.queue();
        }
        self.refill(now);
        if !self.unwritten.is_empty() {
            let written = try_write(&self.stream, &self.unwritten);
            allowance.spend(*written.as_ref().unwrap_or(&0), self.reporting.exchange.take_coded_bytes());
            match written {
                Ok(count) => self.on_written(now, count),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                // Nothing would repeat the last results or confirmations. Reading ends after them.
                Err(error) if is_closed_by_peer(&error) => {
                    self.is_unwritable = true;
                    return;
                }
                Err(error) => return self.fail(now, &error),
            }
        }
        self.must_write = !self.unwritten.is_empty() || self.reporting.exchange.has_link_frame();
        if !self.must_write {
            self.unwritten.trim();
        } else if self.stream.poll_write_ready(&mut Context::from_waker(&self.waker)).is_ready() {
            self.ticket.queue();
        }
    }

    /// Fetches the next bytes to write, if the earlier ones are written.
    fn refill(&mut self, now: Time) {
        if self.unwritten.is_empty() {
            self.reporting.exchange.note_time(now);
            self.reporting.exchange.poll_write_into(&mut self.unwritten, WRITE_MAX);
        }
    }

    fn on_written(&mut self, now: Time, count: usize) {
        self.unwritten.advance(count);
        if self.unwritten.is_empty() {
            self.reporting.exchange.handle_written(now);
        } else {
            self.reporting.exchange.handle_partly_written(now, self.unwritten.len());
        }
    }

    fn fail(&mut self, now: Time, error: &io::Error) {
        self.reporting.exchange.handle_failure(now, ExchangeError::Reset(broken(error)));
    }

    /// News other than frames is rare, so it goes through the driver's channel, like that of other exchanges.
    fn report(&mut self) {
        while let Some(news) = self.reporting.exchange.poll_news() {
            self.reporting.send_news(news);
        }
    }
}

fn is_closed_by_peer(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset)
}
