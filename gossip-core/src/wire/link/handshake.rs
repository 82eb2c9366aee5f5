//! The first message of a link's connection in each direction.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use crate::base::name::NodeName;
use crate::wire::watch::NAME_MAX;

/// The random bytes that each side contributes to the keys of a connection.
pub type Random = [u8; 16];

/// A bit of the key `Can` in the ack that carries a welcome: the receiver reads requests with headers.
pub const CAN_READ_HEADERS: u8 = 1;

/// The instance in the hello of a tunnel. That hello has the sender's own address in place of the dialled one.
pub const TUNNEL_INSTANCE: u64 = 0;

/// The number of the last call in a welcome that accepts a tunnel. Versions without tunnels send 0.
pub const TUNNEL_ACCEPTED: u64 = u64::MAX;

/// The value of the key `Link` in a TCP ping. A node without links ignores the key, and sends an ordinary ack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    /// The caller's random bytes.
    pub random: Random,
    /// A random number that the caller chose at its start.
    pub instance: u64,
    /// The address to which the caller has connected.
    pub dialled: SocketAddr,
    /// The caller's name.
    pub from: NodeName,
}

impl Hello {
    /// The bytes of this hello.
    pub fn encode(&self) -> Vec<u8> {
        let ip = match self.dialled.ip() {
            IpAddr::V4(ip) => ip.to_ipv6_mapped(),
            IpAddr::V6(ip) => ip,
        };
        let mut bytes = self.random.to_vec();
        bytes.extend(self.instance.to_be_bytes());
        bytes.extend(ip.octets());
        bytes.extend(self.dialled.port().to_be_bytes());
        bytes.extend(self.from.as_bytes());
        bytes
    }

    /// `None` if `bytes` are too short, or the name is too long.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (random, rest) = bytes.split_first_chunk()?;
        let (instance, rest) = rest.split_first_chunk()?;
        let (ip, rest) = rest.split_first_chunk::<16>()?;
        let (port, from) = rest.split_first_chunk().filter(|(_, from)| from.len() <= NAME_MAX)?;
        Some(Self {
            random: *random,
            instance: u64::from_be_bytes(*instance),
            dialled: SocketAddr::new(Ipv6Addr::from(*ip).to_canonical(), u16::from_be_bytes(*port)),
            from: from.into(),
        })
    }
}

/// The payload of the ack that accepts a hello.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Welcome {
    /// The random bytes of the hello. They show that the welcome isn't a recording.
    pub echo: Random,
    /// The receiver's random bytes.
    pub random: Random,
    /// A random number that the receiver chose when it created the link.
    pub link: u64,
    /// The number of the last call that has arrived on the link; 0 for none.
    pub highest: u64,
    /// The receiver's name.
    pub name: NodeName,
}

impl Welcome {
    /// The bytes of this welcome.
    pub fn encode(&self) -> Vec<u8> {
        let (link, highest) = (self.link.to_be_bytes(), self.highest.to_be_bytes());
        [&self.echo[..], &self.random, &link, &highest, self.name.as_bytes()].concat()
    }

    /// `None` if `bytes` are too short, or the name is too long.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (echo, rest) = bytes.split_first_chunk()?;
        let (random, rest) = rest.split_first_chunk()?;
        let (link, rest) = rest.split_first_chunk()?;
        let (highest, name) = rest.split_first_chunk().filter(|(_, name)| name.len() <= NAME_MAX)?;
        Some(Self {
            echo: *echo,
            random: *random,
            link: u64::from_be_bytes(*link),
            highest: u64::from_be_bytes(*highest),
            name: name.into(),
        })
    }
}
