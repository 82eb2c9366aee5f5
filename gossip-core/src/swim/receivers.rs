//! Keeps two clusters apart when an address passes from one to the other.
//!
//! Members keep sending to the address of a failed one for a while. The node that has the address now would admit the
//! members that it hears of, and the clusters would merge. So every update comes with the name of its receiver, and a
//! node ignores what is meant for another:
//!
//! | updates in | the receiver's name is in |
//! | --- | --- |
//! | a datagram with a ping | the ping |
//! | any other datagram | a message in front of them |
//! | a push/pull, except a join | the sender's member list |

use std::net::SocketAddr;

use crate::base::name::NodeName;
use crate::swim::alive::alive_from;
use crate::swim::effect::Body;
use crate::swim::swim::Swim;
use crate::wire::message::{Message, NodeRecord};
use crate::wire::push_pull::RemoteState;

impl Swim {
    /// The name to put in front of the updates that are sent to `to` with `body`. A live Go member has no use for it.
    pub(crate) fn receiver_to_name(&self, to: SocketAddr, body: &Body) -> Option<NodeName> {
        if self.queued() == 0 || matches!(body, Body::Ping { node, .. } if !node.is_empty()) {
            return None;
        }
        let record = self.roster.last_at(to)?;
        (record.runs_this_library() || !record.state.is_live()).then(|| record.node.name.clone())
    }

    /// If the message only names the receiver of its datagram, returns whether that is this node.
    pub(crate) fn check_receiver(&mut self, message: &Message<'_>) -> Option<bool> {
        let Message::Dead(dead) = message else { return None };
        if dead.incarnation != 0 || !dead.from.is_empty() {
            return None;
        }
        let is_own = *dead.node == *self.name.as_bytes();
        self.counters.pings_misdirected += u64::from(!is_own);
        Some(is_own)
    }

    /// Whether the message is a ping for another node.
    pub(crate) fn is_misdirected(&self, message: &Message<'_>) -> bool {
        matches!(message, Message::Ping(ping) if !ping.node.is_empty() && *ping.node != *self.name.as_bytes())
    }

    /// Whether the node that opened a push/pull took this one for another. The doctor's state is empty.
    pub(crate) fn is_state_misdirected(&self, state: &RemoteState) -> bool {
        if state.join || state.is_empty() || self.is_from_member(state) {
            return false;
        }
        let is_here =
            |record: &NodeRecord<'_>| self.addr_of(&alive_from(record)) == Some(self.addr.socket_addr());
        match state.nodes().find(|record| *record.name == *self.name.as_bytes()) {
            // Both clusters may have a member of this name.
            Some(own) => !is_here(&own) && state.nodes().any(|record| is_here(&record)),
            None => true,
        }
    }

    fn is_from_member(&self, state: &RemoteState) -> bool {
        state.sender().is_some_and(|sender| sender.start != 0 && sender.start == self.start_of(&sender.name))
    }
}
