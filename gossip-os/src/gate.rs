//! Decides whether a fork or a pause goes first.

use crate::sync::atomic::Ordering::{AcqRel, Acquire, SeqCst};
use crate::sync::atomic::{AtomicU32, fence};

/// Counts forks and pauses. Each raises its own count before it reads the other one, with a fence in between. So if
/// both begin at once, at least one sees the other, and the pause waits. `SeqCst` accesses would work too, but loom
/// doesn't model them.
#[derive(Debug)]
pub(crate) struct Gate {
    /// Threads that have opened a descriptor which is not yet in the table.
    pub(crate) pauses: AtomicU32,
    /// Threads in `fork`.
    pub(crate) forks: AtomicU32,
}

impl Gate {
    /// Begins a pause, unless a thread forks.
    pub(crate) fn try_pause(&self) -> bool {
        self.pause();
        let is_free = self.forks.load(Acquire) == 0;
        if !is_free {
            self.end_pause();
        }
        is_free
    }

    /// Begins a pause although a thread may fork.
    pub(crate) fn pause(&self) {
        self.pauses.fetch_add(1, AcqRel);
        fence(SeqCst);
    }

    pub(crate) fn end_pause(&self) {
        self.pauses.fetch_sub(1, AcqRel);
    }

    /// Prevents new pauses. Earlier pauses may still be active.
    pub(crate) fn begin_fork(&self) {
        self.forks.fetch_add(1, AcqRel);
        fence(SeqCst);
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.pauses.load(Acquire) > 0
    }

    pub(crate) fn end_fork(&self) {
        self.forks.fetch_sub(1, AcqRel);
    }
}
