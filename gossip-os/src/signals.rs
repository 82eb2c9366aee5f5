//! Lets a thread find out the state of a signal, and interrupt the wait of another thread.

use std::ffi::c_int;
use std::{mem, ptr};

/// Marks the present action of a signal. Setting an action removes the mark, even if the handler stays the same.
///
/// The mark is the signal's own bit in `sa_mask`. That changes nothing, because a signal is blocked during its handler
/// anyway (sigaction(2)).
pub fn mark_action(signal: c_int) {
    let mut action = action_of(signal);
    // SAFETY: the set is initialised, and the handler is the one that is installed.
    unsafe {
        libc::sigaddset(&raw mut action.sa_mask, signal);
        libc::sigaction(signal, &raw const action, ptr::null_mut());
    }
}

/// Whether the signal still has the action that [`mark_action`] has marked.
pub fn has_marked_action(signal: c_int) -> bool {
    let action = action_of(signal);
    // SAFETY: the set is initialised.
    unsafe { libc::sigismember(&raw const action.sa_mask, signal) == 1 }
}

/// Whether the process ignores a signal, as `nohup` and shells arrange it.
pub fn is_ignored(signal: c_int) -> bool {
    action_of(signal).sa_sigaction == libc::SIG_IGN
}

/// Whether a signal has arrived while it was blocked, and still waits.
pub fn is_pending(signal: c_int) -> bool {
    // SAFETY: the set consists of integers, and lives during both calls.
    unsafe {
        let mut pending = mem::zeroed();
        libc::sigpending(&raw mut pending) == 0 && libc::sigismember(&raw const pending, signal) == 1
    }
}

/// Makes SIGURG, which is ignored by default, end a system call with EINTR. An action of the program stays.
pub fn let_sigurg_interrupt() {
    extern "C" fn do_nothing(_: c_int) {}

    let mut action = action_of(libc::SIGURG);
    if action.sa_sigaction == libc::SIG_DFL {
        (action.sa_sigaction, action.sa_flags) =
            (do_nothing as extern "C" fn(c_int) as usize, libc::SA_ONSTACK);
        // SAFETY: the handler does nothing, and the library is never unloaded.
        unsafe { libc::sigaction(libc::SIGURG, &raw const action, ptr::null_mut()) };
    }
}

fn action_of(signal: c_int) -> libc::sigaction {
    // SAFETY: zeros are the default action with an empty set. The call only writes to the struct.
    unsafe {
        let mut action = mem::zeroed();
        libc::sigaction(signal, ptr::null(), &raw mut action);
        action
    }
}
