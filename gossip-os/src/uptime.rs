//! A monotonic clock that keeps running while the host is suspended. On Linux, `Instant` doesn't.

use std::mem::MaybeUninit;

/// Both count the time of a suspension, by the pages clock_gettime(2) of Linux and clock_gettime(3) of macOS.
#[cfg(target_os = "linux")]
const CLOCK: libc::clockid_t = libc::CLOCK_BOOTTIME;
#[cfg(not(target_os = "linux"))]
const CLOCK: libc::clockid_t = libc::CLOCK_MONOTONIC;

/// The nanoseconds since the host has booted. They overflow after 584 years.
#[inline]
pub fn uptime_nanos() -> u64 {
    let mut time = MaybeUninit::<libc::timespec>::zeroed();
    // SAFETY: the call only writes `time`, for which zeros are valid too. It fails only for an unknown clock, and Linux
    // has had this one since 2.6.39.
    let time = unsafe {
        libc::clock_gettime(CLOCK, time.as_mut_ptr());
        time.assume_init()
    };
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}
