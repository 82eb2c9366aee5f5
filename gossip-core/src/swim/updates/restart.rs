//! Finds out which process of a member is running: rules 3 and 4 of `MEMBERSHIP.md`.
//!
//! Boot ids have no order, so incarnations decide. But a new process begins with a low incarnation, which the record or
//! a late announcement of its predecessor can outrank. The member settles that: if it is shown an announcement with another
//! boot id, it responds with a higher incarnation.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::boot_ids::{BootIds, Process};
use crate::swim::effect::{Body, Effect};
use crate::swim::node::{Node, State};
use crate::swim::roster::Record;
use crate::swim::swim::{Swim, SwimTimer};
use crate::swim::updates::alive::announcement;
use crate::swim::updates::classify::Meaning;
use crate::wire::encode::encode_alive;
use crate::wire::message::Alive;

/// The limit on open questions about reported successors. Each takes two datagrams, which must fit in the outbox beside
/// the pings of pending members. The other successors learn of their records from gossip.
const ASKED_MAX: usize = 24;

/// Requests that a responsive member may ignore before it is assumed to run memberlist.
const REQUESTS_MAX: u8 = 4;

impl Record {
    /// Stores an announced boot id, and returns whether a live member has restarted.
    pub(super) fn set_boot_id(&mut self, boot_id: u64) -> bool {
        let known = self.boot_ids();
        self.boot_id = boot_id;
        if known.last() != 0 && known.last() != boot_id {
            // A member that returns without an id may be any process, so its last id isn't kept.
            let is_kept = boot_id != 0 || self.state.is_live();
            let history = self.history_mut();
            history.boot_ids = if is_kept { known.followed_by(boot_id) } else { known.without_last() };
            history.acks_without_boot_id = 0;
        }
        self.state.is_live() && known.compare(boot_id).differs()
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
        let brings_boot_id = alive.boot_id != record.boot_id;
        let has_restarted = brings_boot_id && record.set_boot_id(alive.boot_id);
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
        if brings_boot_id {
            self.close_question(&alive.node);
        }
        if let Some(node) = incomplete {
            self.ask(&node, None);
        }
    }

    /// Asks a node for its complete announcement. If `rival` is a boot id that contradicts the node's record, the node is
    /// first shown what it may have to refute.
    pub(in crate::swim) fn ask(&mut self, node: &Node, rival: Option<u64>) {
        // This library responds to an outdated suspicion with its announcement, and memberlist ignores it.
        let mut incarnation = 0;
        if let Some((rival, record)) = rival.zip(self.roster.get(node.name.as_bytes())) {
            // Without two ids, the record may look right to a new process. But every node refutes a current suspicion.
            if BootIds::of(record.boot_id).compare(rival) == Process::Unknown
                && self.held(&node.name).is_none()
            {
                incarnation = record.incarnation;
            }
            self.post_once(node, Body::Listed(node.name.clone()));
        }
        self.post_once(node, Body::Suspect { node: node.name.clone(), incarnation });
    }

    /// Asks about an announcement that may be of a new process. A join waits for a successor that others have reported.
    pub(super) fn dispute(&mut self, now: Time, alive: &Alive<'_>, is_direct: bool) {
        let Some(record) = self.roster.get(&alive.node) else { return };
        let node = Arc::clone(&record.node);
        if !is_direct && !record.state.is_live() {
            // It is asked again, because it may have started since the last question.
            self.close_question(&alive.node);
            if self.questions.open.len() >= ASKED_MAX {
                return;
            }
            self.open_question(now, &node.name);
        }
        self.ask(&node, Some(alive.boot_id));
    }

    /// Others report another process in place of a live member. It may be a predecessor that this node has never known,
    /// so it counts as the former process until the member has been asked.
    pub(super) fn doubt_reported_process(&mut self, alive: &Alive<'_>) {
        if let Some(record) = self.roster.get_mut(&alive.node).filter(|record| record.state.is_live())
            && record.boot_ids().compare(alive.boot_id) == Process::Other
        {
            record.history_mut().boot_ids = record.boot_ids().with_former(alive.boot_id);
        }
    }

    /// Holds back an announcement of the member's former process. If it were gossiped, all members would report two more
    /// restarts, and would remove the entries that the running process owns.
    pub(super) fn hold(&mut self, now: Time, alive: Alive<'_>) {
        let Some(node) = self.roster.get(&alive.node).map(|record| Arc::clone(&record.node)) else { return };
        let rival = alive.boot_id;
        let held = self.open_question(now, &node.name);
        if held.as_ref().is_none_or(|held| held.incarnation < alive.incarnation) {
            *held = Some(alive.into_owned());
            self.ask(&node, Some(rival));
        }
    }

