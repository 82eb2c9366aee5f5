//! Shows that a long test is still working. `tests/run.py` ends a job that prints nothing new.
//!
//! The campaigns include this file directly, because `make planted` builds them without this crate.

#![allow(clippy::disallowed_methods, reason = "tests read the clock")]

use std::fmt::Display;
use std::io::{Write, stderr};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

/// Counts the steps of a test, and prints lines such as `deployments: 170 of 400 seeds, now at seed 5170`.
#[derive(Debug)]
pub struct Progress {
    test: String,
    total: u64,
    unit: &'static str,
    interval: Duration,
    /// The steps that have begun, and the time of the last line.
    state: Mutex<(u64, Instant)>,
}

impl Progress {
    /// Prints a line at most every 20 s, so a short test prints nothing. Call it on the thread of the test.
    pub fn new(total: u64, unit: &'static str) -> Self {
        Self::with_interval(total, unit, Duration::from_secs(20))
    }

    /// With an `interval` of zero, each step prints a line.
    pub fn with_interval(total: u64, unit: &'static str, interval: Duration) -> Self {
        // The harness names threads after their tests.
        let test = thread::current().name().unwrap_or_default().to_owned();
        Self { test, total, unit, interval, state: Mutex::new((0, Instant::now())) }
    }

    /// Call it before each step.
    pub fn begin(&self, step: impl Display) {
        let (begun, printed) = &mut *self.state.lock().expect("no thread has panicked here");
        if printed.elapsed() >= self.interval {
            *printed = Instant::now();
            let line = format!("{}: {begun} of {} {}, now at {step}\n", self.test, self.total, self.unit);
            // The harness would swallow the output of `eprint!`.
            stderr().write_all(line.as_bytes()).expect("standard error is open");
        }
        *begun += 1;
    }
}
