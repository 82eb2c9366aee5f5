//! What a virtual TCP connection is; [`tcp`](super::tcp) moves it.

use std::collections::VecDeque;
use std::net::SocketAddr;

use bytes::Bytes;

use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::sim::network::ports::HostId;

/// Names a stream; never reused.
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

/// What arrives at one end.
#[derive(Debug)]
pub(crate) enum Piece {
    Open,
    Opened,
    Refused,
    Bytes(Bytes),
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
    /// Where it was opened, as the acceptor sees it, and to which port.
    pub(crate) dialer: SocketAddr,
    pub(crate) port: SocketAddr,
    /// What has come to a port before it was clear to which of its pools the stream belongs.
    pub(crate) first: Vec<u8>,
}

/// One end of a connection, held by one life of a host.
#[derive(Debug)]
pub(crate) struct End {
    pub(crate) host: HostId,
    pub(crate) life: u32,
    pub(crate) exchange: Option<ExchangeId>,
    pub(crate) open: bool,
    /// It belongs to `host`; before that, to the port.
    pub(crate) owned: bool,
}

/// One direction of a connection.
#[derive(Debug, Default)]
pub(crate) struct StreamDirection {
    pub(crate) waiting: VecDeque<Piece>,
    /// The first waiting piece has been lost this often.
    pub(crate) losses: u32,
    pub(crate) resending: bool,
    /// When the latest piece arrives: none may overtake it.
    pub(crate) arrival: Time,
}
