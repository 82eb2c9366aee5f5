//! The ports of the simulated computers. The pools of one computer share a port, and the rules of
//! the library ([`mux`](crate::mux)) say which of them gets a datagram or connection.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use crate::base::ids::PoolId;
use crate::mux::routes::{MoreBytes, Owner, RouteError, Routes, Routing, Stray};
use crate::pool::api::check::CheckedPool;

/// Identifies a simulated node in its world: one pool and its application. Most nodes have a host to themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostId(usize);

impl HostId {
    pub(crate) const fn new(index: usize) -> Self {
        Self(index)
    }

    /// Its number: 0 for the first that was spawned.
    pub const fn index(self) -> usize {
        self.0
    }
}

/// All ports, by address.
#[derive(Debug, Default)]
pub(crate) struct Ports {
    ports: BTreeMap<SocketAddr, SimPort>,
    /// The computer of each node. The first node on a computer identifies it.
    computers: Vec<HostId>,
}

#[derive(Debug)]
struct SimPort {
    computer: HostId,
    routes: Routes,
    pools: BTreeMap<PoolId, HostId>,
}

/// The node that gets a datagram or a connection, without its first `skip` bytes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PortReceiver {
    SimNode {
        id: HostId,
        skip: usize,
    },
    /// This node only refuses the connection.
    Refuser {
        id: HostId,
        is_only_pool: bool,
    },
    /// More bytes are needed.
    Undecided,
    None,
}

impl Ports {
    /// Adds the next node, on a computer of its own or on that of another.
    pub(crate) fn add_node(&mut self, beside: Option<HostId>) {
        let own = HostId::new(self.computers.len());
        self.computers.push(beside.map_or(own, |node| self.computer(node)));
    }

    /// The first node on the computer of `node`.
    pub(crate) fn computer(&self, node: HostId) -> HostId {
        self.computers[node.index()]
    }

    /// Adds the pool of `node` to the port at `addr`, or updates its labels there. Another computer that had the
    /// address loses it.
    pub(crate) fn open(
        &mut self,
        addr: SocketAddr,
        node: HostId,
        pool: &CheckedPool,
    ) -> Result<(), RouteError> {
        let computer = self.computer(node);
        let new = || SimPort { computer, routes: Routes::default(), pools: BTreeMap::new() };
        let port = self.ports.entry(addr).or_insert_with(new);
        if port.computer != computer {
            *port = new();
        }
        let id = pool.config().id;
        let framing = pool.config().framing.clone();
        let other = pool.other_framing();
        match port.pools.insert(id, node) {
            Some(_) => port.routes.set_framing(id, framing, other),
            None => port.routes.add_pool_under(id, framing, other),
        }
    }

    /// The computer of `node` gives up the address, if it still has it.
    pub(crate) fn close(&mut self, addr: SocketAddr, node: HostId) {
        if self.at(addr) == Some(self.computer(node)) {
            self.ports.remove(&addr);
        }
    }

    /// The computer that is reached at `addr`.
    pub(crate) fn at(&self, addr: SocketAddr) -> Option<HostId> {
        self.ports.get(&addr).map(|port| port.computer)
    }

    /// Which node gets a datagram.
    pub(crate) fn judge_datagram(&self, addr: SocketAddr, datagram: &[u8]) -> PortReceiver {
        let port = self.ports.get(&addr);
        port.map_or(PortReceiver::None, |port| port.receiver(&port.routes.judge_datagram(datagram)))
    }

    /// Which node gets a connection that begins with `first`.
    pub(crate) fn judge_stream(&self, addr: SocketAddr, first: &[u8]) -> PortReceiver {
        let port = self.ports.get(&addr);
        port.map_or(PortReceiver::None, |port| match port.routes.judge_stream(first, MoreBytes::Possible) {
            // A real node writes its request in one segment.
            Routing::Stray(Stray::UnknownPool(_)) if first.len() == 2 => PortReceiver::Undecided,
            Routing::Stray(_) => port.refuser(first).unwrap_or(PortReceiver::None),
            routing => port.receiver(&routing),
        })
    }
}

impl SimPort {
    /// Unlike a real port, it asks only one pool.
    fn refuser(&self, first: &[u8]) -> Option<PortReceiver> {
        let mut pools = self.routes.refusers_of(first);
        let (pool, is_only_pool) = (pools.next()?, pools.next().is_none());
        Some(PortReceiver::Refuser { id: *self.pools.get(&pool)?, is_only_pool })
    }

    fn receiver(&self, verdict: &Routing) -> PortReceiver {
        match verdict {
            Routing::Owned { owner: Owner::Pool(id), skip } => {
                self.pools.get(id).map_or(PortReceiver::None, |&id| PortReceiver::SimNode { id, skip: *skip })
            }
            Routing::Undecided => PortReceiver::Undecided,
            Routing::Owned { .. } | Routing::Stray(_) => PortReceiver::None,
        }
    }
}
