//! A panic makes its node or queue FATAL.
//!
//! It may have left inconsistent data behind. All handles of a node share one flag. A thread records the flags of
//! the handles that its call uses, and sets them if the call panics.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use crate::boundary::cancel::CancelDisabled;
use crate::boundary::failure::Failure;
use crate::boundary::loader::prevent_unload;
use crate::boundary::status::Status::GOSSIP_ERR_FATAL;

/// Whether a call on a node or queue has panicked. All of its handles share it.
#[derive(Clone, Default)]
pub(crate) struct Poison(Arc<AtomicBool>);

thread_local! {
    /// The flags of the handles that this thread's calls use, innermost last. Calls nest when a `destroy` calls the
    /// library.
    static IN_USE: RefCell<Vec<Poison>> = const { RefCell::new(Vec::new()) };
}

impl Poison {
    /// Fails after a panic.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        if !self.0.load(Relaxed) {
            return Ok(());
        }
        let message = "an earlier call panicked; shut this node or queue down and create a new one";
        Err(Failure::new(GOSSIP_ERR_FATAL, message))
    }

    /// Records that the current call uses this node or queue.
    pub(crate) fn enter(&self) {
        with_in_use(|in_use| in_use.push(self.clone()));
    }

    /// Runs `work`, and sets this flag if it panics. The panic goes on.
    pub(crate) fn watching<T>(&self, work: impl FnOnce() -> T) -> T {
        catch_panic(work).unwrap_or_else(|panic| {
            self.0.store(true, Relaxed);
            resume_unwind(panic)
        })
    }
}

/// Runs `body`. If it panics, poisons the handles that it used and returns `None`.
pub(crate) fn poison_on_panic<T>(body: impl FnOnce() -> T) -> Option<T> {
    let _cancel_disabled = CancelDisabled::new();
    let outer = begin_call();
    // Inconsistent data stays behind locks, and behind handles that return FATAL.
    let result = catch_panic(body);
    end_call(outer, result.is_err());
    result.ok()
}

/// Returns how many flags belong to outer calls. It isn't generic, so that the C functions can share one copy.
#[inline(never)]
fn begin_call() -> usize {
    prevent_unload();
    with_in_use(|in_use| in_use.len()).unwrap_or(0)
}

#[inline(never)]
fn end_call(outer: usize, has_panicked: bool) {
    with_in_use(|in_use| {
        if has_panicked {
            in_use[outer..].iter().for_each(|poison| poison.0.store(true, Relaxed));
        }
        in_use.truncate(outer);
    });
}

pub(crate) fn catch_panic<T>(body: impl FnOnce() -> T) -> std::thread::Result<T> {
    catch_unwind(AssertUnwindSafe(|| {
        let result = body();
        #[cfg(feature = "panics")]
        panic_if_requested();
        result
    }))
}

/// Returns `None` while the thread's destructors run.
fn with_in_use<T>(access: impl FnOnce(&mut Vec<Poison>) -> T) -> Option<T> {
    IN_USE.try_with(|in_use| access(&mut in_use.borrow_mut())).ok()
}

/// Lets tests provoke a panic.
#[cfg(feature = "panics")]
fn panic_if_requested() {
    assert!(std::env::var_os("GOSSIP_PANIC").is_none(), "told to panic");
}
