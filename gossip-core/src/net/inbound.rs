//! Incoming connections and datagrams.

use std::net::{IpAddr, SocketAddr, TcpStream};

use tokio::sync::mpsc::Sender;

use crate::base::time::Time;
use crate::net::udp::buffers::PacketBuf;

/// An accepted connection, in blocking mode.
#[derive(Debug)]
pub(super) struct Accepted {
    pub(super) stream: TcpStream,
    pub(super) peer: SocketAddr,
    /// No bytes arrived within `sniff_timeout`.
    pub(super) is_silent: bool,
}

/// One datagram, without the prefix that named its pool.
#[derive(Debug)]
#[non_exhaustive]
pub struct Datagram {
    /// The sender's address.
    pub from: SocketAddr,
    /// When it was read from the socket.
    pub received: Time,
    /// Its bytes.
    pub bytes: PacketBuf,
}

impl Datagram {
    /// The bytes, to be decoded in place.
    pub fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.bytes
    }

    /// The local address that it was sent to, if the port has several. Replies are sent from this address.
    pub fn asked(&self) -> Option<IpAddr> {
        self.bytes.asked
    }
}

/// A connection that was opened to a pool, after its prefix.
#[derive(Debug)]
pub struct InboundStream {
    /// The connection, driven by the runtime of the port.
    pub stream: tokio::net::TcpStream,
    /// The peer's address.
    pub peer: SocketAddr,
    /// Set if it is meant for a pool that the port doesn't have. It then still has its prefix.
    pub(crate) stray: Option<Box<StrayStream>>,
}

/// A connection that the pools only have to refuse. They pass it on until one allows its source and isn't waiting.
#[derive(Debug)]
pub(crate) struct StrayStream {
    /// The port has no other pool.
    pub(crate) is_only_pool: bool,
    /// The pools that have yet to see it.
    pub(crate) other_pools: Vec<Sender<InboundStream>>,
    /// A waiting pool has allowed its source.
    pub(crate) is_allowed: bool,
}
