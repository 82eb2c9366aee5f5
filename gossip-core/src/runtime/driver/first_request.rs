//! Keeps the first request on an outbound connection until a member responds.
//!
//! A port passes a connection to its application if nothing arrives within `sniff_timeout`, for protocols in which the
//! server speaks first. Packet loss can delay a request for longer than that. The application then responds to it or
//! closes the connection, so the request is repeated once.

use std::time::Duration;

use bytes::Bytes;

use crate::wire::message::MessageType;

/// TCP retransmits no earlier than this (Linux: `TCP_RTO_MIN`), so a faster response rules out packet loss.
const LATE: Duration = Duration::from_millis(200);

/// How many bytes of another protocol's response the error shows.
const SHOWN: usize = 40;

/// The request on a connection.
#[derive(Debug, Default)]
pub(crate) enum FirstRequest {
    /// The connection is inbound, or a member has responded.
    #[default]
    Settled,
    /// Sent once.
    Made(Bytes),
    /// Sent again, on a new connection.
    Repeated(Bytes),
}

impl FirstRequest {
    /// Keeps `bytes` if they are the first that are written.
    pub(crate) fn begin(&mut self, bytes: &Bytes) {
        if let Self::Made(request) = self
            && request.is_empty()
        {
            request.clone_from(bytes);
        }
    }

    /// The bytes to write first on a new connection.
    pub(crate) fn repeated(&self) -> Bytes {
        if let Self::Repeated(request) = self { request.clone() } else { Bytes::new() }
    }

    /// Marks the request as repeated. Returns false if it can't be repeated.
    pub(crate) fn repeat(&mut self) -> bool {
        match std::mem::take(self) {
            Self::Made(request) if !request.is_empty() => {
                *self = Self::Repeated(request);
                true
            }
            _ => false,
        }
    }

    /// Whether the request may have arrived too late, on a connection that has been open for `age`.
    pub(crate) fn may_be_late(&self, age: Duration, rtt: Duration) -> bool {
        matches!(self, Self::Made(_)) && age >= LATE + rtt.min(LATE)
    }

    /// Returns the start of a response if it belongs to another protocol.
    pub(crate) fn foreign(&self, answer: &[u8]) -> Option<String> {
        use MessageType::{Ack, Compress, Encrypt, Err, HasLabel, PushPull};

        if let Self::Settled = self {
            return None;
        }
        match MessageType::from_byte(*answer.first()?) {
            Some(Ack | Compress | Encrypt | Err | HasLabel | PushPull) => None,
            _ => Some(answer.get(..SHOWN).unwrap_or(answer).escape_ascii().to_string()),
        }
    }
}
