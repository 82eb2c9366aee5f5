//! The members that have died while they were the only source of some entries. The map is incomplete while the roll names any.
//!
//! Only an operator, or a node whose map is older than the loss, removes one. A pool that has begun afterwards also counts its
//! map as complete, but says nothing about those entries.

use std::collections::VecDeque;

use super::keeper::RollKeeper;
use super::message::RollMessage;
use super::schedule::Telling;
use crate::base::name::NodeName;
use crate::pool::api::roll::{NAMED_MAX, Roll, shortened};
use crate::pool::context::Context;

/// A node remembers so many settled members. If a source returns after that, an operator has to forget it again.
const SETTLED_MAX: usize = 256;

/// What a node knows about lost sources, apart from its roll.
#[derive(Debug, Default)]
pub(super) struct SourceEvidence {
    /// The members that have died while this node had the map, or that it has seen removed. The latest comes last.
    settled: VecDeque<NodeName>,
    /// The node's file had shared entries at the start.
    has_restored_entries: bool,
    /// The node has itself added a source for which no roll would make it wait.
    has_seen_loss: bool,
}

impl SourceEvidence {
    fn settle(&mut self, name: NodeName) {
        if self.settled.contains(&name) {
            return;
        }
        if self.settled.len() == SETTLED_MAX {
            self.settled.pop_front();
        }
        self.settled.push_back(name);
    }
}

impl RollKeeper {
    pub(crate) fn lost_sources(&self) -> &[NodeName] {
        &self.roll.lost_sources
    }

    pub(crate) fn on_restored_entries(&mut self) {
        self.evidence.has_restored_entries = true;
    }

    /// A member has died while this node had the map.
    pub(crate) fn on_outlived(&mut self, name: &NodeName) {
        self.evidence.settle(shortened(name.as_bytes()));
    }

    /// Whether this node's map is whole, and comes from before any loss that it hasn't heard of.
    pub(super) fn has_whole_file(&self, is_loaded: bool) -> bool {
        is_loaded && self.evidence.has_restored_entries && self.roll.lost_sources.is_empty()
    }

    /// The entries of a source that `has_file` are on its host's disk. A start that heeds a roll waits for that if it must.
    pub(crate) fn add_lost_source(&mut self, context: &Context, name: &NodeName, has_file: bool) {
        let is_covered = has_file && context.counts_hosts();
        if is_covered && self.has_hosts() {
            return;
        }
        let name = shortened(name.as_bytes());
        self.evidence.settled.retain(|settled| *settled != name);
        self.evidence.has_seen_loss |= !is_covered;
        if !self.roll.lost_sources.contains(&name) && self.roll.lost_sources.len() < NAMED_MAX {
            self.roll.lost_sources.push(name);
            self.amend(context);
            self.schedule.tell(context, Telling { is_for_all: true, ..Telling::default() });
        }
    }

    /// An operator has forgotten this member or host, and no node is to wait for its entries.
    pub(crate) fn forget_source(&mut self, context: &Context, target: &NodeName) {
        let forgotten = shortened(target.as_bytes());
        self.roll.lost_sources.retain(|name| *name != forgotten);
        self.evidence.settle(forgotten.clone());
        self.amend(context);
        self.schedule.tell(context, Telling { is_for_all: true, forgotten, ..Telling::default() });
    }

    /// An operator has accepted that none of them returns.
    pub(super) fn forget_all_sources(&mut self) {
        self.roll.lost_sources.drain(..).for_each(|name| self.evidence.settle(name));
    }

    /// Decides which sources the merged roll names. It has replaced `older`, which `was_own` or the peer's. This node
    /// `had_whole_file` before the merge. Returns whether the roll has changed.
    pub(super) fn merge_lost_sources(
        &mut self,
        context: &Context,
        theirs: &RollMessage,
        (older, was_own): (&Roll, bool),
        had_whole_file: bool,
    ) -> bool {
        // The hosts of a cold start have only their files, and the one with the older roll may have missed a `forget`.
        let is_cold = !self.is_current && !theirs.is_current;
        let is_superseded = is_cold && self.has_hosts() && !(was_own && self.evidence.has_seen_loss);
        let inherits = self.roll.lost_sources.is_empty() && !is_superseded;
        let mut sources = if inherits { &older.lost_sources } else { &self.roll.lost_sources }.clone();

        let are_all_settled = had_whole_file || theirs.has_whole_file || theirs.waives || self.roll.is_waiver;
        let is_settled = |name: &mut NodeName| {
            are_all_settled || *name == theirs.forgotten || self.evidence.settled.contains(name)
        };
        let settled: Vec<_> = sources.extract_if(.., is_settled).collect();
        let has_changed = std::mem::replace(&mut self.roll.lost_sources, sources) != self.roll.lost_sources;
        if has_changed {
            self.amend(context);
        }
        // The peer would take a roll without the name for one that has never had it.
        let forgotten = settled.iter().find(|name| theirs.roll.lost_sources.contains(name)).cloned();
        if has_changed || forgotten.is_some() {
            let forgotten = forgotten.or_else(|| settled.first().cloned()).unwrap_or_default();
            self.schedule.tell(context, Telling { is_for_all: true, forgotten, ..Telling::default() });
        }
        for name in settled {
            self.evidence.settle(name);
        }
        has_changed
    }
}
