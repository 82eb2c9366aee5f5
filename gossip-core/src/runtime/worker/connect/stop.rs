//! Decides what the stop of a worker has lost, for all languages.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tracing::warn;

use crate::runtime::error::Error;
use crate::runtime::handles::gossip::Gossip;
use crate::runtime::handles::pool::Pool;

/// The limit on a leave that the program hasn't called. Python's `connect` has the same default.
const IMPLICIT_TIMEOUT: Duration = Duration::from_millis(3500);

/// After a leave, explains why the shared writes of this process may be lost. `None` if they are safe, or if there are none.
pub fn why_writes_may_be_lost(pool: &Pool) -> Option<String> {
    if !pool.0.0.has_written_map.load(Relaxed) || pool.leave_kept_map() {
        return None;
    }
    let remedy = match pool.config().map_file.as_str() {
        "" => "; set map_file or GOSSIP_MAP_FILE in all processes".to_owned(),
        path => format!(", and they were not saved; check {path}"),
    };
    Some(format!("no process that keeps running has confirmed them{remedy}"))
}

/// Whether a worker's stop fails if it loses the worker's own writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopRule {
    /// The worker has seeds or a map file, so its program expects the writes to outlive it.
    Fail,
    /// It has neither, as in a first experiment. The warning of its leave is enough.
    Warn,
}

impl StopRule {
    /// Call it after the leave.
    pub fn check(self, pool: &Pool) -> Result<(), Error> {
        match why_writes_may_be_lost(pool) {
            Some(cause) if self == Self::Fail => Err(Error::WritesLost(cause)),
            _ => Ok(()),
        }
    }

    /// Leaves for a program that drops its worker. No caller could get an error, so it is logged.
    pub fn leave_implicitly(self, node: &Gossip, pool: &Pool) {
        if !node.is_running() {
            return;
        }
        let left = node.leave(IMPLICIT_TIMEOUT);
        if let Err(error) = self.check(pool).and(left) {
            node.log_scope().enter(|| {
                warn!(
                    %error,
                    hint = "call disconnect before the pool is destroyed, so that the program gets this error",
                    "a worker was destroyed without a disconnect, and its leave has failed"
                );
            });
        }
    }
}
