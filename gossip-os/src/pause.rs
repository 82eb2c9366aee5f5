//! Forks wait while a descriptor has been opened and is not yet in the table.

use std::cell::Cell;
use std::io;
use std::marker::PhantomData;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

use crate::gate::Gate;
use crate::{Origin, above_streams, table};

static GATE: Gate = Gate { pauses: AtomicU32::new(0), forks: AtomicU32::new(0) };

/// A fork and a pause wait for each other in steps of this length, for at most `STEPS` of them. Leaking a
/// file descriptor is better than hanging, which would happen if a signal handler forked during a pause.
const STEP: Duration = Duration::from_micros(50);
const STEPS: u32 = 20_000;

thread_local! {
    /// The number of nested pauses in this thread. Only the outermost one counts.
    static DEPTH: Cell<u32> = const { Cell::new(0) };
}

/// Keeps all threads from forking until it is dropped, so hold it only for a few system calls.
#[derive(Debug)]
pub struct Pause {
    origin: Origin,
    /// It belongs to the thread that began it.
    _thread: PhantomData<*const ()>,
}

impl Pause {
    /// Waits until no thread is in `fork`.
    pub fn begin() -> Self {
        let pause = Self { origin: Origin::here(), _thread: PhantomData };
        if DEPTH.replace(DEPTH.get() + 1) > 0 {
            return pause;
        }
        for _ in 0..STEPS {
            if GATE.try_pause() {
                return pause;
            }
            thread::sleep(STEP);
        }
        GATE.pause();
        pause
    }

    /// Puts a descriptor that was opened during the pause into the table, under a number above 2.
    pub fn own<T: From<OwnedFd> + Into<OwnedFd>>(&self, opened: T) -> io::Result<T> {
        let fd = above_streams(opened.into())?;
        table::add(fd.as_raw_fd());
        Ok(fd.into())
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        let outer = DEPTH.get() - 1;
        DEPTH.set(outer);
        // A forked child has reset the count.
        if outer == 0 && self.origin.is_here() {
            GATE.end_pause();
        }
    }
}

/// Runs `work` while no other thread is in a pause.
pub(crate) fn between_pauses(work: impl FnOnce()) {
    fork_begins();
    work();
    fork_ended();
}

/// Before a fork, in the thread that forks.
pub(crate) fn fork_begins() {
    GATE.begin_fork();
    for _ in 0..STEPS {
        if !GATE.is_paused() {
            return;
        }
        thread::sleep(STEP);
    }
}

/// After a fork, in the parent.
pub(crate) fn fork_ended() {
    GATE.end_fork();
}

/// After a fork, in the child, which has one thread.
pub(crate) fn reset() {
    GATE.forks.store(0, SeqCst);
    GATE.pauses.store(0, SeqCst);
}
