//! Registers a file descriptor for reading only.
//!
//! tokio's sockets are also registered for writing, which wakes the thread after every datagram that is sent.

use std::io;
use std::os::fd::{AsFd, AsRawFd};

use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// Registers `source`, which must be non-blocking, with the current runtime. The replacement of the deprecated function
/// is unsafe, because a source may not own its file descriptor. A source that is `AsFd` keeps it open for as long as it
/// lives.
#[expect(deprecated)]
pub(crate) fn readable<T: AsFd + AsRawFd>(source: T) -> io::Result<AsyncFd<T>> {
    AsyncFd::with_interest(source, Interest::READABLE)
}
