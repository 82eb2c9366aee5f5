//! Chooses between code for Linux and its replacement for other systems.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

/// Whether to use the features that only Linux has.
///
/// In a debug build, the environment variable `GOSSIP_TEST_PORTABLE` turns them off, so that the tests can run the code
/// for macOS on Linux. In a release build this is a constant.
#[inline]
pub fn use_linux() -> bool {
    cfg!(target_os = "linux") && !(cfg!(debug_assertions) && is_switched_off())
}

/// Takes no lock after the first call, because a forked child calls it.
fn is_switched_off() -> bool {
    const UNKNOWN: u8 = 2;
    static SWITCH: AtomicU8 = AtomicU8::new(UNKNOWN);
    if SWITCH.load(Relaxed) == UNKNOWN {
        SWITCH.store(std::env::var_os("GOSSIP_TEST_PORTABLE").is_some().into(), Relaxed);
    }
    SWITCH.load(Relaxed) == 1
}
