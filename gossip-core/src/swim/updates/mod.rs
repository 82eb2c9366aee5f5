//! How updates to the member list arrive: alive messages, restarts and push/pulls.

pub mod alive;
mod push_pull;
pub(super) mod receivers;
pub(super) mod restart;

use std::time::Duration;

use crate::base::time::Time;

#[derive(Debug, Default)]
pub(super) struct PushPullSchedule {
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
