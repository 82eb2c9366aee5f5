//! The time limits of commands.

use std::time::Duration;

/// In seconds.
#[derive(Clone, Copy)]
pub(crate) struct TimeLimit {
    pub(crate) default: f64,
    pub(crate) longest: f64,
}

pub(crate) const REQUEST: TimeLimit = TimeLimit { default: 10.0, longest: 300.0 };
pub(crate) const PUBLISH: TimeLimit = TimeLimit { default: 10.0, longest: 300.0 };
pub(crate) const ROTATION: TimeLimit = TimeLimit { default: 60.0, longest: 3600.0 };
/// The longest is shorter than the client's timeout.
pub(crate) const DOCTOR: TimeLimit = TimeLimit { default: 5.0, longest: 15.0 };

/// A shorter time would be rounded to zero.
const SHORTEST: f64 = 1e-9;

impl TimeLimit {
    /// The error is the rule that the seconds break.
    pub(crate) fn check(self, seconds: f64) -> Result<Duration, String> {
        if (SHORTEST..=self.longest).contains(&seconds) {
            return Ok(Duration::from_secs_f64(seconds));
        }
        Err(format!("must be more than 0 and at most {} seconds", self.longest))
    }
}
