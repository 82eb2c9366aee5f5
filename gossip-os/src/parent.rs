//! The process that forked this one may be about to end, as in `daemon(3)`. Until then, its ports are in use.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

/// How long a process may take to end, in milliseconds: its threads end first, which takes tens of milliseconds on
/// a busy machine.
const END_MS: u64 = 1000;

const STEP: Duration = Duration::from_millis(2);

/// Until when the parent may be ending, by [`now_ms`].
static ENDS_BY: AtomicU64 = AtomicU64::new(0);

/// Called in a forked child whose parent has descriptors of the library.
pub(crate) fn may_end() {
    ENDS_BY.store(now_ms() + END_MS, Relaxed);
}

/// Sleeps briefly and returns true if the parent process may still be exiting. An address that is in use may then
/// become free.
pub fn await_parent() -> bool {
    let may_end = now_ms() < ENDS_BY.load(Relaxed);
    if may_end {
        thread::sleep(STEP);
    }
    may_end
}

/// The system's monotonic clock. A forked child may read it.
pub(crate) fn now_ms() -> u64 {
    let mut now = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer is valid, and the clock exists on every system that has this call.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &raw mut now) };
    // The fields have 32 bits on some systems, and are never negative.
    now.tv_sec as u64 * 1000 + now.tv_nsec as u64 / 1_000_000
}
