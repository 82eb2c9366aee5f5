//! The request for a watch, and the responses to it. A watch is an idle connection that shows when a process ends.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use crate::base::name::NodeName;

/// Longest name of a node that asks for a watch, in bytes.
pub(super) const NAME_MAX: usize = 1024;

/// The value of the key `Watch` in a TCP ping. Nodes without crash detection, such as memberlist, ignore the key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchRequest {
    /// The source port of the connection. If the receiver sees another one, there may be a proxy between the two.
    pub port: u16,
    /// The sender's boot id.
    pub boot_id: u64,
    /// The sender's advertised address.
    pub addr: SocketAddr,
    /// The sender's name.
    pub from: NodeName,
}

impl WatchRequest {
    /// The bytes that the ping carries.
    pub fn encode(&self) -> Vec<u8> {
        let ip = match self.addr.ip() {
            IpAddr::V4(ip) => ip.to_ipv6_mapped(),
            IpAddr::V6(ip) => ip,
        };
        let mut bytes = Vec::new();
        bytes.extend(self.port.to_be_bytes());
        bytes.extend(self.boot_id.to_be_bytes());
        bytes.extend(ip.octets());
        bytes.extend(self.addr.port().to_be_bytes());
        bytes.extend(self.from.as_bytes());
        bytes
    }

    /// Reads what [`encode`](Self::encode) has written.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (port, rest) = bytes.split_first_chunk()?;
        let (boot_id, rest) = rest.split_first_chunk()?;
        let (ip, rest) = rest.split_first_chunk::<16>()?;
        let (advertised_port, from) = rest.split_first_chunk()?;
        if from.is_empty() || from.len() > NAME_MAX {
            return None;
        }
        let addr = SocketAddr::new(Ipv6Addr::from(*ip).to_canonical(), u16::from_be_bytes(*advertised_port));
        Some(Self {
            port: u16::from_be_bytes(*port),
            boot_id: u64::from_be_bytes(*boot_id),
            addr,
            from: from.into(),
        })
    }
}

/// The payload of the ack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatchResponse {
    /// The connection is a watch from now on.
    Accepted,
    /// The receiver may accept a watch later.
    Busy,
    /// This process can't be watched from there. It is the ordinary ack, which has no payload.
    Declined,
}

impl WatchResponse {
    /// The payload of the ack.
    pub const fn encode(self) -> &'static [u8] {
        match self {
            Self::Accepted => &[1],
            Self::Busy => &[2],
            Self::Declined => &[],
        }
    }

    /// Reads the payload of an ack. Any other payload, such as memberlist's, declines.
    pub const fn decode(payload: &[u8]) -> Self {
        match payload {
            [1] => Self::Accepted,
            [2] => Self::Busy,
            _ => Self::Declined,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_a_port_a_boot_id_an_address_and_a_name() {
        let request =
            WatchRequest { port: 0x9c41, boot_id: 7, addr: ([10, 0, 0, 1], 7946).into(), from: "ada".into() };
        let bytes = request.encode();

        assert_eq!(bytes, b"\x9c\x41\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\0\0\0\xff\xff\x0a\0\0\x01\x1f\x0aada");
        assert_eq!(WatchRequest::decode(&bytes), Some(request));
        for len in 0..=28 {
            assert_eq!(WatchRequest::decode(&bytes[..len]), None);
        }
    }
}
