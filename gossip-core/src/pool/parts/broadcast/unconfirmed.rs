//! The members whose confirmation a leaving node waits for. [`delivery`](super::delivery) asks them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::swim::node::Node;

#[derive(Debug, Default)]
pub(super) struct FinalDelivery {
    /// The next round. The first one begins when no message is pending any more.
    pub(super) due: Time,
    pub(super) has_begun: bool,
    /// Rounds without a response after which a member is left to the others.
    pub(super) silent_max: u32,
    pub(super) unasked: Vec<Arc<Node>>,
    pub(super) asked: BTreeMap<SocketAddr, Addressed>,
    pub(super) pings: BTreeMap<TaskId, SocketAddr>,
    /// Members that are to be tried by a push/pull.
    pub(super) unreached: Vec<Arc<Node>>,
}

/// A member that has not confirmed all messages yet.
#[derive(Debug)]
pub(super) struct Addressed {
    pub(super) node: Arc<Node>,
    /// It has confirmed the messages up to this sequence number.
    pub(super) confirmed: u64,
    /// The last sequence number in the latest digest.
    pub(super) listed: u64,
    pub(super) silent_rounds: u32,
    pub(super) quiet_acks: u32,
    pub(super) sends_receipts: bool,
    pub(super) responds_on_streams: bool,
}

impl FinalDelivery {
    pub(super) fn is_over(&self) -> bool {
        self.has_begun && self.asked.is_empty() && self.unasked.is_empty()
    }

    pub(super) fn next_round(&self) -> Option<Time> {
        (!self.is_over()).then_some(self.due)
    }

    /// The member at `from` has requested messages.
    pub(super) fn on_request(&mut self, from: SocketAddr) {
        if let Some(member) = self.asked.get_mut(&from) {
            member.silent_rounds = 0;
            member.quiet_acks = 0;
        }
    }
}
