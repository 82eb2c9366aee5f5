//! Other threads while the interpreter exits.

use std::cell::Cell;
use std::sync::OnceLock;
use std::thread::{self, ThreadId};

use pyo3::prelude::*;

/// The thread that runs `atexit`.
static EXITING: OnceLock<ThreadId> = OnceLock::new();

thread_local! {
    /// This thread calls the hooks of a delegate.
    static IS_HOOK_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// For `atexit`, before nodes are closed.
#[pyfunction]
pub(crate) fn before_exit() {
    EXITING.get_or_init(|| thread::current().id());
}

/// Marks the calling thread as one that serves a delegate.
pub(crate) fn mark_hook_thread() {
    IS_HOOK_THREAD.set(true);
}

/// Whether another thread is running the interpreter's exit. It is false for delegate threads, which end by themselves.
///
/// An exception then ends this thread and releases its locks, for which `atexit` callbacks may be waiting. pyo3 stops
/// threads that return during finalisation (`PyEval_RestoreThread` in pyo3-ffi).
pub(crate) fn is_exiting_elsewhere() -> bool {
    EXITING.get().is_some_and(|ending| *ending != thread::current().id()) && !IS_HOOK_THREAD.get()
}
