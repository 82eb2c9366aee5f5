//! The three wrappers. Every exported function runs its body in one of them, so no panic reaches C.
//!
//! | the function | wrapper |
//! | --- | --- |
//! | may block, or is typically called in a loop | [`cancellable`] |
//! | only reads or frees a value, and returns no status | [`or_on_panic`] |
//! | any other | [`uncancellable`] |

use std::mem::MaybeUninit;
use std::ptr;

use crate::boundary::cancel::cancellation_point;
use crate::boundary::failure::{Failure, gossip_error_t};
use crate::boundary::poison::{catch_panic, poison_on_panic};
use crate::boundary::status::Status::{GOSSIP_ERR_PANIC, GOSSIP_OK};
use crate::boundary::status::gossip_status_t;

/// Ends the thread if it has been cancelled, and otherwise runs `body` like [`uncancellable`]. The exported function
/// must be `extern "C-unwind"`, and `gossip.hpp` must not call it from a `noexcept` function.
pub(crate) fn cancellable(
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
    body: impl FnOnce() -> Result<(), Failure>,
) -> gossip_status_t {
    cancellation_point();
    uncancellable(err, body)
}

/// Runs `body` to its end, even in a cancelled thread. Functions that take over `user_data` or free a handle need
/// that. A panic makes the handles that `body` used FATAL.
///
/// `err` is also written on success, so the caller needn't initialise it.
pub(crate) fn uncancellable(
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
    body: impl FnOnce() -> Result<(), Failure>,
) -> gossip_status_t {
    report(err, poison_on_panic(body))
}

/// Writes `err`, and returns the status. `None` means a panic. All C functions share one copy of this code.
#[inline(never)]
fn report(
    err: Option<&mut MaybeUninit<*mut gossip_error_t>>,
    result: Option<Result<(), Failure>>,
) -> gossip_status_t {
    let panicked =
        || Err(Failure::new(GOSSIP_ERR_PANIC, "library panicked; see standard error for the message"));
    let (status, object) = match result.unwrap_or_else(panicked) {
        Ok(()) => (GOSSIP_OK, ptr::null_mut()),
        Err(failure) if err.is_none() => (failure.status, ptr::null_mut()),
        Err(failure) => (failure.status, Box::into_raw(Box::new(failure.into_object()))),
    };
    if let Some(err) = err {
        err.write(object);
    }
    status as i32
}

/// Runs `body`, and returns `neutral` if it panics. `body` must not use a [`Shared`](super::handle::Shared) handle or
/// reach a cancellation point. The wrapper touches no thread-local data, so it is safe in a signal handler.
pub(crate) fn or_on_panic<T>(neutral: T, body: impl FnOnce() -> T) -> T {
    catch_panic(body).unwrap_or(neutral)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_becomes_a_status_and_an_error() {
        let mut err = MaybeUninit::uninit();

        let status = cancellable(Some(&mut err), || panic!("as a test"));

        assert_eq!(status, GOSSIP_ERR_PANIC as i32);
        // SAFETY: the wrapper always writes `err`, and with a failure it writes a new box.
        let object = unsafe { Box::from_raw(err.assume_init()) };
        assert_eq!(object.status as i32, status);
    }

    #[test]
    fn success_clears_the_error() {
        let mut err = MaybeUninit::new(ptr::dangling_mut());

        assert_eq!(cancellable(Some(&mut err), || Ok(())), 0);

        // SAFETY: initialised above.
        assert!(unsafe { err.assume_init() }.is_null());
    }
}
