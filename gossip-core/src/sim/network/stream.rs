//! The state of a virtual TCP connection. [`tcp`](super::tcp) has its behaviour.

use std::collections::VecDeque;
use std::net::SocketAddr;

use bytes::Bytes;

use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::sim::network::ports::HostId;

/// Identifies a stream. Ids are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StreamId(pub(crate) u64);

/// The two ends of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    Dialer,
    Acceptor,
}

impl Side {
    pub(crate) fn other(self) -> Self {
        match self {
            Self::Dialer => Self::Acceptor,
            Self::Acceptor => Self::Dialer,
        }
    }
}

/// A segment that arrives at one end.
#[derive(Debug)]
pub(crate) enum Piece {
    Open,
    Opened,
    Refused,
    Bytes(Bytes),
    /// The peer has read this many bytes, which makes room in the send buffer.
    Window(usize),
    End,
    Reset,
}

impl Piece {
    pub(crate) fn bytes(&self) -> &[u8] {
        match self {
            Self::Bytes(bytes) => bytes,
            _ => &[],
        }
    }
}

/// A connection.
#[derive(Debug)]
pub(crate) struct SimStream {
    pub(crate) ends: [End; 2],
    pub(crate) ways: [StreamDirection; 2],
    /// The source address that the acceptor sees, and the destination.
    pub(crate) dialer: SocketAddr,
    pub(crate) port: SocketAddr,
    /// The bytes that have arrived before the port could tell which pool they are for.
    pub(crate) first: Vec<u8>,
    /// Set if the port has no such pool, to whether the pool that refuses the stream is its only one.
    pub(crate) stray: Option<bool>,
    /// A NAT has forgotten the connection, and drops all its segments.
    pub(crate) is_forgotten: bool,
}

/// One end of a connection, held by one life of a node.
#[derive(Debug)]
pub(crate) struct End {
    pub(crate) node: HostId,
    pub(crate) life: u32,
    pub(crate) exchange: Option<ExchangeId>,
    pub(crate) open: bool,
    /// Whether the port has routed it to `node`.
    pub(crate) owned: bool,
}

/// One direction of a connection.
#[derive(Debug, Default)]
pub(crate) struct StreamDirection {
    pub(crate) waiting: VecDeque<Piece>,
    /// The first waiting piece has been lost this often.
    pub(crate) losses: u32,
    pub(crate) resending: bool,
    /// When the latest piece arrives. Later pieces don't overtake it.
    pub(crate) arrival: Time,
    /// How many messages and frames have been written.
    pub(crate) writes: u64,
    /// The rest of a frame that didn't fit the send buffer.
    pub(crate) unwritten: Bytes,
    /// The bytes of frames in the send buffer.
    pub(crate) buffered: usize,
    /// The bytes of frames that the peer has read since its last [`Piece::Window`].
    pub(crate) read: usize,
}

/// A message or a frame that a node writes to a connection; see [`World::intercept`](crate::sim::World::intercept).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct StreamWrite {
    /// When it is written.
    pub at: Time,
    /// The writer.
    pub from: HostId,
    /// The reader.
    pub to: HostId,
    /// The source address of the connection, which identifies it.
    pub source: SocketAddr,
    /// Whether the writer has opened the connection.
    pub is_outbound: bool,
    /// Whether it is a frame of a link. Hellos and welcomes aren't frames.
    pub is_frame: bool,
    /// The bytes, with prefix, label and encryption.
    pub bytes: Bytes,
}

/// A connection that a node has open, or is opening.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct OpenConnection {
    /// The node at the other end.
    pub peer: HostId,
    /// Whether this node has opened it.
    pub is_outbound: bool,
    /// Whether it belongs to a link, and has completed the handshake.
    pub is_link: bool,
    /// Whether it is kept open to detect a crash.
    pub is_watch: bool,
}
