//! Announces this node, and refutes wrong updates about it.

use std::net::SocketAddr;
use std::sync::Arc;

use tracing::debug;

use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::swim::boot_ids::BootIds;
use crate::swim::effect::{Body, OutgoingPacket};
use crate::swim::node::Node;
use crate::swim::own::stage::LeaveStage;
use crate::swim::pings::PingFor;
use crate::swim::swim::Swim;
use crate::swim::topics::TopicList;
use crate::swim::updates::alive::{alive_of, announcement};
use crate::wire::encode::encode_alive;
use crate::wire::message::{Alive, blob_bytes, feature};

impl Swim {
    pub(in crate::swim) fn incarnation(&self) -> u32 {
        self.own.incarnation
    }

    /// Announces this node with a new incarnation: at the start, with new metadata, or after a leave.
    /// `waiter` finishes when the announcement has been sent often enough.
    pub fn announce(&mut self, now: Time, meta: Option<&[u8]>, waiter: Option<TaskId>) {
        self.enter_stage(LeaveStage::Member);
        self.own.unaware.clear();
        self.own.is_leave_known = false;
        self.pings.remove_all(|ping| matches!(ping, PingFor::Leave(_) | PingFor::BeforeLeave(..)));
        self.announce_meta(now, meta, waiter);
    }

    /// Announces new metadata. A leave that hasn't been announced yet goes on.
    pub(crate) fn announce_meta(&mut self, now: Time, meta: Option<&[u8]>, waiter: Option<TaskId>) {
        let node = Node {
            name: self.name.clone(),
            addr: self.addr,
            meta: meta.into(),
            versions: self.tuning.versions,
        };
        self.announce_node(now, &node, waiter);
    }

    /// The topics that this node announces; `None` if its announcement has no such key.
    pub(crate) fn own_topics(&self) -> Option<&TopicList> {
        self.own.topics.as_deref()
    }

    /// Announces other topics. Unlike [`announce`](Self::announce), it doesn't undo a leave.
    pub(crate) fn announce_topics(&mut self, now: Time, topics: Option<TopicList>) {
        self.own.topics = topics.map(Arc::new);
        if let Some(record) = self.local().filter(|_| !self.has_announced_leave()) {
            self.announce_node(now, &Arc::clone(&record.node), None);
        }
    }

    /// Adds [`feature::COMMAND`] to this node's announcements.
    pub(crate) fn announce_as_command(&mut self, now: Time) {
        self.own.is_command = true;
        if let Some(record) = self.local() {
            self.announce_node(now, &Arc::clone(&record.node), None);
        }
    }

    fn announce_node(&mut self, now: Time, node: &Node, waiter: Option<TaskId>) {
        self.own.incarnation = self.own.incarnation.saturating_add(1);
        let topics = self.own.topics.clone();
        let mut features = self.tuning.features();
        // Members read any bit as `RELAY`, so a node that doesn't relay sets none.
        if features != 0 && topics.is_some() {
            features |= feature::TOPICS;
        }
        if features != 0 && self.own.is_command {
            features |= feature::COMMAND;
        }
        let topics = topics.as_ref().and_then(|topics| topics.as_blob());
        let alive = Alive { topics, ..alive_of(node, self.own.incarnation, features, self.boot_id) };
        self.accept(now, &alive, node.addr, waiter);
    }

    /// An unknown node that gossips its own announcement becomes a member without a ping. It may have meant the gossip for
    /// this node's predecessor, so it gets the same greeting as all other members.
    pub(crate) fn greet_if_unknown(&mut self, now: Time, from: SocketAddr, alive: &Alive<'_>) {
        let is_unknown =
            alive.boot_id != 0 && self.addr_of(alive) == Some(from) && self.roster.get(&alive.node).is_none();
        // A datagram with a forged source could otherwise cause hundreds of greetings.
        let is_greeting =
            |packet: &OutgoingPacket| packet.to == from && matches!(packet.body, Body::Greeting { .. });
        if is_unknown
            && alive.incarnation > 0
            && self.has_room()
            && !self.is_posted(is_greeting)
            && self.tuning.guards.verify_reports
            && !self.awaits_answer(from)
            && self.is_possible(alive)
        {
            let is_open = matches!(self.pings.get(self.own.greeting), Some(PingFor::Contact));
            if !is_open {
                self.own.greeting = self.expect_ack(PingFor::Contact, Some(now + self.tuning.probe_timeout));
            }
            let seq = self.own.greeting;
            self.post(from, false, Body::Greeting { seq, node: alive.node.as_ref().into() });
        }
    }

    /// Handles an alive message about this node, and refutes it if it is wrong.
    pub(in crate::swim) fn handle_own_alive(&mut self, now: Time, alive: &Alive<'_>) {
        if self.has_announced_leave() {
            return self.extend_leave(alive.incarnation);
        }
        let Some(record) = self.local() else { return };
        let is_true = alive.incarnation == record.incarnation
            && blob_bytes(&alive.meta) == record.node.meta.as_bytes()
            && *blob_bytes(&alive.versions) == record.node.versions.to_bytes();
        if alive.incarnation < record.incarnation {
            return;
        }
        if BootIds::of(self.boot_id).compare(alive.boot_id).differs() {
            // It describes an earlier process, which says nothing about the health of this one.
            self.note_earlier_process(alive.incarnation);
            self.raise_incarnation(alive.incarnation);
        } else if !is_true {
            self.refute(now, alive.incarnation);
        }
    }

    /// Refutes a message about this node by raising the incarnation above that of the message.
    pub(crate) fn refute(&mut self, now: Time, incarnation: u32) {
        if incarnation > self.own.incarnation {
            self.note_earlier_process(incarnation);
        }
        self.counters.refutations += 1;
        self.change_health(1);
        debug!(incarnation, "refuting an update about this node");
        self.alarms.on_refutation(now, &self.awareness);
        self.raise_incarnation(incarnation);
    }

    /// Announces this node again, under an incarnation above `seen`.
    pub(crate) fn raise_incarnation(&mut self, seen: u32) {
        self.own.incarnation = self.own.incarnation.saturating_add(1).max(seen.saturating_add(1));
        let incarnation = self.own.incarnation;
        let name = self.name.clone();
        let Some(record) = self.roster.get_mut(name.as_bytes()) else { return };
        record.incarnation = incarnation;
        let alive = announcement(record).into_owned();
        self.version += 1;
        // Queued under the name, it replaces the earlier announcement. Go queues it under the address.
        self.broadcast(&alive.node, None, |out| encode_alive(&alive, out));
    }
}
