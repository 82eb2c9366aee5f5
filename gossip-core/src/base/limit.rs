//! Limits how often the same warning is logged.

use std::time::Duration;

use crate::base::time::Time;

/// Lets each reason pass once in [`Limiter::PERIOD`]. There are few reasons, so a list is the fastest table.
#[derive(Debug, Default)]
pub struct Limiter {
    passed: Vec<Passed>,
}

#[derive(Debug)]
struct Passed {
    reason: &'static str,
    at: Time,
    suppressed: u64,
}

impl Limiter {
    /// The time between two warnings for the same reason.
    pub const PERIOD: Duration = Duration::from_secs(60);

    /// Whether a warning may be logged at `now`, and how many were suppressed since the last one.
    pub fn pass(&mut self, now: Time, reason: &'static str) -> Option<u64> {
        let Some(passed) = self.passed.iter_mut().find(|passed| passed.reason == reason) else {
            self.passed.push(Passed { reason, at: now, suppressed: 0 });
            return Some(0);
        };
        if now.since(passed.at) < Self::PERIOD {
            passed.suppressed += 1;
            return None;
        }
        passed.at = now;
        Some(std::mem::take(&mut passed.suppressed))
    }
}

/// Lets the first few records of a period pass. A period begins with its first record.
#[derive(Debug, Default)]
pub(crate) struct Quota {
    ends: Time,
    used: usize,
}

impl Quota {
    /// Counts a record, and returns whether it is one of the first `most` of its period.
    pub(crate) fn take(&mut self, now: Time, most: usize, period: Duration) -> bool {
        if now >= self.ends {
            *self = Self { ends: now + period, used: 0 };
        }
        self.used += 1;
        self.used <= most
    }
}

/// Logs a warning at most once a minute for each `reason` (by default, the message). `suppressed` counts those left
/// out, and `hint` tells the operator what to do. Nothing is counted while warnings are disabled, so that the first
/// one after that is logged.
macro_rules! warn_limited {
    ($limiter:expr, $now:expr, $message:literal, $($rest:tt)+) => {
        $crate::base::limit::warn_limited!($limiter, $now, reason: $message, $message, $($rest)+)
    };
    ($limiter:expr, $now:expr, reason: $reason:expr, $message:literal, hint: $hint:expr $(, $($fields:tt)+)?) => {
        // `enabled!` ignores a `log` logger that `tracing` itself feeds.
        if tracing::enabled!(tracing::Level::WARN) || tracing::if_log_enabled! { tracing::Level::WARN, { true } else { false } } {
            // If the limiter is locked, this statement releases the lock.
            let passed = $limiter.pass($now, $reason);
            if let Some(suppressed) = passed {
                tracing::warn!($($($fields)+,)? suppressed, hint = $hint, $message);
            }
        }
    };
}
pub(crate) use warn_limited;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_passes_once_a_minute_and_counts_the_suppressed() {
        let mut limiter = Limiter::default();
        let start = Time::ZERO;
        let at = |seconds| start + Duration::from_secs(seconds);

        assert_eq!(limiter.pass(at(0), "full"), Some(0));
        assert_eq!(limiter.pass(at(1), "full"), None);
        assert_eq!(limiter.pass(at(59), "full"), None);
        assert_eq!(limiter.pass(at(59), "slow"), Some(0), "another reason has its own minute");

        assert_eq!(limiter.pass(at(60), "full"), Some(2));
        assert_eq!(limiter.pass(at(61), "full"), None);
        assert_eq!(limiter.pass(at(500), "full"), Some(1));
        assert_eq!(limiter.pass(at(600), "full"), Some(0));
    }

    #[test]
    fn a_time_that_runs_backwards_lets_nothing_pass() {
        let mut limiter = Limiter::default();
        let late = Time::ZERO + Duration::from_secs(100);

        limiter.pass(late, "full");

        assert_eq!(limiter.pass(Time::ZERO, "full"), None);
    }
}
