//! What `_process/sigterm_handler.py` needs of `sigaction`, which Python doesn't expose.

use pyo3::prelude::*;

/// Marks the present action of a signal, until the next `signal.signal`.
#[pyfunction]
pub(crate) fn mark_action(signal: i32) {
    gossip_os::mark_action(signal);
}

/// Whether the mark is still there.
#[pyfunction]
pub(crate) fn has_marked_action(signal: i32) -> bool {
    gossip_os::has_marked_action(signal)
}

/// Makes SIGURG end a system call. Unlike `signal.signal`, any thread may call it.
#[pyfunction]
pub(crate) fn let_sigurg_interrupt() {
    gossip_os::let_sigurg_interrupt();
}
