//! Faults and limits of TCP connections: resets, NATs, small buffers, few file descriptors, and forged frames.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::ExchangeId;
use crate::sim::network::ports::HostId;
use crate::sim::network::stream::{OpenConnection, Side, StreamWrite};
use crate::sim::world::World;

/// The smallest send buffer of Linux is about this size.
const SEND_BUFFER_MIN: usize = 4096;

/// How long [`World::replay`] keeps its connection open.
const REPLAY_FOR: Duration = Duration::from_secs(5);

impl World {
    /// Resets the connections between two nodes, as a proxy does when it restarts. Bytes in transit are lost.
    pub fn reset_connections(&mut self, a: HostId, b: HostId) {
        for id in self.fabric.streams_between([a, b]) {
            self.fabric.reset(id);
        }
    }

    /// Silently drops all further segments of the existing connections between two nodes, like a NAT that has forgotten
    /// them. New connections and datagrams still work.
    pub fn forget_connections(&mut self, a: HostId, b: HostId) {
        for id in self.fabric.streams_between([a, b]) {
            self.fabric.streams.entry(id).and_modify(|stream| stream.is_forgotten = true);
        }
    }

    /// Refuses new connections to a node until it restarts, like `Gossip::stop_accepting`.
    pub fn stop_accepting(&mut self, node: HostId) {
        self.fabric.not_listening.insert(self.fabric.ports.computer(node));
    }

    /// Sets how many bytes a link can write before its peer reads them: at least 4 KiB, and 4 MiB by default. A
    /// connection carries at most that much in each round trip. Call it before the first message.
    pub fn set_send_buffer(&mut self, bytes: usize) {
        self.fabric.send_buffer = bytes.max(SEND_BUFFER_MIN);
    }

    /// Sets whether a node has links, from its next start on. Without them it neither makes nor serves requests, and
    /// its reliable messages use memberlist's format.
    pub fn set_links(&mut self, node: HostId, has_links: bool) {
        self.nodes[node.index()].has_links = has_links;
    }

    /// Sets whether a node has tunnels, from its next start on. Without them it treats every member that UDP doesn't
    /// reach like a Go member.
    pub fn set_tunnels(&mut self, node: HostId, has_tunnels: bool) {
        self.nodes[node.index()].has_tunnels = has_tunnels;
    }

    /// Sets the limit on a node's file descriptors, from its next start on. The default is 1,024. Links use up to half
    /// of them for outbound connections, and a quarter for inbound ones. Tunnels use a sixteenth in each direction.
    pub fn set_descriptors(&mut self, node: HostId, limit: usize) {
        self.nodes[node.index()].descriptors = limit;
    }

    /// Sets the limit on the memory of a node's calls, from its next start on. Real nodes have 64 MiB. With less, a
    /// test reaches the limit with smaller calls.
    pub fn set_call_memory(&mut self, node: HostId, bytes: usize) {
        self.nodes[node.index()].call_memory = bytes;
    }

    /// Passes each message and frame that a node writes to a connection to `interceptor`, and sends its result instead.
    /// So it can record, drop, repeat, reorder or replace them. It replaces any earlier interceptor.
    pub fn intercept(&mut self, interceptor: impl FnMut(StreamWrite) -> Bytes + Send + 'static) {
        self.fabric.interceptor = Some(Box::new(interceptor));
    }

    /// Connects from the computer of `from` to `to`, writes recorded bytes, and ignores the response. Returns the source
    /// address of the connection, or `None` if `to` has lost its address.
    pub fn replay(&mut self, from: HostId, to: HostId, writes: &[Bytes]) -> Option<SocketAddr> {
        let (source, destination) = (self.addr(from), self.addr(to));
        // No process has the life 0, so nothing reads this end.
        let id = self.fabric.dial(from, 0, ExchangeId(0), source, destination);
        for bytes in writes {
            self.fabric.write(id, Side::Dialer, bytes.clone());
        }
        self.after(REPLAY_FOR, move |world| world.fabric.close(id, Side::Dialer));
        self.fabric.streams.get(&id).map(|stream| stream.dialer)
    }

    /// The connections of a node, including those that it is opening.
    pub fn connections(&self, node: HostId) -> impl Iterator<Item = OpenConnection> + '_ {
        self.nodes[node.index()].connections.values().filter_map(|connection| {
            let stream = self.fabric.streams.get(&connection.stream)?;
            Some(OpenConnection {
                peer: stream.ends[connection.side.other() as usize].node,
                is_outbound: connection.side == Side::Dialer,
                is_link: connection.exchange.is_link(),
                is_watch: connection.exchange.is_watch(),
            })
        })
    }

    /// How many of a node's commands and requests have not ended.
    pub fn tasks_in_progress(&self, node: HostId) -> usize {
        self.nodes[node.index()].tasks.len()
    }
}
