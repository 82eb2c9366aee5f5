//! TCP pings and acks with padding, which show whether a path carries full segments.

use super::message::MessageType;
use super::msgpack::write::Writer;

/// The most padding, in bytes. It fills a jumbo frame.
pub(crate) const PADDING_MAX: u16 = 9216;

/// The message that has the padding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Padded {
    /// The ping. Every peer skips the padding.
    Ping,
    /// The ack. A peer that doesn't know the request sends an ordinary one.
    Ack,
}

/// Random bytes, which neither the pool nor a tunnel can compress.
pub(crate) fn padding(len: u16) -> Vec<u8> {
    let mut bytes = vec![0; len.min(PADDING_MAX).into()];
    fastrand::Rng::with_seed(0).fill(&mut bytes);
    bytes
}

/// A ping for any node, without layers, that has or asks for `len` bytes of padding.
pub(crate) fn encode_padded_ping(seq: u32, padded: Padded, len: u16) -> Vec<u8> {
    let (key, value) = match padded {
        Padded::Ping => ("Pad", padding(len)),
        Padded::Ack => ("PadAck", len.to_be_bytes().to_vec()),
    };
    let mut out = vec![MessageType::Ping as u8];
    Writer::record(&mut out, 3).text("Node", b"").text(key, &value).unsigned("SeqNo", seq);
    out
}

/// Reads the value of `PadAck`.
pub(super) fn decode_len(value: &[u8]) -> Option<u16> {
    value.first_chunk().copied().map(u16::from_be_bytes)
}
