//! Other threads while the interpreter exits.

use std::cell::Cell;
use std::sync::OnceLock;
use std::thread::{self, ThreadId};

use pyo3::prelude::*;
use pyo3::types::PyCapsule;

/// The thread that runs `atexit`.
static EXITING: OnceLock<ThreadId> = OnceLock::new();

/// The thread that has cleared `sys`, which is one of the last steps of `Py_Finalize`.
static FINALISER: OnceLock<ThreadId> = OnceLock::new();

thread_local! {
    /// This thread calls the hooks of a delegate.
    static IS_HOOK_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// For `atexit`, before nodes are closed.
#[pyfunction]
pub(crate) fn before_exit() {
    EXITING.get_or_init(|| thread::current().id());
}

/// Keeps an object in `sys` whose destructor sets `FINALISER`.
pub(crate) fn watch_finalisation(sys: &Bound<'_, PyModule>) -> PyResult<()> {
    let on_drop = |finaliser: &OnceLock<ThreadId>, _| {
        // This fails only during finalisation, and not if the program has deleted the object.
        if Python::try_attach(|_| ()).is_none() {
            finaliser.get_or_init(|| thread::current().id());
        }
    };
    let capsule = PyCapsule::new_with_value_and_destructor(sys.py(), &FINALISER, c"gossip.exit", on_drop)?;
    sys.setattr("_gossip_exit", capsule)
}

/// Runs `work` without the interpreter. Use this instead of `Python::detach`.
pub(crate) fn detach<T: Send>(py: Python<'_>, work: impl FnOnce() -> T + Send) -> T {
    py.detach(|| {
        let result = work();
        stop_if_finalised();
        result
    })
}

/// Never returns on a daemon thread that has outlived the interpreter. Python stops such a thread itself, but only until
/// the host initialises Python again. After that, the thread would resume with a state that has been freed.
pub(crate) fn stop_if_finalised() {
    while FINALISER.get().is_some_and(|finaliser| *finaliser != thread::current().id()) {
        thread::park();
    }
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
