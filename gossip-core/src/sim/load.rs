//! What it takes to measure large pools of workers.

use crate::sim::network::ports::HostId;
use crate::sim::world::World;

impl World {
    /// The most connections that a node has had open at a time, since the last call. Each needs a file descriptor.
    pub fn take_most_connections(&mut self, node: HostId) -> usize {
        let node = &mut self.nodes[node.index()];
        std::mem::replace(&mut node.most_connections, node.connections.len())
    }

    /// Makes a node as cheap as most of those of [`spawn_crowd`](Self::spawn_crowd). Its member list and its map are no
    /// longer checked after every event, and it records no membership events.
    pub fn stop_observing(&mut self, node: HostId) {
        self.nodes[node.index()].observer = None;
    }
}
