//! Descriptors that stay with the library.

use std::io;
use std::mem::ManuallyDrop;
use std::ops::Deref;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd, RawFd};

use crate::{Origin, Pause, table};

/// A file descriptor that stays in the library. A forked child closes it during the fork, and doesn't close the number
/// again when this is dropped.
#[derive(Debug)]
pub struct Own<T: AsRawFd> {
    inner: ManuallyDrop<T>,
    origin: Origin,
}

impl<T: From<OwnedFd> + Into<OwnedFd> + AsRawFd> Own<T> {
    /// Opens and registers the file descriptor.
    pub fn open(open: impl FnOnce() -> io::Result<T>) -> io::Result<Self> {
        let pause = Pause::begin();
        Self::opened(&pause, open()?)
    }

    /// Registers a file descriptor that was opened during `pause`.
    pub fn opened(pause: &Pause, opened: T) -> io::Result<Self> {
        Ok(Self { inner: ManuallyDrop::new(pause.own(opened)?), origin: Origin::here() })
    }
}

impl<T: AsRawFd> Drop for Own<T> {
    fn drop(&mut self) {
        if !self.origin.is_here() {
            return;
        }
        let _pause = Pause::begin();
        table::remove(self.inner.as_raw_fd());
        // SAFETY: it is dropped only here, and not used afterwards.
        unsafe { ManuallyDrop::drop(&mut self.inner) };
    }
}

impl<T: AsRawFd> Deref for Own<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.inner
    }
}

impl<T: AsRawFd + AsFd> AsFd for Own<T> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.inner.as_fd()
    }
}

impl<T: AsRawFd> AsRawFd for Own<T> {
    fn as_raw_fd(&self) -> RawFd {
        self.inner.as_raw_fd()
    }
}
