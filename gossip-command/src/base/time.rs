//! Times as JSON and people see them.

use std::time::{Duration, SystemTime};

use jiff::Timestamp;
use jiff::tz::TimeZone;
pub(crate) use tokio::time::Instant;

/// The current time in UTC, with milliseconds.
pub(crate) fn now() -> String {
    format!("{:.3}", Timestamp::now())
}

/// A writer's clock can say anything, so a time beyond the year 9999 is shown as the end of that year.
pub(crate) fn in_utc(time: SystemTime) -> String {
    format!("{:.3}", Timestamp::try_from(time).unwrap_or(Timestamp::MAX))
}

/// The seconds since 1970.
pub(crate) fn unix_time() -> f64 {
    Timestamp::now().as_duration().as_secs_f64()
}

/// The time of an event in the local time zone. Logs are dated, and terminals aren't.
pub(crate) fn local_clock(time: &str, is_dated: bool) -> String {
    let time = time.parse::<Timestamp>().unwrap_or_default();
    time.to_zoned_datetime(TimeZone::system()).strftime(if is_dated { "%F %T" } else { "%T" }).to_string()
}

/// Milliseconds with three decimals.
pub(crate) fn millis(duration: Duration) -> f64 {
    rounded(duration.as_secs_f64() * 1000.0)
}

/// The number with three decimals.
pub(crate) fn rounded(number: f64) -> f64 {
    (number * 1000.0).round() / 1000.0
}
