//! Skips a test, which Rust's test harness can't do once the test has started.

use std::io::{Write, stderr};
use std::{env, thread};

/// Reports that the calling test can't run without `missing`. The caller then returns.
///
/// `tests/run.py` counts the test as skipped. Any other runner would count it as passed, so there it fails.
#[track_caller]
pub fn skip(missing: &str) {
    assert!(env::var_os("GOSSIP_TEST_SKIPS").is_some(), "this test needs {missing}");
    // The harness names threads after their tests.
    let line = format!("\nSKIPPED {}: needs {missing}\n", thread::current().name().unwrap_or_default());
    // It would swallow the output of `eprint!`.
    stderr().write_all(line.as_bytes()).expect("standard error is open");
}
