//! What it takes to measure large pools of workers.

use crate::sim::network::ports::HostId;
use crate::sim::world::World;

impl World {
    /// The most connections that a host has had open at a time, since the last call. Each needs a file descriptor.
    pub fn take_most_connections(&mut self, host: HostId) -> usize {
        let host = &mut self.hosts[host.index()];
        std::mem::replace(&mut host.most_connections, host.connections.len())
    }

    /// Makes a host as cheap as most of those of [`spawn_crowd`](Self::spawn_crowd). Its member list and its map are no
    /// longer checked after every event, and it records no membership events.
    pub fn stop_observing(&mut self, host: HostId) {
        self.hosts[host.index()].observer = None;
    }
}
