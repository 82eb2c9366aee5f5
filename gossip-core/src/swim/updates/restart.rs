//! Detects that a new process has replaced a member, under the same name and address.
//!
//! Each start of a node has a random number, which is part of its announcements. Random numbers have no order, so
//! incarnations decide which is the latest: a node that is listed with another number raises its incarnation.
//! Nodes without boot ids, such as memberlist, drop the number when they pass an announcement on. A copy that
//! still has it completes the record later.
//!
//! Gossip can miss a member, so a new process announces itself to each. If the member's record of the former process
//! outranks that announcement, the member sends the record back, and the process responds with a higher incarnation.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::swim::boot_ids::BootIds;
use crate::swim::effect::{Body, Effect, OutgoingPacket};
use crate::swim::node::{Node, State};
use crate::swim::roster::Record;
use crate::swim::swim::Swim;
use crate::swim::updates::alive::announcement;
use crate::wire::encode::encode_alive;
use crate::wire::message::{Alive, feature};

/// Requests that a responsive member may ignore before it is assumed to run memberlist.
const REQUESTS_MAX: u8 = 4;

impl Record {
    /// Whether the announcement is of another process than this record.
    pub(in crate::swim) fn is_replaced_by(&self, alive: &Alive<'_>) -> bool {
        // A live member without a boot id may just have been announced through a Go node.
        let is_comparable = self.last_boot_id() != 0 || !self.state.is_live();
        is_comparable && alive.boot_id != 0 && alive.boot_id != self.last_boot_id()
    }

    /// Whether `alive`, a copy of the same announcement, has a part that other nodes have dropped from this record.
    pub(in crate::swim) fn is_completed_by(&self, alive: &Alive<'_>) -> bool {
        if self.boot_id == 0 {
            alive.boot_id != 0 && self.state != State::Dead || alive.features > self.features
        } else {
            alive.boot_id == self.boot_id && alive.topics.is_some() && self.current_topics().is_none()
        }
    }

    /// Stores an announced boot id, and returns whether a live member has restarted.
    pub(super) fn set_boot_id(&mut self, boot_id: u64) -> bool {
        let known = self.boot_ids();
        self.boot_id = boot_id;
        if known.last() != 0 && known.last() != boot_id {
            // A member that returns without an id may be any process, so its ids aren't kept.
            let is_kept = boot_id != 0 || self.state.is_live();
            let history = self.history_mut();
            history.boot_ids = if is_kept { known.followed_by(boot_id) } else { BootIds::default() };
            history.acks_without_boot_id = 0;
        }
        self.state.is_live() && known.compare(boot_id).differs()
    }

    /// The process that was taken for the former one is running.
    pub(super) fn forget_former_process(&mut self) {
        self.history_mut().boot_ids = BootIds::of(self.last_boot_id());
    }
}

impl Swim {
    /// This node's boot id.
    pub fn start(&self) -> u64 {
        self.boot_id
    }

    /// The boot id of a node; 0 if unknown.
    pub fn boot_id_of(&self, name: &[u8]) -> u64 {
        self.roster.get(name).map_or(0, |record| record.boot_id)
    }

    /// Adds the parts that an earlier copy of this announcement lacked, and passes them on.
    pub(in crate::swim) fn complete_record(&mut self, alive: &Alive<'_>) {
        let Some(record) = self.roster.get_mut(&alive.node) else { return };
        record.features = alive.features;
        // The announcement may be that of a successor, which hasn't died.
        let has_restarted = record.state != State::Dead && record.set_boot_id(alive.boot_id);
        let has_new_topics = record.set_topics(alive, !has_restarted);
        let incomplete = (record.lacks_topics() && record.state.is_live()).then(|| Arc::clone(&record.node));
        self.version += 1;
        // The announcement must not replace a queued suspicion or death.
        if record.state == State::Alive {
            let complete = announcement(record).into_owned();
            self.broadcast(&alive.node, None, |out| encode_alive(&complete, out));
        }
        if has_restarted {
            self.emit(Effect::Restarted, &alive.node);
        }
        if has_new_topics {
            self.emit(Effect::TopicsChanged, &alive.node);
        }
        if let Some(node) = incomplete {
            self.request_announcement(&node);
        }
    }

    /// Asks a node for its complete announcement. It sends that in response to an outdated suspicion, which
    /// memberlist ignores.
    pub(in crate::swim) fn request_announcement(&mut self, node: &Node) {
        self.post_to(node, Body::Suspect { node: node.name.clone(), incarnation: 0 });
    }

