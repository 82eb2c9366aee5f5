//! Decides what the stop of a node has lost, for all languages.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tracing::warn;

use crate::runtime::error::Error;
use crate::runtime::handles::gossip::Gossip;
use crate::runtime::handles::pool::Pool;
use crate::runtime::node::pool::PoolInner;

/// The limit on a leave that the program hasn't called. Python's `connect` has the same default.
const IMPLICIT_TIMEOUT: Duration = Duration::from_millis(3500);

/// After a leave, explains why the shared writes of this process may be lost. `None` if they are safe, or if there are none.
pub fn why_writes_may_be_lost(pool: &Pool) -> Option<String> {
    cause_of_loss(&pool.0.0, "map_file or GOSSIP_MAP_FILE")
}

/// After the leave of a node that the program has created, describes the lost writes that must fail its stop.
///
/// A pool with neither seeds nor a file only warns. A further pool without a file is a cache, which is meant to end.
pub fn lost_writes(node: &Gossip) -> Option<String> {
    describe_losses(&node.node().all_pools())
}

/// The same for the pools that the program has added to the node of a worker. `own` is the worker's pool.
pub fn lost_writes_beside(node: &Gossip, own: &Pool) -> Option<String> {
    let mut pools = node.node().all_pools();
    pools.retain(|pool| pool.id() != own.id());
    describe_losses(&pools)
}

fn describe_losses(pools: &[Arc<PoolInner>]) -> Option<String> {
    let expects_keeper = |pool: &&Arc<PoolInner>| {
        !pool.config.config().map_file.is_empty()
            || pool.has_seeds.load(Relaxed) && !pool.is_further_pool.load(Relaxed)
    };
    let describe = |pool: &Arc<PoolInner>| {
        let cause = cause_of_loss(pool, "map_file")?;
        Some(format!("writes to the map of pool {} may be lost: {cause}", pool.id()))
    };
    let losses: Vec<_> = pools.iter().filter(expects_keeper).filter_map(describe).collect();
    (!losses.is_empty()).then(|| losses.join("; "))
}

fn cause_of_loss(pool: &PoolInner, setting: &str) -> Option<String> {
    if !pool.has_written_map.load(Relaxed) || pool.leave_kept_map.load(Relaxed) {
        return None;
    }
    let remedy = match pool.config.config().map_file.as_str() {
        "" => format!("; set {setting} in all processes"),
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
    /// Call it after the leave, with the result of [`lost_writes_beside`].
    pub fn check(self, pool: &Pool, other_losses: Option<String>) -> Result<(), Error> {
        let loss = why_writes_may_be_lost(pool).filter(|_| self == Self::Fail).or(other_losses);
        loss.map_or(Ok(()), |cause| Err(Error::WritesLost(cause)))
    }

    /// Leaves for a program that drops its worker. No caller could get an error, so it is logged.
    pub fn leave_implicitly(self, node: &Gossip, pool: &Pool) {
        if !node.is_running() {
            return;
        }
        let left = node.leave(IMPLICIT_TIMEOUT);
        if let Err(error) = self.check(pool, lost_writes_beside(node, pool)).and(left) {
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
