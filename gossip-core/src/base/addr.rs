//! Addresses of nodes. memberlist compares their bytes, and sends an IPv4 address as 4 or as 16 bytes. So an
//! address keeps the form in which it was received.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// An IP address as received.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum WireIp {
    /// Four bytes.
    V4([u8; 4]),
    /// Sixteen bytes, an IPv4-mapped address included.
    V16([u8; 16]),
}

impl WireIp {
    /// `None` unless there are 4 or 16 bytes.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        if let Ok(four) = bytes.try_into() {
            return Some(Self::V4(four));
        }
        bytes.try_into().ok().map(Self::V16)
    }

    /// The bytes as received.
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            Self::V4(bytes) => bytes,
            Self::V16(bytes) => bytes,
        }
    }

    /// The address; an IPv4-mapped one as IPv4.
    pub fn ip(&self) -> IpAddr {
        match *self {
            Self::V4(bytes) => Ipv4Addr::from(bytes).into(),
            Self::V16(bytes) => Ipv6Addr::from(bytes).to_canonical(),
        }
    }
}

impl From<IpAddr> for WireIp {
    fn from(ip: IpAddr) -> Self {
        match ip {
            IpAddr::V4(v4) => Self::V4(v4.octets()),
            IpAddr::V6(v6) => Self::V16(v6.octets()),
        }
    }
}

/// The address and port of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeAddr {
    /// The address as received.
    pub ip: WireIp,
    /// TCP and UDP port.
    pub port: u16,
}

impl NodeAddr {
    /// The socket address to connect and send to.
    pub fn socket_addr(&self) -> SocketAddr {
        SocketAddr::new(self.ip.ip(), self.port)
    }
}

impl From<SocketAddr> for NodeAddr {
    fn from(addr: SocketAddr) -> Self {
        Self { ip: addr.ip().into(), port: addr.port() }
    }
}

impl fmt::Display for NodeAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.socket_addr(), f)
    }
}

impl fmt::Debug for NodeAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Debug for WireIp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.ip(), self.as_bytes().len())
    }
}

/// An address, and the name if it is known. Displayed as `name (addr)`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// Required by `require_node_names`.
    pub name: Option<super::name::NodeName>,
    /// Where to connect or send.
    pub addr: SocketAddr,
}

impl From<SocketAddr> for Target {
    fn from(addr: SocketAddr) -> Self {
        Self { name: None, addr }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, "{name} ({})", self.addr),
            None => write!(f, "{}", self.addr),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_two_forms_of_an_address_differ_but_have_the_same_ip() {
        let short = WireIp::from_bytes(&[10, 0, 0, 1]).unwrap();
        let long = WireIp::from_bytes(&Ipv4Addr::new(10, 0, 0, 1).to_ipv6_mapped().octets()).unwrap();

        assert_ne!(short, long);
        assert_eq!(short.ip(), long.ip());
        assert_eq!(long.as_bytes().len(), 16);
    }

    #[test]
    fn other_lengths_are_refused() {
        assert_eq!(WireIp::from_bytes(&[]), None);
        assert_eq!(WireIp::from_bytes(&[1, 2, 3, 4, 5]), None);
    }
}
