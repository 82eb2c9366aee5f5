//! What the map remembers of this node's [joins](super::joining) and seeds.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::{Context, TaskKind};

#[derive(Debug, Default)]
pub(super) struct Joining {
    pub(super) loaded: MapLoaded,
    pub(super) seeds: OtherSeeds,
    /// Since the node last joined without having members: when it met another node, whether a seed has responded, and
    /// whether a member has sent its retired tombstones.
    pub(super) met: Option<Time>,
    pub(super) has_seed: bool,
    pub(super) has_old_tombstones: bool,
    /// A seed that has responded only after the load. Its retired tombstones have yet to be fetched.
    pub(super) late_seed: Option<NodeName>,
    /// The node has written, has begun a join or has a member. Until then it may be about to join.
    pub(super) is_active: bool,
    /// The joins that the first event waits for: the application's first, and those after the first lookup.
    first_called: Option<TaskId>,
    first_automatic: Option<Vec<TaskId>>,
}

/// Whether this node has loaded the map from a member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum MapLoaded {
    #[default]
    No,
    Yes,
    /// The last load has failed at this time, or the node has dropped entries until then.
    Partly(Time),
}

/// The seeds that may be other nodes.
#[derive(Debug, Default)]
pub(super) struct OtherSeeds {
    /// The last lookup of the configured seeds: their addresses, and how many had none.
    pub(super) configured: Option<(Vec<SocketAddr>, usize)>,
    /// The addresses that the application has joined, and its names without an address.
    pub(super) called: BTreeSet<SocketAddr>,
    pub(super) unresolved: BTreeSet<String>,
    /// Addresses at which this very process has responded.
    pub(super) own: BTreeSet<SocketAddr>,
}

impl OtherSeeds {
    pub(super) fn addresses(&self) -> impl Iterator<Item = &SocketAddr> {
        let configured = self.configured.iter().flat_map(|(addresses, _)| addresses);
        configured.chain(&self.called).filter(|addr| !self.own.contains(addr))
    }

    pub(super) fn awaits_lookup(&self, context: &Context) -> bool {
        self.configured.is_none() && !context.config.seeds.is_empty()
    }

    pub(super) fn is_empty(&self, context: &Context) -> bool {
        let are_resolved =
            self.unresolved.is_empty() && self.configured.as_ref().is_none_or(|(_, left)| *left == 0);
        are_resolved && !self.awaits_lookup(context) && self.addresses().next().is_none()
    }
}

impl Joining {
    /// Whether the first join has ended, however it ended. To be called after each input, until the first event.
    pub(super) fn has_first_ended(&mut self, context: &Context) -> bool {
        let has_ended = |task: &TaskId| context.tasks.kind(*task).is_none();
        if self.first_called.is_none() && context.tasks.has(TaskKind::Join) {
            self.first_called = context.tasks.of(|kind| kind == TaskKind::Join).first().copied();
        }
        if self.seeds.configured.is_some() && self.first_automatic.is_none() {
            self.first_automatic = Some(context.tasks.of(|kind| kind == TaskKind::Rejoin));
        }
        match &self.first_called {
            Some(task) if !has_ended(task) => false,
            Some(_) if context.swim.has_peers() => true,
            _ if context.config.seeds.is_empty() => self.is_active,
            _ => self.first_automatic.as_ref().is_some_and(|tasks| tasks.iter().all(has_ended)),
        }
    }
}
