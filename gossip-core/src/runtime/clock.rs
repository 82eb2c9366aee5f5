//! The only place that reads the clock.
//!
//! Everything else gets the time as an argument. A node counts it from its own creation.

use std::time::{Duration, Instant, SystemTime};

use gossip_os::uptime_nanos;

use crate::base::time::Time;

/// A node's clock: monotonic, counted from its creation. It includes a suspension of the host, so that entries expire
/// meanwhile. To the node, a suspension looks like a pause of its process.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock {
    /// The host's uptime at the start, in nanoseconds.
    epoch: u64,
    /// The system time at `epoch`.
    wall: SystemTime,
}

impl Clock {
    /// A clock that starts at zero now.
    #[allow(clippy::disallowed_methods)]
    pub(crate) fn start() -> Self {
        Self { epoch: uptime_nanos(), wall: SystemTime::now() }
    }

    /// A clock that is ahead of a new one, as if the host had been suspended for as long as it has been running.
    #[cfg(test)]
    pub(crate) fn started_at_boot() -> Self {
        Self { epoch: 0, ..Self::start() }
    }

    /// The system time.
    #[allow(clippy::disallowed_methods)]
    pub(crate) fn wall() -> SystemTime {
        SystemTime::now()
    }

    pub(crate) fn now(self) -> Time {
        Time::from_nanos(uptime_nanos().saturating_sub(self.epoch))
    }

    fn elapsed(self) -> Duration {
        self.now().since(Time::ZERO)
    }

    /// When this clock started, in nanoseconds on a scale that all clocks of the process share.
    pub(crate) fn origin(self) -> u64 {
        self.epoch
    }

    /// Converts `time` to system time, by the current setting of the system clock.
    #[allow(clippy::disallowed_methods)]
    pub(crate) fn wall_at(self, time: Time) -> SystemTime {
        let start = self.started_at(SystemTime::now(), self.elapsed());
        start.checked_add(time.since(Time::ZERO)).unwrap_or(start)
    }

    /// The system time at which this clock started, given that it is `wall` after `elapsed`. The result stays the same
    /// unless the system clock has been set.
    fn started_at(self, wall: SystemTime, elapsed: Duration) -> SystemTime {
        let start = wall.checked_sub(elapsed).unwrap_or(self.wall);
        let apart = start.duration_since(self.wall).unwrap_or_else(|earlier| earlier.duration());
        if apart < DRIFT_MAX { self.wall } else { start }
    }

    /// How long it is until `time`; zero if it has passed.
    pub(crate) fn until(self, time: Time) -> Duration {
        time.since(self.now())
    }

    /// The instant at which a timer for `time` fires. A suspension delays that timer by at most the time that it had left.
    #[allow(clippy::disallowed_methods)]
    pub(crate) fn moment(self, time: Time) -> tokio::time::Instant {
        let ahead = self.until(time).min(FAR_AHEAD);
        (Instant::now() + ahead).into()
    }
}

/// Later timers are capped at this, so that `Instant` doesn't overflow.
const FAR_AHEAD: Duration = Duration::from_secs(30 * 365 * 24 * 3600);

/// A larger difference means that the system clock was set. A smaller one is drift.
const DRIFT_MAX: Duration = Duration::from_millis(50);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_farthest_time_does_not_overflow() {
        let clock = Clock::start();

        assert!(clock.moment(Time::FAR) > clock.moment(clock.now() + Duration::from_secs(3600)));
    }

    #[test]
    fn the_time_of_day_is_right_after_the_clock_was_set() {
        let clock = Clock::start();
        let minute = Duration::from_secs(60);
        let hour = 60 * minute;

        assert_eq!(clock.started_at(clock.wall + minute, minute), clock.wall);
        assert_eq!(clock.started_at(clock.wall + minute + hour, minute), clock.wall + hour);
        assert_eq!(clock.started_at(clock.wall + minute - hour, minute), clock.wall - hour);
    }
}
