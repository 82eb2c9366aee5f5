//! Stores an announcement that has passed the checks of `classify`, or this node's own, and reports what it has changed.

use std::sync::Arc;

use crate::base::addr::NodeAddr;
use crate::base::ids::TaskId;
use crate::base::time::Time;
use crate::swim::effect::Effect;
use crate::swim::large_pool::Spreading;
use crate::swim::node::{Meta, Node, State, Versions};
use crate::swim::roster::Record;
use crate::swim::swim::Swim;
use crate::swim::updates::own_changes::OwnChange;
use crate::wire::encode::encode_alive;
use crate::wire::message::{Alive, blob_bytes};

/// How an announcement has changed an existing record.
struct RecordUpdate {
    node: Arc<Node>,
    former_state: State,
    /// Another process has replaced a live member.
    has_restarted: bool,
    has_moved: bool,
    has_new_meta: bool,
    has_new_topics: bool,
    /// The record has lost its boot id, or lacks its topics.
    is_stripped: bool,
}

impl RecordUpdate {
    /// The kind of this update, if the record is this node's own.
    fn own_change(&self) -> OwnChange {
        if !self.former_state.is_live() {
            OwnChange::Return
        } else if self.has_new_topics && !self.has_new_meta && !self.has_moved {
            OwnChange::OnlyTopics
        } else {
            OwnChange::Other
        }
    }
}

impl Swim {
    /// Stores the announcement, gossips it and notifies the application.
    pub(in crate::swim) fn accept(
        &mut self,
        now: Time,
        alive: &Alive<'_>,
        addr: NodeAddr,
        waiter: Option<TaskId>,
    ) {
        // These three compare the announcement with the record, so they come before it changes.
        let is_own_change = self.changes_own_record(alive);
        let spreading = self.spreading_of(alive);
        let is_quick_restart = self.is_quick_restart(now, alive, addr);

        // The member is running, so every open doubt about it ends.
        self.close_question(&alive.node);
        self.drop_suspicion(&alive.node);
        self.settle_silence(&alive.node);
        self.pending_accepted(addr.socket_addr());

        if spreading != Spreading::None {
            self.broadcast(&alive.node, waiter, |out| encode_alive(alive, out));
        }
        if spreading == Spreading::Quiet {
            self.quieten(&alive.node);
        }
        self.counters.alives += 1;
        self.version += 1;

        let Some(update) = self.update_record(now, alive, addr) else {
            return self.add_record(now, alive, addr);
        };
        if is_own_change {
            self.notify_of_change(now, update.own_change());
        }
        // Only the member itself can supply what a Go node has dropped from its announcement (rule 3).
        if update.is_stripped {
            self.ask(&update.node, None);
        }
        self.report_update(now, &alive.node, &update, is_quick_restart);
    }

    /// Lists a node whose name is unknown.
    fn add_record(&mut self, now: Time, alive: &Alive<'_>, addr: NodeAddr) {
        let node = Node {
            name: alive.node.as_ref().into(),
            addr,
            meta: Meta::from(alive.meta.as_deref()),
            versions: Versions::from_bytes(blob_bytes(&alive.versions)).unwrap_or_default(),
        };
        let mut record = Record {
            features: alive.features,
            boot_id: alive.boot_id,
            ..Record::alive(node.into(), alive.incarnation, now)
        };
        record.set_topics(alive, false);
        if record.lacks_topics() {
            self.ask(&record.node, None);
        }
        self.roster.insert(record, &mut self.rng);
        // A node without members has suspended its probes and push/pulls.
        if self.roster.len() > 1 {
            self.wake_tickers(now);
        }
        // The first member may have come with gossip and not with a join, so nothing else brings the others.
        if self.roster.len() == 2 {
            self.begin_catch_up(now);
        }
        self.notify_if_changed_lately(now, &alive.node);
        self.emit(Effect::Joined, &alive.node);
    }

    /// Updates the member's record from the announcement. Returns `None` if the name is unknown.
    fn update_record(&mut self, now: Time, alive: &Alive<'_>, addr: NodeAddr) -> Option<RecordUpdate> {
        let record = self.roster.get_mut(&alive.node)?;
        let announced = Node {
            name: record.node.name.clone(),
            addr,
            meta: Meta::from(alive.meta.as_deref()),
            versions: Versions::from_bytes(blob_bytes(&alive.versions)).unwrap_or(record.node.versions),
        };
        let former_state = record.state;
        let has_moved = addr != record.node.addr;
        let has_new_meta = announced.meta != record.node.meta;
        let loses_boot_id = record.boot_id != 0 && alive.boot_id == 0;
        // A refutation changes only the incarnation, so the record keeps its `Node`.
        let node = if announced == *record.node { Arc::clone(&record.node) } else { announced.into() };

        record.incarnation = alive.incarnation;
        record.features = alive.features;
        let has_restarted = record.set_boot_id(alive.boot_id);
        let is_same_process = former_state.is_live() && !has_restarted;
        // Another member may have passed the announcement on without its topics, unless it is this node's own.
        let has_new_topics = record.set_topics(alive, is_same_process && record.node.name != self.name);
        let is_stripped = loses_boot_id || record.lacks_topics();
        if former_state != State::Alive {
            record.state = State::Alive;
            record.since = now;
        }
        if is_same_process && !has_moved {
            record.node = Arc::clone(&node);
        } else {
            // The address now belongs to this process, which may also have missed this node's latest change.
            self.roster.relocate(Arc::clone(&node));
            self.notify_if_changed_lately(now, &alive.node);
        }
        Some(RecordUpdate {
            node,
            former_state,
            has_restarted,
            has_moved,
            has_new_meta,
            has_new_topics,
            is_stripped,
        })
    }

    /// Emits the events for a record that has changed.
    fn report_update(&mut self, now: Time, name: &[u8], update: &RecordUpdate, is_quick_restart: bool) {
        if update.has_restarted {
            self.emit(Effect::Restarted, name);
        } else if update.former_state == State::Suspect {
            self.refuted_by(now, name);
        }
        if !update.former_state.is_live() {
            self.emit(Effect::Joined, name);
            if is_quick_restart {
                self.emit(Effect::Restarted, name);
            }
        } else if update.has_new_meta || update.has_moved {
            // Only this node moves while it is listed. Another member is reported as gone first.
            self.emit(Effect::Updated, name);
        }
        if update.has_new_topics {
            self.emit(Effect::TopicsChanged, name);
        }
    }
}
