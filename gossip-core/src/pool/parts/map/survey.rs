//! What the member lists of a join's seeds say about where the map is.

use std::collections::{BTreeMap, BTreeSet};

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
    /// Listed nodes with a map that aren't members here yet.
    pub(super) expected: BTreeMap<NodeName, Member>,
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
            } else if record.relay & feature::MAP != 0 && !is_member(context, &record.name) {
                let member = context.described_member(&record);
                self.expected.extend(member.map(|member| (member.name().clone(), member)));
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

/// Whether a node that a seed has listed may still become a member. If the seed suspects it, or this node has declared
/// it dead, it isn't pinged until it has refuted.
pub(super) fn is_expected(context: &Context, listed: &Member) -> bool {
    !is_member(context, listed.name().as_bytes())
        && (listed.state == State::Suspect
            || dead_since(context, listed).is_some()
            || context.swim.awaits_answer(listed.addr()))
}

pub(super) fn dead_since(context: &Context, listed: &Member) -> Option<Time> {
    let record = context.swim.roster().last_known(listed.name().as_bytes())?;
    (record.state == State::Dead).then_some(record.since)
}

fn is_member(context: &Context, name: &[u8]) -> bool {
    context.swim.roster().get(name).is_some_and(|record| record.state.is_live())
}