    /// If a new process has announced itself from `from`, and the record of its predecessor outranks that, sends it the
    /// record and returns true.
    pub(crate) fn show_former_record(&mut self, from: SocketAddr, alive: &Alive<'_>) -> bool {
        let Some(record) = self.roster.get(&alive.node) else { return false };
        let is_outranked = record.node.addr.socket_addr() == from
            && record.is_replaced_by(alive)
            && record.incarnation >= alive.incarnation
            // The announcement completes a record that a Go node has stripped.
            && !(record.is_stripped() && record.state.is_live() && record.incarnation == alive.incarnation)
            && record.node.name != self.name
            && self.addr_of(alive) == Some(from);
        if !is_outranked {
            return false;
        }
        let node = Arc::clone(&record.node);
        // Only a suspicion makes it raise its incarnation above that of a record without a boot id.
        let incarnation = if record.boot_id == 0 { record.incarnation } else { 0 };
        if !self.is_posted(|packet| matches!(&packet.body, Body::Listed(name) if *name == node.name)) {
            self.post_to(&node, Body::Listed(node.name.clone()));
            self.post_to(&node, Body::Suspect { node: node.name.clone(), incarnation });
        }
        true
    }

    /// This node has merged the state of a seed. If that has raised its incarnation, the seed has yet to learn of it.
    /// If this node has other members, the seed couldn't tell which of them has joined.
    pub(crate) fn announce_to_seed(&mut self, seed: SocketAddr) {
        if (self.incarnation() > 1 || self.roster.len() > 2) && !self.has_left() {
            self.post(seed, false, Body::Alive);
        }
    }

    /// A member has announced itself. If it is a new process with the incarnation of the old one, it has joined
    /// through memberlist, or has no boot id. A suspicion makes any implementation raise its incarnation.
    pub(crate) fn check_announced_boot_id(&mut self, alive: &Alive<'_>) {
        let Some(record) = self.roster.get(&alive.node) else { return };
        if record.last_boot_id() == 0
            || record.last_boot_id() == alive.boot_id
            || record.incarnation != alive.incarnation
            || self.addr_of(alive) != Some(record.node.addr.socket_addr())
        {
            return;
        }
        if record.boot_id == 0 && alive.boot_id == 0 {
            self.forget_start(&alive.node);
        } else if record.boot_id != 0 && !self.is_posted(|packet| matches!(packet.body, Body::Suspect { .. }))
        {
            let node = Arc::clone(&record.node);
            self.post_to(&node, Body::Suspect { node: node.name.clone(), incarnation: alive.incarnation });
        }
    }

    /// Another node knows the member `name` by this boot id. This node may lack the number, or two processes may
    /// have reached the same incarnation. Only the member can say which number is current.
    pub(crate) fn check_reported_boot_id(&mut self, name: &[u8], boot_id: u64) {
        let differs = |record: &&Record| {
            record.state.is_live() && record.node.name != self.name && ![0, record.boot_id].contains(&boot_id)
        };
        let Some(record) = self.roster.get(name).filter(differs) else { return };
        let node = Arc::clone(&record.node);
        let is_missing = record.boot_id == 0;
        let asks_it = |packet: &OutgoingPacket| match &packet.body {
            Body::Listed(asked) | Body::Suspect { node: asked, .. } => *asked == node.name,
            _ => false,
        };
        if self.is_posted(asks_it) {
            return;
        }
        if is_missing {
            self.request_announcement(&node);
        } else {
            self.post_to(&node, Body::Listed(node.name.clone()));
        }
    }

    /// A program without boot ids has replaced the member.
    fn forget_start(&mut self, name: &[u8]) {
        if let Some(record) = self.roster.get_mut(name).filter(|record| record.state.is_live()) {
            record.history_mut().boot_ids = BootIds::default();
            record.topics = None;
            self.version += 1;
            self.emit(Effect::Restarted, name);
        }
    }

    /// The ack of the running probe has this boot id. A process that restarted without seeds knows no member
    /// that it could notify, so it gets the member list.
    pub(in crate::swim) fn check_probed_boot_id(&mut self, node: &Arc<Node>, boot_id: u64) {
        let Some(record) = self.roster.get_mut(node.name.as_bytes()) else { return };
        let lacks_topics = record.lacks_topics();
        if record.boot_id != 0 {
            if boot_id != 0 && boot_id != record.boot_id && self.begin_push_pull() {
                self.effects.push_back(Effect::PushPull(Arc::clone(node)));
            } else if lacks_topics {
                self.request_announcement(node);
            }
        } else if let Some(history) = record.history.as_mut().filter(|history| history.boot_ids.last() != 0) {
            history.acks_without_boot_id = history.acks_without_boot_id.saturating_add(1);
            if history.acks_without_boot_id > REQUESTS_MAX {
                self.forget_start(node.name.as_bytes());
            } else {
                self.request_announcement(node);
            }
        } else if record.features & feature::MAP != 0 {
            self.request_announcement(node);
        }
    }
}
