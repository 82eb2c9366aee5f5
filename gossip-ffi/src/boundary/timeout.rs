//! Timeouts and durations in the C interface.

use std::time::{Duration, Instant};

use crate::boundary::failure::Failure;
use crate::boundary::status::Status::{GOSSIP_ERR_AGAIN, GOSSIP_ERR_TIMEOUT};

/// The only place where this crate reads the clock.
#[allow(clippy::disallowed_methods)]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Longer than any process runs, short enough to be added to any clock.
pub(crate) const FOREVER: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// A timeout in milliseconds: negative waits without a limit, 0 does not wait.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timeout(pub(crate) i32);

impl Timeout {
    pub(crate) fn duration(self) -> Duration {
        u64::try_from(self.0).map_or(FOREVER, Duration::from_millis)
    }

    /// `None` means no limit.
    pub(crate) fn limit(self) -> Option<Duration> {
        u64::try_from(self.0).ok().map(Duration::from_millis)
    }

    /// Turns an expired wait into AGAIN if the timeout was 0, and into TIMEOUT otherwise.
    pub(crate) fn classify<T>(self, result: Result<T, impl Into<Failure>>) -> Result<T, Failure> {
        result.map_err(|error| {
            let mut failure = error.into();
            if matches!(failure.status, GOSSIP_ERR_AGAIN | GOSSIP_ERR_TIMEOUT) {
                failure.status = if self.0 == 0 { GOSSIP_ERR_AGAIN } else { GOSSIP_ERR_TIMEOUT };
            }
            failure
        })
    }
}

/// A duration in nanoseconds, or -1.
pub(crate) fn nanos(span: Option<Duration>) -> i64 {
    span.map_or(-1, |span| i64::try_from(span.as_nanos()).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_zero_timeout_returns_again_and_an_expired_one_timeout() {
        let full = || Err::<(), _>(Failure::new(GOSSIP_ERR_AGAIN, "full"));

        assert_eq!(Timeout(0).classify(full()).unwrap_err().status, GOSSIP_ERR_AGAIN);
        assert_eq!(Timeout(10).classify(full()).unwrap_err().status, GOSSIP_ERR_TIMEOUT);
        assert_eq!(Timeout(-1).duration(), FOREVER);
        assert_eq!(Timeout(-1).limit(), None);
    }
}
