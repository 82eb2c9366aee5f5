//! A message of another application, as this one receives it.

use std::net::SocketAddr;

use bytes::Bytes;

use crate::base::ids::PoolId;
use crate::base::name::NodeName;
use crate::base::time::Time;

/// A user message and where it came from.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct UserMessage {
    /// The pool in which it arrived.
    pub pool: PoolId,
    /// The bytes as sent.
    pub bytes: Bytes,
    /// The sender's address: its gossip port for datagrams, an ephemeral port for TCP. For a relayed broadcast it is
    /// the member that passed it on.
    pub from: SocketAddr,
    /// The member that sent or relayed it, if this node lists that member as alive or suspect. So it is `None` once the
    /// sender has left, and also for reliable messages from Go nodes, which don't include a name.
    pub sender: Option<NodeName>,
    /// True for `send_reliable`; always false for datagrams and broadcasts.
    pub reliable: bool,
    /// Whether it was encrypted on the network.
    pub encrypted: bool,
    /// When it arrived, counted from the start of the node.
    pub at: Time,
    /// The source of a relayed broadcast. `None` for plain broadcasts and direct messages.
    pub origin: Option<Origin>,
}

/// Where a relayed broadcast began.
///
/// `instance` and `sequence` identify it in the pool. Broadcasts arrive in any order; if that matters, sort them by
/// `sequence` or give them a `name`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Origin {
    /// The member that broadcast it.
    pub node: NodeName,
    /// A random number that the member chose at its start.
    pub instance: u64,
    /// Counts its broadcasts since then, from 1.
    pub sequence: u64,
    /// The name under which it replaces older ones; empty for none.
    pub name: Bytes,
}
