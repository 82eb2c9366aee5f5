//! Keeps late announcements of a member's former process from undoing its restart.
//!
//! A new process begins with a low incarnation, so an announcement of its predecessor can outrank it. Such an
//! announcement may have waited in the socket of a suspended node. If that node accepted and gossiped it, all members
//! would report two more restarts, and would remove the entries that the running process owns.
//!
//! So the node holds the announcement back, and sends it to the member. A later process responds with a higher
//! incarnation. Boot ids have no order, so the announcement may also be that of the running process. The node therefore
//! accepts it as soon as the member confirms it, or after `probe_timeout` unless the member has outranked it by then.

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::boot_ids::Process;
use crate::swim::effect::{Body, OutgoingPacket};
use crate::swim::roster::Record;
use crate::swim::swim::{Swim, SwimTimer};
use crate::wire::message::Alive;

impl Record {
    /// Whether the announcement is of the process that this live member has replaced.
    pub(super) fn has_replaced(&self, alive: &Alive<'_>) -> bool {
        self.state.is_live() && self.boot_ids().compare(alive.boot_id) == Process::Former
    }

    /// Whether the announcement outranks or completes this record.
    pub(super) fn is_updated_by(&self, alive: &Alive<'_>) -> bool {
        alive.incarnation > self.incarnation
            || alive.incarnation == self.incarnation && self.is_completed_by(alive)
    }
}

impl Swim {
    /// The announcement of a member's former process that is being held back.
    pub(crate) fn held_announcement(&self, name: &NodeName) -> Option<&Alive<'static>> {
        self.predecessors.held.get(name).map(|(alive, _)| alive)
    }

    /// Holds back an announcement that would update the member's record, and lets the member refute it.
    pub(super) fn hold_announcement(&mut self, now: Time, alive: Alive<'_>) {
        let Some(record) = self.roster.get(&alive.node) else { return };
        let node = record.node.clone();
        let earlier = self.predecessors.held.get(&node.name);
        let timer = match earlier {
            Some((held, _)) if held.incarnation >= alive.incarnation => return,
            // The timer keeps running. Otherwise a process that announces changes all the time would never be accepted.
            Some((held, timer)) if record.is_updated_by(held) => *timer,
            _ => {
                if let Some((_, timer)) = earlier {
                    self.timers.cancel(*timer);
                }
                self.timers.set(now + self.tuning.probe_timeout, SwimTimer::HoldEnds(node.name.clone()))
            }
        };
        self.predecessors.held.insert(node.name.clone(), (alive.into_owned(), timer));
        let is_for_it =
            |packet: &OutgoingPacket| matches!(&packet.body, Body::Held(name) if *name == node.name);
        if !self.is_posted(is_for_it) {
            self.post_to(&node, Body::Held(node.name.clone()));
            self.request_announcement(&node);
        }
    }

    /// The member has sent this announcement itself. Unless the datagram may be old, that process is running.
    pub(crate) fn note_running_process(&mut self, now: Time, alive: &Alive<'_>) {
        if !self.may_read_old_datagrams(now)
            && let Some(record) = self.roster.get_mut(&alive.node)
            && record.has_replaced(alive)
        {
            record.forget_former_process();
        }
    }

    /// The member has had the time to refute the announcement.
    pub(in crate::swim) fn end_hold(&mut self, now: Time, name: &NodeName) {
        let Some((alive, _)) = self.predecessors.held.remove(name) else { return };
        if let Some(record) = self.roster.get_mut(name.as_bytes())
            && record.has_replaced(&alive)
            && record.is_updated_by(&alive)
        {
            record.forget_former_process();
            self.handle_alive(now, alive);
        }
    }
}
