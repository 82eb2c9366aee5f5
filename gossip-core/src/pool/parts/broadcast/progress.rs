//! What a node remembers between the steps of its requests, its comparisons and its leave.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use crate::base::ids::ExchangeId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::node::Node;

/// The most messages in a request, and the most senders whose messages are requested at a time.
pub(crate) const MISSING_MAX: usize = 4096;

/// Listed numbers of one sender. The table says which of them are still missing.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) from: SocketAddr,
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) due: Time,
    pub(super) was_requested: bool,
    /// Requests since a message of this sender last arrived.
    pub(super) tries: u32,
}

#[derive(Debug, Default)]
pub(super) struct Repair {
    /// When to compare the rows that have gaps or stored messages, and the member to prefer.
    pub(super) due: Option<Time>,
    pub(super) source: Option<SocketAddr>,
    /// The earliest time for a comparison of all rows: with a settled table, and with a changing one.
    pub(super) next_settled: Time,
    pub(super) next_changing: Time,
    /// Probes in a row that only TCP has answered.
    pub(super) tcp_acks: u32,
    /// Comparisons that are left for the latest message, in case that they have to replace gossip.
    pub(super) listings: u32,
    pub(super) has_warned: bool,
}

impl Repair {
    pub(super) fn set_due(&mut self, due: Time) {
        self.due = Some(self.due.map_or(due, |set| set.min(due)));
    }

    /// One probe that needs TCP is ordinary packet loss.
    pub(super) fn lacks_udp(&self) -> bool {
        self.tcp_acks > 1
    }
}

/// The attempts of a leaving node to pass its table on.
#[derive(Debug)]
pub(super) struct TableHandOver {
    /// When to try the next member.
    pub(super) due: Time,
    /// The end of the attempts, unless broadcasts are at risk. `None` once a member that stays has the table.
    pub(super) offer_end: Option<Time>,
    /// Comparisons with a higher id have the last number.
    pub(super) begun: ExchangeId,
}

#[derive(Debug, Default)]
pub(super) struct Absences {
    /// The members that are suspected or dead.
    pub(super) members: BTreeMap<NodeName, Absence>,
    /// When a member last responded or appeared; `None` while this node expects none.
    pub(super) contact: Option<Time>,
    /// After a long isolation, members may have been replaced unnoticed until this time.
    pub(super) unsure_until: Option<Time>,
    /// The members that were listed throughout that isolation. They can say what was broadcast meanwhile.
    pub(super) stayed: BTreeSet<NodeName>,
    /// Another process has replaced a member during that isolation, and no event has reported it.
    pub(super) has_replaced: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Absence {
    pub(super) since: Time,
    pub(super) boot_id: u64,
    /// Set if this node gave up a broadcast while that process was declared dead: when it had found the gap.
    pub(super) lost: Option<Time>,
}

/// The members whose confirmation a leaving node waits for.
#[derive(Debug, Default)]
pub(super) struct FinalDelivery {
    /// The next round. The first one begins when no message is pending any more.
    pub(super) due: Time,
    pub(super) has_begun: bool,
    /// Rounds without a response after which a member is left to the others.
    pub(super) silent_max: u32,
    pub(super) unasked: Vec<Arc<Node>>,
    pub(super) asked: BTreeMap<SocketAddr, Addressed>,
    /// Members that are to be tried by a push/pull.
    pub(super) unreached: Vec<Arc<Node>>,
    /// Responses to such push/pulls since the last round.
    pub(super) stream_responses: usize,
}

/// A member that has not confirmed all messages yet.
#[derive(Debug)]
pub(super) struct Addressed {
    pub(super) node: Arc<Node>,
    /// It has confirmed the messages up to this sequence number.
    pub(super) confirmed: u64,
    pub(super) silent_rounds: u32,
    /// A push/pull with it is due, but other members have had their turn first.
    pub(super) awaits_stream: bool,
    pub(super) responds_on_streams: bool,
}

impl FinalDelivery {
    pub(super) fn is_over(&self) -> bool {
        self.has_begun && self.asked.is_empty() && self.unasked.is_empty()
    }

    pub(super) fn next_round(&self) -> Option<Time> {
        (!self.is_over()).then_some(self.due)
    }
}
