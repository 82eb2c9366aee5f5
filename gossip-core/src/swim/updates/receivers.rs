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
//!
//! Go nodes don't check the name of an update, so this doesn't protect a cluster from them.

use std::net::SocketAddr;

use crate::base::name::NodeName;
use crate::swim::effect::Body;
use crate::swim::swim::Swim;
use crate::swim::updates::alive::alive_from;
use crate::wire::message::{Message, NodeRecord};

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

    /// Whether the node that opened a push/pull with these records took this one for another.
    pub(crate) fn is_list_misdirected<'a>(
        &self,
        sender: Option<NodeRecord<'_>>,
        records: impl Iterator<Item = NodeRecord<'a>>,
    ) -> bool {
        if sender.is_some_and(|sender| sender.boot_id != 0 && sender.boot_id == self.boot_id_of(&sender.name))
        {
            return false;
        }
        // Both clusters may have a member of this node's name.
        let mut has_name = false;
        let mut has_other_here = false;
        for record in records {
            let is_own = *record.name == *self.name.as_bytes();
            let is_here = self.addr_of(&alive_from(&record)) == Some(self.addr.socket_addr());
            if is_own && is_here {
                return false;
            }
            has_name |= is_own;
            has_other_here |= is_here;
        }
        !has_name || has_other_here
    }
}
