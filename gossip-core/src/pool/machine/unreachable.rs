//! The nodes that are running, but can't be reached at their advertised addresses.

use crate::pool::machine::Machine;
use crate::swim::diagnosis::unreachable::UnreachableNode;

impl Machine {
    /// Such nodes are usually not members, so the member list doesn't show them.
    pub fn unreachable_nodes(&self) -> Vec<UnreachableNode> {
        self.context.swim.unreachable_nodes(self.context.now()).cloned().collect()
    }

    /// Whether [`unreachable_nodes`](Self::unreachable_nodes) may soon have further ones.
    pub fn checks_advertised_addresses(&self) -> bool {
        self.context.swim.checks_advertised_addresses(self.context.now())
    }

    /// Adds the first such node to the reason why this node isn't ready.
    pub(super) fn with_unreachable_node(&self, why: String) -> String {
        match self.context.swim.unreachable_nodes(self.context.now()).next() {
            Some(node) => format!("{why}; {node}"),
            None => why,
        }
    }
}
