//! The ports of the simulated computers. The pools of one computer share a port, and the rules of
//! the library ([`mux`](crate::mux)) say which of them gets a datagram or connection.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use crate::base::ids::PoolId;
use crate::mux::routes::{MoreBytes, Owner, RouteError, Routes, Routing};
use crate::pool::api::check::CheckedPool;

/// Identifies a simulated host in its world: a node of one pool, with its application.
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
    /// The computer of each host. The first host on a computer identifies it.
    computers: Vec<HostId>,
}

#[derive(Debug)]
struct SimPort {
    computer: HostId,
    routes: Routes,
    pools: BTreeMap<PoolId, HostId>,
}

/// The host that gets a datagram or a connection, without its first `skip` bytes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PortReceiver {
    Host {
        id: HostId,
        skip: usize,
    },
    /// More bytes are needed.
    Undecided,
    None,
}

impl Ports {
    /// Adds the next host, on a computer of its own or on that of another.
    pub(crate) fn add_host(&mut self, beside: Option<HostId>) {
        let own = HostId::new(self.computers.len());
        self.computers.push(beside.map_or(own, |host| self.computer(host)));
    }

    /// The first host on the computer of `host`.
    pub(crate) fn computer(&self, host: HostId) -> HostId {
        self.computers[host.index()]
    }

    /// Adds the pool of `host` to the port at `addr`, or updates its labels there. Another computer that had the
    /// address loses it.
    pub(crate) fn open(
        &mut self,
        addr: SocketAddr,
        host: HostId,
        pool: &CheckedPool,
    ) -> Result<(), RouteError> {
        let computer = self.computer(host);
        let new = || SimPort { computer, routes: Routes::default(), pools: BTreeMap::new() };
        let port = self.ports.entry(addr).or_insert_with(new);
        if port.computer != computer {
            *port = new();
        }
        let id = pool.config().id;
        let framing = pool.config().framing.clone();
        let other = pool.other_framing();
        match port.pools.insert(id, host) {
            Some(_) => port.routes.set_framing(id, framing, other),
            None => port.routes.add_pool_under(id, framing, other),
        }
    }

    /// The computer of `host` gives up the address, if it still has it.
    pub(crate) fn close(&mut self, addr: SocketAddr, host: HostId) {
        if self.at(addr) == Some(self.computer(host)) {
            self.ports.remove(&addr);
        }
    }

    /// The computer that is reached at `addr`.
    pub(crate) fn at(&self, addr: SocketAddr) -> Option<HostId> {
        self.ports.get(&addr).map(|port| port.computer)
    }

    /// Which host gets a datagram.
    pub(crate) fn judge_datagram(&self, addr: SocketAddr, datagram: &[u8]) -> PortReceiver {
        let port = self.ports.get(&addr);
        port.map_or(PortReceiver::None, |port| port.receiver(&port.routes.judge_datagram(datagram)))
    }

    /// Which host gets a connection that begins with `first`.
    pub(crate) fn judge_stream(&self, addr: SocketAddr, first: &[u8]) -> PortReceiver {
        let port = self.ports.get(&addr);
        port.map_or(PortReceiver::None, |port| {
            port.receiver(&port.routes.judge_stream(first, MoreBytes::Possible))
        })
    }
}

impl SimPort {
    fn receiver(&self, verdict: &Routing) -> PortReceiver {
        match verdict {
            Routing::Owned { owner: Owner::Pool(id), skip } => {
                self.pools.get(id).map_or(PortReceiver::None, |&id| PortReceiver::Host { id, skip: *skip })
            }
            Routing::Undecided => PortReceiver::Undecided,
            Routing::Owned { .. } | Routing::Stray(_) => PortReceiver::None,
        }
    }
}
