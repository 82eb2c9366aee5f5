//! Schedules push/pulls.

mod push_pull;

use std::time::Duration;

use crate::base::time::Time;

#[derive(Debug, Default)]
pub(super) struct Syncs {
    is_running: bool,
    /// The periodic timer has fired before.
    has_phase: bool,
    catch_up: Option<CatchUp>,
    /// Nodes have joined lately: until then, a state with updates begins further push/pulls.
    joins_until: Time,
}

/// Further push/pulls after a join.
#[derive(Debug)]
struct CatchUp {
    /// Between the last exchange and the next.
    pause: Duration,
    /// Exchanges in a row without updates.
    idle: u32,
    /// The number of known nodes when the pause began.
    known: usize,
}
