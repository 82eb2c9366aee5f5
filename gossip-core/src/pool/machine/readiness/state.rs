//! What a machine remembers for its readiness.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::base::time::Time;
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::readiness::counted_hosts::CountedHosts;
use crate::swim::node::Node;

#[derive(Debug, Default)]
pub(in crate::pool::machine) struct Startup {
    /// How many more members the node must list for `min_members`. It is zero while the node is ready.
    pub(in crate::pool::machine) members_missing: usize,
    /// The version of the member list at the last count. `None` if the seeds may have changed since.
    pub(in crate::pool::machine) counted_version: Option<u64>,
    /// Another address at which a member lists this node's name, until a check has found it silent.
    pub(in crate::pool::machine) namesake: Option<SocketAddr>,
    pub(in crate::pool::machine) last_host: LastHost,
    /// The minimums aren't counted again before this time.
    pub(super) next_count: Time,
    /// The worker whose refusals have ended the latest wait for readiness.
    pub(super) refusing_application: Option<RefusingWorker>,
    pub(super) counted_hosts: CountedHosts,
    pub(super) behind: Behind,
    /// The node has been ready, or has had a complete map. From then on, the roll doesn't hold it.
    pub(super) has_served: bool,
    /// The roll could have held it until then.
    pub(super) has_passed_roll: bool,
    /// What the pool that this one follows has said.
    pub(super) release: Option<Release>,
    /// That pool isn't ready now, whatever it has said before.
    pub(super) is_first_pool_waiting: bool,
    pub(in crate::pool::machine) has_follower_with_map: bool,
}

impl Startup {
    pub(in crate::pool::machine) fn new(config: &PoolConfig) -> Self {
        Self { members_missing: missing_at_start(config), ..Self::default() }
    }
}

/// The node itself isn't counted yet, so the first count is a change, which is logged.
pub(super) fn missing_at_start(config: &PoolConfig) -> usize {
    if config.min_members > 1 { config.min_members } else { 0 }
}

/// What a pool that is ready tells those that follow it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Release {
    Ready,
    /// It has done without absent hosts, so the others do that too.
    WithoutAbsentHosts,
}

/// The state of `map_access.rs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MapAccess {
    Withheld,
    /// The node has no pool to join. That ends with its first join, or its first seeds.
    Provisional,
    Open,
}

/// The state of `last_host.rs`.
#[derive(Debug, Default)]
pub(in crate::pool::machine) struct LastHost {
    /// The version of the member list from which `lists_other_host` was read.
    pub(super) version: Option<u64>,
    pub(super) lists_other_host: bool,
    pub(super) alone_since: Option<Time>,
    pub(super) renew_at: Time,
    pub(super) has_ended_mark: bool,
    pub(super) leave: Option<WatchedLeave>,
}

/// The leave of a worker that was ready, and listed another host.
#[derive(Debug)]
pub(super) struct WatchedLeave {
    pub(super) begun: Time,
    /// The members on the other hosts then.
    pub(super) members: Vec<Arc<Node>>,
    pub(super) is_answered: bool,
}

/// The state of `behind.rs`.
#[derive(Debug, Default)]
pub(super) struct Behind {
    pub(super) ready_since: Option<Time>,
    pub(super) has_removed_note: bool,
    /// Because a save has failed.
    pub(super) has_written_note: bool,
}

/// A worker of this host that keeps refusing this one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RefusingWorker {
    pub(crate) addr: SocketAddr,
    /// Otherwise it has another label, or no file descriptors left.
    pub(crate) has_other_keys: bool,
}
