//! Whether bytes without a prefix look like memberlist, for the bare pool. The application gets all others, so
//! the checks are narrow: a msgpack map follows most message types, and encrypted datagrams have a minimum length.

use super::foreign;
use super::prefix::LABEL;
use crate::base::ids::PoolId;

/// Bytes of version, nonce and tag (Go: `encryptOverhead`).
const MIN_ENCRYPTED: usize = 29;

/// Whether a connection that begins with `seen` may be memberlist. A single byte may not suffice to exclude it.
pub fn is_stream(seen: &[u8]) -> bool {
    let Some((&first, rest)) = seen.split_first() else { return false };
    let second = rest.first().copied();
    match first {
        // ping, push/pull, user, compress
        0 | 6 | 8 | 9 => second.is_none_or(is_map),
        // encrypt: a length below 32 MiB follows, so its first byte is 0 or 1
        10 => second.is_none_or(|second| second <= 1),
        LABEL => second.is_none_or(|second| second > 0),
        _ => false,
    }
}

/// Whether a datagram may be one of memberlist's, judging by its first bytes.
pub fn is_datagram(datagram: &[u8]) -> bool {
    let &[first, second, ..] = datagram else { return false };
    if foreign::is_stun(datagram) || foreign::is_wireguard(datagram) || foreign::is_quic(datagram) {
        return false;
    }
    match first {
        // ping and indirect ping, or encryption version 0 or 1
        0 | 1 => is_map(second) || datagram.len() >= MIN_ENCRYPTED,
        // ack, suspect, alive, dead, compress, nack
        2..=5 | 9 | 11 => is_map(second),
        // compound, user, has-CRC
        7 | 8 | 12 => true,
        LABEL => second > 0,
        _ => false,
    }
}

/// Whether a connection begins like a pool's prefix, but can't be gossip. With no further byte, it still may be.
pub(crate) fn is_false_prefix_stream(seen: &[u8]) -> bool {
    matches!(seen, [PoolId::MAGIC, _, rest @ ..] if !rest.is_empty() && !is_stream(rest))
}

/// The same for a datagram.
pub(crate) fn is_false_prefix_datagram(datagram: &[u8]) -> bool {
    match datagram {
        // A user message, which may be empty, and a message of the map.
        [PoolId::MAGIC, _, 8 | 200, ..] => false,
        [PoolId::MAGIC, _, rest @ ..] => !is_datagram(rest),
        _ => false,
    }
}

/// fixmap, map16 or map32.
fn is_map(byte: u8) -> bool {
    matches!(byte, 0x80..=0x8F | 0xDE | 0xDF)
}
