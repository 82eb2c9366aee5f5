//! What the member lists of a join's seeds say about where the map is.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use crate::base::name::NodeName;
use crate::pool::context::Context;
use crate::swim::node::State;
use crate::wire::message::feature;
use crate::wire::push_pull::RemoteState;

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// The live members that the seeds have listed, except this node.
    listed: BTreeSet<NodeName>,
    /// A seed has listed another cluster than the seeds before it, so there may be another map to load.
    pub(super) has_new_cluster: bool,
    /// Listed nodes with a map that aren't members here yet.
    pub(super) unheard: Vec<SocketAddr>,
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
            } else if record.relay & feature::MAP != 0 && swim.roster().get(&record.name).is_none() {
                self.unheard.extend(context.described_member(&record).map(|member| member.addr()));
            }
        }
        self.has_new_cluster |= is_first;
        is_first
    }

    pub(super) fn lists(&self, name: &NodeName) -> bool {
        self.listed.contains(name)
    }
}
