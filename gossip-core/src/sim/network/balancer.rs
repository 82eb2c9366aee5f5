//! A virtual address that passes each connection on to one of several nodes. It carries no datagrams.

use std::net::SocketAddr;

use crate::base::rng::Rng;

/// How a load balancer chooses the node for a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Balancing {
    /// The nodes take turns.
    RoundRobin,
    /// Each node is equally likely.
    Random,
}

#[derive(Debug)]
pub(crate) struct SimBalancer {
    pub(crate) balancing: Balancing,
    pub(crate) backends: Vec<SocketAddr>,
    pub(crate) turn: usize,
    pub(crate) rng: Rng,
}

impl SimBalancer {
    pub(crate) fn choose(&mut self) -> Option<SocketAddr> {
        self.turn = match self.balancing {
            Balancing::RoundRobin => (self.turn + 1).checked_rem(self.backends.len())?,
            Balancing::Random => self.rng.below(self.backends.len()),
        };
        self.backends.get(self.turn).copied()
    }
}
