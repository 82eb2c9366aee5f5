//! The request for a watch, and the responses to it. A watch is an idle connection that shows when a process ends.

use crate::base::name::NodeName;

/// Longest name of a node that asks for a watch, in bytes.
const NAME_MAX: usize = 1024;

/// The value of the key `Watch` in a TCP ping. memberlist and older releases ignore the key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchRequest {
    /// The source port of the connection. If the receiver sees another one, there may be a proxy between the two.
    pub port: u16,
    /// The sender's start number.
    pub start: u64,
    pub from: NodeName,
}

impl WatchRequest {
    pub fn encode(&self) -> Vec<u8> {
        [&self.port.to_be_bytes()[..], &self.start.to_be_bytes(), self.from.as_bytes()].concat()
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (port, rest) = bytes.split_first_chunk()?;
        let (start, from) = rest.split_first_chunk()?;
        if from.is_empty() || from.len() > NAME_MAX {
            return None;
        }
        Some(Self { port: u16::from_be_bytes(*port), start: u64::from_be_bytes(*start), from: from.into() })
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
    pub const fn encode(self) -> &'static [u8] {
        match self {
            Self::Accepted => &[1],
            Self::Busy => &[2],
            Self::Declined => &[],
        }
    }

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
    fn a_request_has_a_port_a_start_number_and_a_name() {
        let request = WatchRequest { port: 0x9c41, start: 7, from: "ada".into() };
        let bytes = request.encode();

        assert_eq!(bytes, b"\x9c\x41\0\0\0\0\0\0\0\x07ada");
        assert_eq!(WatchRequest::decode(&bytes), Some(request));
        for len in 0..=10 {
            assert_eq!(WatchRequest::decode(&bytes[..len]), None);
        }
    }
}
