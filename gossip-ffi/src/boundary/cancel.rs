//! Threads that the program cancels (`pthread_cancel`).
//!
//! The C library cancels a thread by unwinding from a system call. Inside this library that would leave locks held,
//! and Rust would abort the process. So a call either doesn't start or runs to its end.

use std::ffi::c_int;

// PTHREAD_CANCEL_DISABLE in pthread.h.
const DISABLE: c_int = if cfg!(target_vendor = "apple") { 0 } else { 1 };

/// Ends the thread here if it has been cancelled. Called before a call has done anything; the function
/// that C calls must be `extern "C-unwind"`.
pub(crate) fn cancellation_point() {
    unsafe extern "C-unwind" {
        fn pthread_testcancel();
    }
    // Miri has neither of these functions.
    if cfg!(miri) {
        return;
    }
    // SAFETY: it has no arguments. If it unwinds, the frames above it hold only references to the
    // caller's data.
    unsafe { pthread_testcancel() };
}

/// Sets the cancellation state and returns the previous one.
fn set_state(state: c_int) -> c_int {
    unsafe extern "C" {
        fn pthread_setcancelstate(state: c_int, before: *mut c_int) -> c_int;
    }
    let mut before = 0;
    if cfg!(miri) {
        return before;
    }
    // SAFETY: `state` is a valid state, and `before` is a local variable.
    unsafe { pthread_setcancelstate(state, &raw mut before) };
    before
}

/// Disables cancellation until it is dropped.
pub(crate) struct CancelDisabled {
    before: c_int,
}

impl CancelDisabled {
    pub(crate) fn new() -> Self {
        Self { before: set_state(DISABLE) }
    }
}

impl Drop for CancelDisabled {
    fn drop(&mut self) {
        set_state(self.before);
    }
}
