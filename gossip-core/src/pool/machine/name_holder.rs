//! Another node that the members list under this node's name. Publications can't pass between the two.
//!
//! Each check of that node's address ends after a moment. Its result is kept here until the name is known to be free.

use std::net::SocketAddr;

use crate::base::time::Time;
use crate::pool::api::publication::SUBSCRIBERS;
use crate::pool::machine::Machine;
use crate::wire::message::NodeRecord;

#[derive(Debug, Clone, Copy)]
pub(super) struct NameHolder {
    pub(super) addr: SocketAddr,
    /// It has a subscription, according to its announcement with this incarnation.
    pub(super) subscribes: bool,
    incarnation: u32,
    has_ever_subscribed: bool,
    /// Otherwise it may be this node's crashed predecessor.
    pub(super) has_responded: bool,
    /// A healthy node responds to the first ping by this time.
    pub(super) response_due: Time,
}

impl Machine {
    /// A join has brought this `record` with the node's own name, and another address.
    pub(super) fn on_name_held(&mut self, addr: SocketAddr, record: &NodeRecord<'_>) {
        let response_due = self.context.now() + self.context.config.probe_timeout;
        self.name_holder.take_if(|holder| holder.addr != addr);
        let holder = self.name_holder.get_or_insert(NameHolder {
            addr,
            subscribes: false,
            incarnation: 0,
            has_ever_subscribed: false,
            has_responded: false,
            response_due,
        });
        let Some(topics) = record.topics.as_deref() else { return };
        if record.incarnation < holder.incarnation {
            return;
        }
        // A node whose subscriptions have all ended lists the topic twice.
        let count = topics.as_chunks().0.iter().filter(|hash| **hash == SUBSCRIBERS.to_be_bytes()).count();
        holder.subscribes = count == 1;
        holder.incarnation = record.incarnation;
        holder.has_ever_subscribed |= count > 0;
    }

    /// Whether the node must keep joining, because only a join shows that the name has become free.
    pub(super) fn awaits_free_name(&self) -> bool {
        self.name_holder.is_some_and(|holder| {
            holder.has_responded && (holder.has_ever_subscribed || self.publications.is_some())
        })
    }

    pub(super) fn follow_name_holder(&mut self) {
        let Some(holder) = &mut self.name_holder else { return };
        holder.has_responded |= self.context.swim.has_namesake_at(holder.addr) == Some(true);
        // A response makes the node join again, so a join that still counts has met no live holder. Without
        // members, nothing lists the holder any more.
        if self.startup.namesake.is_none()
            && (self.rejoin.joined().is_some() || !self.context.swim.has_peers())
        {
            self.name_holder = None;
        }
    }
}
