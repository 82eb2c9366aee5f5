//! What the member lists of a join's seeds say about where the map is.

use std::collections::{BTreeMap, BTreeSet};

use super::start_of;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::swim::node::{Member, State};
use crate::wire::message::feature;
use crate::wire::push_pull::RemoteState;

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// The live members that the seeds have listed, except this node.
    listed: BTreeSet<NodeName>,
    /// When a seed listed another cluster than the seeds before it, which may have another map to load.
    pub(super) new_cluster: Option<Time>,
    /// Listed nodes with a map that aren't members here yet, or only as another process.
    pub(super) expected: BTreeMap<NodeName, ListedNode>,
}

/// A node as a seed has listed it.
#[derive(Debug, Clone)]
pub(super) struct ListedNode {
    pub(super) member: Member,
    pub(super) start: u64,
}

impl Survey {
    /// Returns whether the seed is the first of its cluster.
    pub(super) fn add(&mut self, context: &Context, state: &RemoteState) -> bool {
        let (swim, mut is_first) = (&context.swim, true);
        for record in state.nodes() {
            if !State::from_wire(record.state).is_some_and(State::is_live)
                || *record.name == *swim.name().as_bytes()
            {
                continue;
            }
            if !self.listed.insert(record.name.as_ref().into()) {
                is_first = false;
            } else if record.relay & feature::MAP != 0
                && start_of(context, &record.name) != Some(record.start)
                && let Some(member) = context.described_member(&record)
            {
                self.expected.insert(member.name().clone(), ListedNode { member, start: record.start });
            }
        }
        if is_first {
            self.new_cluster.get_or_insert_with(|| context.now());
        }
        is_first
    }

    pub(super) fn lists(&self, name: &NodeName) -> bool {
        self.listed.contains(name)
    }
}

impl ListedNode {
    /// Whether it may still become a member. If the seed suspects it, or this node lists it as gone, it isn't pinged
    /// until it has refuted.
    pub(super) fn is_expected(&self, context: &Context) -> bool {
        start_of(context, self.member.name().as_bytes()).is_none()
            && (self.member.state == State::Suspect
                || self.gone_since(context).is_some()
                || context.swim.awaits_answer(self.member.addr()))
    }

    /// When this node declared it dead, or another process of its name left.
    pub(super) fn gone_since(&self, context: &Context) -> Option<Time> {
        let record = context.swim.roster().last_known(self.member.name().as_bytes())?;
        let is_replaced = record.state == State::Left && record.last_start() != self.start;
        (record.state == State::Dead || is_replaced).then_some(record.since)
    }

    /// Whether this node has declared it dead at another address, which must be checked first.
    pub(super) fn has_moved(&self, context: &Context) -> bool {
        let record = context.swim.roster().get(self.member.name().as_bytes());
        record.is_some_and(|record| record.state == State::Dead && record.node.addr != self.member.node.addr)
    }
}
