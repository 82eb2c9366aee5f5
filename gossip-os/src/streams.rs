//! Keeps new files off the numbers of closed standard streams.
//!
//! A new file gets the lowest free number. Moving it afterwards is too late, because a thread that prints meanwhile writes
//! into the file. So placeholders occupy the free numbers while any thread opens a file.

use std::mem;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::identity::file_of;
use crate::{Origin, Pause, PerProcess, pause, table};

static FILLERS: PerProcess<Mutex<Fillers>> = PerProcess::new(Mutex::default);

/// Once a stream has been found closed, its number may belong to another thread's new socket for a moment.
static WAS_CLOSED: AtomicBool = AtomicBool::new(false);

#[derive(Default)]
struct Fillers {
    guards: usize,
    /// Each has its inode, which no stream of the program shares.
    open: Vec<(u64, OwnedFd)>,
}

/// While it exists, the numbers of closed standard streams are in use, and reading or writing them still fails with EBADF.
///
/// It can't help if the program closes one of these numbers meanwhile, so check a new file with [`is_standard_stream`].
#[derive(Debug)]
pub struct StreamGuard(Origin);

impl StreamGuard {
    /// Don't call it during a [`Pause`], because it may wait for all of them.
    pub fn begin() -> Self {
        let mut fillers = fillers();
        fillers.guards += 1;
        // SAFETY: the command touches no memory, and fails for a closed descriptor.
        let is_closed = |fd| unsafe { libc::fcntl(fd, libc::F_GETFD) } == -1;
        if WAS_CLOSED.load(Relaxed) || (0..=libc::STDERR_FILENO).any(is_closed) {
            pause::between_pauses(|| fillers.fill());
        }
        Self(Origin::here())
    }
}

impl Drop for StreamGuard {
    fn drop(&mut self) {
        if !self.0.is_here() {
            return;
        }
        let mut fillers = fillers();
        fillers.guards -= 1;
        if fillers.guards == 0 {
            fillers.release();
        }
    }
}

impl Fillers {
    fn fill(&mut self) {
        while let Some(filler) = new_filler()
            && is_standard_stream(filler.as_raw_fd())
        {
            table::add(filler.as_raw_fd());
            self.open.push((file_of(filler.as_raw_fd()), filler));
        }
    }

    fn release(&mut self) {
        for (file, filler) in self.open.drain(..) {
            let _pause = Pause::begin();
            table::remove(filler.as_raw_fd());
            // Another thread of the program may have put a stream there meanwhile (`dup2`).
            if file_of(filler.as_raw_fd()) == file { drop(filler) } else { mem::forget(filler) }
        }
    }
}

/// Rust's `println!` panics on any error but EBADF. A pipe won't do, because its usable end can get a stream's number.
fn new_filler() -> Option<OwnedFd> {
    #[cfg(any(target_os = "linux", target_os = "android"))]
    const ACCESS: libc::c_int = libc::O_PATH;
    // Reading then fails with EISDIR.
    #[cfg(not(any(target_os = "linux", target_os = "android")))]
    const ACCESS: libc::c_int = libc::O_RDONLY;
    // SAFETY: the path is a C string, and nothing else owns the new descriptor.
    unsafe {
        let fd = libc::open(c"/".as_ptr(), ACCESS | libc::O_CLOEXEC);
        (fd >= 0).then(|| OwnedFd::from_raw_fd(fd))
    }
}

fn fillers() -> MutexGuard<'static, Fillers> {
    FILLERS.get().lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether a file descriptor that has just been opened has the number of a standard stream.
pub fn is_standard_stream(new: RawFd) -> bool {
    let is_stream = new <= libc::STDERR_FILENO;
    if is_stream {
        WAS_CLOSED.store(true, Relaxed);
    }
    is_stream
}
