//! Errors of sockets and addresses.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use thiserror::Error;

use crate::mux::routes::RouteError;

/// A network operation failed. Each variant describes the resulting state.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum NetError {
    /// A socket could not be bound. Every socket opened by the same call is closed again.
    #[error("bind {protocol} {addr}: {reason}{}", remedy_for_bind(reason))]
    Bind {
        /// `tcp` or `udp`.
        protocol: &'static str,
        /// The address and port asked for.
        addr: SocketAddr,
        /// The operating system's error.
        reason: io::Error,
    },
    /// No bind address was given. Nothing was opened.
    #[error("no bind address given; use 0.0.0.0 or :: for all interfaces")]
    BindNothing,
    /// The bind addresses have different ports. Nothing was opened.
    #[error("bind addresses have different ports ({0} and {1}); all must use the same port")]
    BindPorts(u16, u16),
    /// An inherited socket can't be used. All inherited sockets are closed.
    #[error("inherited {protocol} socket {addr} {flaw}")]
    Inherited {
        /// The list that it was in: `tcp` or `udp`.
        protocol: &'static str,
        /// Its local address.
        addr: SocketAddr,
        /// What is wrong with it.
        flaw: &'static str,
    },
    /// An address has only a TCP or only a UDP socket. All inherited sockets are closed.
    #[error("inherited sockets: no {protocol} socket for {addr}; each address needs a tcp and a udp socket")]
    InheritedLacks {
        /// The missing protocol: `tcp` or `udp`.
        protocol: &'static str,
        /// The address that needs it.
        addr: SocketAddr,
    },
    /// No socket was handed over.
    #[error("no sockets to inherit; each address needs a tcp and a udp socket")]
    InheritedNothing,
    /// A system call on an inherited socket failed. All inherited sockets are closed.
    #[error("inherited {protocol} socket: {reason}")]
    Adopt {
        /// The list that it was in: `tcp` or `udp`.
        protocol: &'static str,
        /// The operating system's error.
        reason: io::Error,
    },
    /// The sockets can't be registered with the runtime, and are closed.
    #[error("register sockets with the runtime: {0}")]
    Register(io::Error),
    /// The port was already started, and keeps running.
    #[error("the port is already started")]
    Started,
    /// The port is closed. Nothing has changed.
    #[error("the port is closed")]
    Closed,
    /// A pool, listener or receiver can't be registered. Nothing has changed.
    #[error(transparent)]
    Route(#[from] RouteError),
    /// The text isn't a valid address. Nothing was looked up.
    #[error("address \"{text}\" {flaw}")]
    Address {
        /// The text as given.
        text: String,
        /// What is wrong with it.
        flaw: &'static str,
    },
    /// The name can't be resolved. Nothing was connected.
    #[error("resolve \"{text}\": {reason}")]
    Resolve {
        /// The text as given.
        text: String,
        /// The resolver's error, or `TimedOut`.
        reason: io::Error,
    },
    /// There is no address to advertise. Nothing was opened or sent.
    #[error("no interface has a reachable address for a port bound to {bound}; set advertise_addr")]
    NoAdvertiseAddr {
        /// The wildcard address that is bound.
        bound: SocketAddr,
    },
    /// There is no address to advertise, for the given reason. Nothing was opened or sent.
    #[error("no address to advertise: {0}")]
    NoAddressToTell(String),
    /// A wildcard address can't be advertised, because other nodes can't reach it.
    #[error("advertise address {0} is a wildcard; other members need an address that they can reach")]
    AdvertiseWildcard(std::net::IpAddr),
    /// None of the addresses accepted the connection, or none in time. No connection is left.
    #[error("connect to {to}: {reason}")]
    Dial {
        /// The destination as given, with the last address that was tried.
        to: String,
        /// The error of the last attempt, or `TimedOut`.
        reason: io::Error,
    },
    /// The datagram was not sent.
    #[error("send to {to}: {reason}")]
    Send {
        /// The destination.
        to: SocketAddr,
        /// The operating system's error; `WouldBlock` if the send buffer is full.
        reason: io::Error,
    },
    /// No bind address is of the destination's family. The datagram was not sent.
    #[error("send to {0}: no bind address of its family")]
    NoSocket(SocketAddr),
    /// The datagram is too large for UDP, and was not sent.
    #[error("datagram is {len} bytes, at most {limit} fit")]
    TooLarge {
        /// Its length.
        len: usize,
        /// The maximum length.
        limit: usize,
    },
    /// The datagram begins with `0xFE`, which is reserved for pools, and is neither DNS nor QUIC. It was not sent.
    #[error("datagram begins with 0xfe, which is reserved for pools")]
    ReservedByte,
    /// All `worker_ports` are in use, or another application uses them.
    #[error("{text}")]
    WorkerPorts {
        /// The cause, and the setting to change.
        text: String,
        /// `EADDRINUSE`.
        reason: io::Error,
    },
}

impl NetError {
    /// The operating system's error, where there is one.
    pub fn io_error(&self) -> Option<&io::Error> {
        match self {
            Self::Bind { reason, .. }
            | Self::Adopt { reason, .. }
            | Self::WorkerPorts { reason, .. }
            | Self::Register(reason)
            | Self::Resolve { reason, .. }
            | Self::Dial { reason, .. }
            | Self::Send { reason, .. } => Some(reason),
            _ => None,
        }
    }

    /// The kind of the operating system's error, if there is one.
    pub fn io_kind(&self) -> Option<io::ErrorKind> {
        self.io_error().map(io::Error::kind)
    }
}

/// Why a queue returned no item.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum WaitError {
    /// The timeout expired. The queue is unchanged.
    #[error("nothing arrived before the timeout")]
    Timeout,
    /// The queue is closed, and no more items will arrive.
    #[error("closed")]
    Closed,
}

fn remedy_for_bind(reason: &io::Error) -> &'static str {
    match reason.kind() {
        io::ErrorKind::AddrInUse => "; stop the program that has this port, or choose another bind_port",
        _ => "",
    }
}

/// `TimedOut`, with the time that was allowed.
pub(super) fn timed_out(allowed: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("no answer within {allowed:?}"))
}
