//! Counts the open file descriptors of the process, in a few microseconds however many there are.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use libc::c_int;

use crate::use_linux;

/// If the open numbers are scattered, the estimate from so many has a standard deviation of at most 6 % of the limit.
const SAMPLES: u64 = 64;

/// 2^32 divided by the golden ratio. Its multiples are spread evenly, and have no short period.
const GOLDEN: u32 = 0x9E37_79B9;

/// The number is exact since Linux 6.2, and an estimate on other systems. `limit` is the soft `RLIMIT_NOFILE`.
pub fn open_descriptors(limit: u64) -> u64 {
    counted().unwrap_or_else(|| estimated(limit))
}

/// Linux reports the number as the size of this folder. Earlier versions report 0.
fn counted() -> Option<u64> {
    let folder = use_linux().then(|| std::fs::metadata("/proc/self/fd"))?.ok()?;
    Some(folder.len()).filter(|count| *count > 0)
}

/// Tests one number in each of `SAMPLES` equal ranges, and other numbers each time.
fn estimated(limit: u64) -> u64 {
    static PHASE: AtomicU32 = AtomicU32::new(0);

    let limit = limit.min(c_int::MAX as u64);
    let is_open = |range: &u64| {
        let within = (u64::from(PHASE.fetch_add(GOLDEN, Relaxed)) * limit) >> 32;
        let number = (range * limit + within) / SAMPLES;
        // SAFETY: this request only reads a flag, and fails for a number that isn't open.
        unsafe { libc::fcntl(number as c_int, libc::F_GETFD) >= 0 }
    };
    (0..SAMPLES).filter(is_open).count() as u64 * limit / SAMPLES
}
