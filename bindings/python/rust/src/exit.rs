//! Other threads while the interpreter exits.

use std::cell::Cell;
use std::sync::OnceLock;
use std::thread::{self, ThreadId};

use pyo3::prelude::*;

/// The thread that runs `atexit`.
static EXITING: OnceLock<ThreadId> = OnceLock::new();

thread_local! {
    /// This thread calls the hooks of a delegate.
    static SERVES_DELEGATE: Cell<bool> = const { Cell::new(false) };
}

/// For `atexit`, before nodes are closed.
#[pyfunction]
pub(crate) fn before_exit() {
    EXITING.get_or_init(|| thread::current().id());
}

/// Marks the calling thread as one that serves a delegate.
pub(crate) fn serves_delegate() {
    SERVES_DELEGATE.set(true);
}

/// Whether another thread is running the interpreter's exit. It is false for delegate threads, which end by themselves.
///
/// An exception then ends this thread and releases its locks, for which `atexit` callbacks may be waiting. pyo3 stops
/// threads that return during finalisation (`PyEval_RestoreThread` in pyo3-ffi).
pub(crate) fn is_left_behind() -> bool {
    EXITING.get().is_some_and(|ending| *ending != thread::current().id()) && !SERVES_DELEGATE.get()
}
