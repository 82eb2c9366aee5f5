//! What the tests of all packages share: waiting for a condition, reporting progress, and skipping a test, which Rust's
//! test harness can't do once the test has started.

mod progress;
mod waiting;

use std::io::{Write, stderr};
use std::net::{Ipv6Addr, UdpSocket};
use std::{env, thread};

pub use progress::Progress;
pub use waiting::{comes_true, eventually, uninterrupted};

/// Reports that the calling test can't run without the tool or the privilege `missing`. The caller then returns.
///
/// `tests/run.py` counts the test as skipped. Any other runner would count it as passed, so there it fails.
#[track_caller]
pub fn skip(missing: &str) {
    assert!(env::var_os("GOSSIP_TEST_SKIPS").is_some(), "this test needs {missing}");
    machine_lacks(missing);
}

/// Reports that this machine lacks the subject of the calling test. The caller then returns.
///
/// The user can't install what is missing, so the test doesn't fail under a plain `cargo test`.
pub fn machine_lacks(missing: &str) {
    // The harness names threads after their tests.
    let line = format!("\nSKIPPED {}: needs {missing}\n", thread::current().name().unwrap_or_default());
    // It would swallow the output of `eprint!`.
    stderr().write_all(line.as_bytes()).expect("standard error is open");
}

/// Whether loopback has IPv6. If not, the calling test is reported as skipped, and then returns.
#[must_use]
pub fn has_ipv6() -> bool {
    let bound = UdpSocket::bind((Ipv6Addr::LOCALHOST, 0));
    bound.inspect_err(|error| machine_lacks(&format!("IPv6 on loopback ({error})"))).is_ok()
}