    /// Returns the place for a held announcement. The timer of an open question keeps running, or a process that
    /// announces changes all the time would never be accepted.
    fn open_question(&mut self, now: Time, name: &NodeName) -> &mut Option<Alive<'static>> {
        let ends = now + self.tuning.probe_timeout;
        let begin = || (self.timers.set(ends, SwimTimer::QuestionEnds(name.clone())), None);
        &mut self.questions.open.entry(name.clone()).or_insert_with(begin).1
    }

    /// Returns the announcement that was held.
    pub(super) fn close_question(&mut self, name: &[u8]) -> Option<Alive<'static>> {
        let (timer, held) = self.questions.open.remove(name)?;
        self.timers.cancel(timer);
        held
    }

    /// The member hasn't refuted a held announcement, so that may be of the running process.
    pub(in crate::swim) fn question_timed_out(&mut self, now: Time, name: &NodeName) {
        let Some(alive) = self.close_question(name.as_bytes()) else { return };
        // A report of yet another process may have displaced its id.
        self.doubt_reported_process(&alive);
        if self.classify(now, &alive, false) == Meaning::Late {
            self.forget_former_process(&alive.node);
            self.handle_alive(now, alive);
        }
    }

    fn held(&self, name: &NodeName) -> Option<&Alive<'static>> {
        self.questions.open.get(name)?.1.as_ref()
    }

    /// The announcement that a member is shown when it is asked.
    pub(crate) fn announcement_to_show(&self, name: &NodeName) -> Option<Alive<'_>> {
        self.held(name).cloned().or_else(|| self.roster.get(name.as_bytes()).map(announcement))
    }

    /// Whether a member that is gone has been asked, and may still respond.
    pub(in crate::swim) fn awaits_successor(&self) -> bool {
        let mut asked = self.questions.open.keys().filter_map(|name| self.roster.get(name.as_bytes()));
        asked.any(|record| !record.state.is_live())
    }

    /// The process that was taken for the former one is running.
    pub(super) fn forget_former_process(&mut self, name: &[u8]) {
        if let Some(record) = self.roster.get_mut(name) {
            record.history_mut().boot_ids = BootIds::of(record.last_boot_id());
        }
    }

    /// A program without boot ids has replaced the member.
    pub(super) fn downgrade(&mut self, name: &[u8]) {
        if let Some(record) = self.roster.get_mut(name).filter(|record| record.state.is_live()) {
            record.history_mut().boot_ids = record.boot_ids().without_last();
            record.topics = None;
            self.version += 1;
            self.emit(Effect::Restarted, name);
        }
    }

    /// A broadcast or an entry of the map has this boot id for the member `name`.
    pub(crate) fn check_reported_boot_id(&mut self, name: &[u8], boot_id: u64) {
        let is_member = |record: &&Record| record.state.is_live() && record.node.name != self.name;
        if let Some(record) = self.roster.get(name).filter(is_member)
            && ![0, record.boot_id].contains(&boot_id)
        {
            self.ask(&Arc::clone(&record.node), (record.boot_id != 0).then_some(boot_id));
        }
    }

    /// The ack of the running probe has this boot id. A process that restarted without seeds knows no member
    /// that it could notify, so it gets the member list.
    pub(in crate::swim) fn check_probed_boot_id(&mut self, node: &Arc<Node>, boot_id: u64) {
        let Some(record) = self.roster.get_mut(node.name.as_bytes()) else { return };
        if record.boot_ids().compare(boot_id).differs() {
            if self.begin_push_pull() {
                self.effects.push_back(Effect::PushPull(Arc::clone(node)));
            }
        } else if record.is_stripped() && record.history_mut().acks_without_boot_id >= REQUESTS_MAX {
            self.downgrade(node.name.as_bytes());
        } else if record.is_stripped() {
            record.history_mut().acks_without_boot_id += 1;
            self.ask(node, None);
        } else if record.lacks_topics() || record.boot_id == 0 && record.has_map() {
            self.ask(node, None);
        }
    }

    /// This node has merged the state of a seed. If that has raised its incarnation, the seed has yet to learn of it.
    /// If this node has other members, the seed couldn't tell which of them has joined.
    pub(crate) fn announce_to_seed(&mut self, seed: SocketAddr) {
        if (self.incarnation() > 1 || self.roster.len() > 2) && !self.has_left() {
            self.post(seed, false, Body::Alive);
        }
    }
}
