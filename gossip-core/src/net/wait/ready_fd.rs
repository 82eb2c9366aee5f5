//! A file descriptor that event loops see as readable while a queue has items.
//!
//! On Linux it is an eventfd. Elsewhere, or if a sandbox refuses that, it is one end of a socket pair.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixDatagram;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use gossip_os::{Own, Pause};

/// Level-triggered, non-blocking and close-on-exec.
#[derive(Debug)]
pub(in crate::net) struct ReadyFd {
    reader: Own<OwnedFd>,
    /// `None` for an eventfd, which is its own writer.
    writer: Option<Own<OwnedFd>>,
    is_ready: AtomicBool,
}

impl ReadyFd {
    pub(in crate::net) fn new() -> io::Result<Self> {
        #[cfg(target_os = "linux")]
        if gossip_os::use_linux() {
            use rustix::event::{EventfdFlags, eventfd};

            if let Ok(reader) = Own::open(|| Ok(eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?))
            {
                return Ok(Self { reader, writer: None, is_ready: AtomicBool::default() });
            }
        }
        Self::portable()
    }

    /// Always uses a socket pair.
    pub(in crate::net) fn portable() -> io::Result<Self> {
        let pause = Pause::begin();
        let own =
            |end: UnixDatagram| end.set_nonblocking(true).and_then(|()| Own::opened(&pause, end.into()));
        let (writer, reader) = UnixDatagram::pair()?;
        Ok(Self { writer: Some(own(writer)?), reader: own(reader)?, is_ready: AtomicBool::default() })
    }

    /// The caller holds the queue's lock, so that the queue and the file descriptor change together.
    pub(in crate::net) fn set(&self, is_ready: bool) {
        if is_ready == self.is_ready.load(Relaxed) {
            return;
        }
        let result = match is_ready {
            true => rustix::io::write(self.writer.as_ref().unwrap_or(&self.reader), &1_u64.to_ne_bytes()),
            false => rustix::io::read(&self.reader, &mut [0; 8]),
        };
        // If the program has read from it, it is already empty.
        if matches!(result, Ok(_) | Err(rustix::io::Errno::AGAIN)) {
            self.is_ready.store(is_ready, Relaxed);
        }
    }
}

impl AsFd for ReadyFd {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.reader.as_fd()
    }
}
