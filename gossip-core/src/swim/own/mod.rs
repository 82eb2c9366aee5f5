//! This node's own announcements, refutations and leave.

mod announce;
mod deaths;
mod goodbye;
mod stage;

use std::sync::Arc;

use crate::base::time::Time;
use crate::swim::node::Node;
use crate::swim::topics::TopicList;
pub(crate) use stage::LeaveStage;

#[derive(Debug, Default)]
pub(super) struct Presence {
    /// The highest incarnation this node has given itself.
    incarnation: u32,
    topics: Option<Arc<TopicList>>,
    is_command: bool,
    stage: LeaveStage,
    /// The number of the latest pings to unknown nodes. They share it, so that a flood can't fill the table of pings.
    greeting: u32,
    /// Nodes that have not been notified of the leave. The live members are at the end, and are notified first.
    /// One that is already silent has the time when that began.
    unaware: Vec<(Option<Time>, Arc<Node>)>,
    /// Every member has acknowledged the leave, or doesn't respond.
    is_leave_known: bool,
    deaths: OwnDeaths,
}

#[derive(Debug, Default)]
struct OwnDeaths {
    /// When this node first listed another member.
    member_since: Option<Time>,
    /// Deaths up to this incarnation have been reported, or may be those of an earlier process.
    settled: u32,
    /// The incarnation of the last death that was reported.
    reported: u32,
}
