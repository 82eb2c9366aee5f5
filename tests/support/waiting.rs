//! Waits in ways that a pause of the process doesn't disturb.

use std::io;
use std::thread::sleep;
use std::time::Duration;

/// Only a failing test waits this long. Only the sleeps count, so a process that is paused loses no time.
const PATIENCE: Duration = Duration::from_secs(60);

const SHORTEST_SLEEP: Duration = Duration::from_micros(250);
const LONGEST_SLEEP: Duration = Duration::from_millis(10);

/// Waits until `condition` holds, and fails the test if it never does.
#[track_caller]
pub fn eventually(what: &str, condition: impl FnMut() -> bool) {
    assert!(comes_true(condition), "waited in vain: {what}");
}

/// Like [`eventually`], for a caller that reports the failure itself.
#[must_use]
pub fn comes_true(mut condition: impl FnMut() -> bool) -> bool {
    let mut slept = Duration::ZERO;
    while !condition() {
        if slept >= PATIENCE {
            return false;
        }
        // Short waits end promptly, and long ones cost little CPU time.
        let step = (slept / 4).clamp(SHORTEST_SLEEP, LONGEST_SLEEP);
        sleep(step);
        slept += step;
    }
    true
}

/// Repeats a call that a pause of the process has interrupted. On a socket with a timeout, Linux fails the call with
/// `EINTR` after SIGSTOP and SIGCONT, even without a handler (signal(7)).
pub fn uninterrupted<T>(mut call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        match call() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => return result,
        }
    }
}
