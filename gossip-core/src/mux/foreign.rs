//! Recognises other protocols by their fixed fields.

use crate::base::ids::ListenerId;

/// A QUIC packet with a long header (RFC 9000, 17.2) of version 1, 2 or a draft, or a version negotiation, which
/// has version 0 and no fixed bit (RFC 8999).
pub fn is_quic(datagram: &[u8]) -> bool {
    const FORM: u8 = 0x80;
    const FIXED: u8 = 0x40;

    let &[first, v1, v2, v3, v4, id_len, ..] = datagram else { return false };
    let version_fits = match u32::from_be_bytes([v1, v2, v3, v4]) {
        0 => true,
        1 | 0x6B33_43CF | 0xFF00_0000..=0xFF00_00FF => first & FIXED != 0,
        _ => false,
    };
    first & FORM != 0 && version_fits && id_len <= 20
}

/// A DNS message (RFC 1035, 4.1.1): a query, a status request, NOTIFY or UPDATE, or the response to one. It has one
/// question, which a response may omit, and fewer than 256 records in each section.
///
/// Its first two bytes are a random id. If they are a pool's prefix, the rest still isn't gossip. The only gossip with
/// such a rest is a compound message, which is excluded here, or one of 2^42 random nonces. A bare pool has no prefix,
/// so its messages can look like this.
pub fn is_dns(datagram: &[u8]) -> bool {
    const RESPONSE: u8 = 0x80;
    // As flags, it is a query that is both authoritative and truncated.
    const COMPOUND: u8 = 7;

    let &[_, _, flags, _, 0, questions, 0, _, 0, _, 0, _, ref rest @ ..] = datagram else { return false };
    let is_whole = match questions {
        0 => flags & RESPONSE != 0,
        // The first label of a name has at most 63 bytes.
        1 => matches!(rest, [0..=63, ..]),
        _ => false,
    };
    is_whole && matches!((flags & !RESPONSE) >> 3, 0 | 2 | 4 | 5) && flags != COMPOUND
}

/// RFC 8489, section 5.
pub fn is_stun(datagram: &[u8]) -> bool {
    const HEADER: usize = 20;

    let &[first, _, _, length, 0x21, 0x12, 0xA4, 0x42, ..] = datagram else { return false };
    first & 0xC0 == 0 && length % 4 == 0 && datagram.len() >= HEADER
}

/// A handshake initiation of WireGuard. Its other messages never look like memberlist.
pub fn is_wireguard(datagram: &[u8]) -> bool {
    datagram.len() == 148 && datagram.starts_with(&[1, 0, 0, 0])
}

/// The known protocol whose connections begin with the bytes of `id`. A listener with this id would receive them
/// instead of the native listener.
pub fn known_protocol(id: ListenerId) -> Option<&'static str> {
    match id.prefix() {
        [0x16, 0x03] => Some("TLS"),
        // GET, POST, PRI (HTTP/2), SSH...
        [first, second] if first.is_ascii_graphic() && second.is_ascii_graphic() => Some("text protocols"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dns_is_known_by_opcode_and_counts() {
        let cases: [(&[u8], bool); 12] = [
            (b"id\x01\x20\0\x01\0\0\0\0\0\x01\x03web", true), // dig's query
            (b"id\0\0\0\x01\0\0\0\0\0\0\0\0\x02", true),      // the root, without recursion
            (b"id\x87\x80\0\x01\0\xC8\0\x02\0\x03\x3Fa", true), // a truncated response
            (b"id\x24\0\0\x01\0\x01\0\0\0\0\x03web", true),   // NOTIFY
            (b"id\xA8\0\0\x01\0\0\0\x01\0\0\x03web", true),   // the response to an UPDATE
            (b"id\x81\x01\0\0\0\0\0\0\0\0", true),            // a format error
            (b"id\0\0\0\0\0\0\0\0\0\0\0", false),             // a query without a question
            (b"id\x01\0\0\x01\0\0\0\0\0\0", false),           // the question is missing
            (b"id\x01\0\0\x01\0\0\0\0\0\0\x40a", false),      // no such label
            (b"id\x07\x04\0\x01\0\x02\0\x02\0\x02\x08a", false), // a compound of four user messages
            (b"id\x08\0\0\x01\0\0\0\0\0\0\x03web", false),    // a user message
            (b"id\xC8\0\0\x01\0\0\0\0\0\0\x03web", false),    // a message of the map
        ];

        for (datagram, is) in cases {
            assert_eq!(is_dns(datagram), is, "{datagram:02x?}");
        }
    }

    #[test]
    fn quic_is_known_by_form_bit_fixed_bit_and_version() {
        let cases: [(&[u8], bool); 9] = [
            (&[0xFE, 0, 0, 0, 1, 8, 1, 2], true),              // v1
            (&[0xFE, 0x6B, 0x33, 0x43, 0xCF, 20, 1, 2], true), // v2
            (&[0xF4, 0xFF, 0, 0, 29, 4], true),                // draft 29
            (&[0x80, 0, 0, 0, 0, 0], true),                    // version negotiation
            (&[0xFE, 0, 0, 0, 1, 21], false),                  // no such connection id
            (&[0xBE, 0, 0, 0, 1, 8], false),                   // fixed bit clear
            (&[0x7E, 0, 0, 0, 1, 8], false),                   // short header
            (&[0xFE, 0, 0, 0, 2, 8], false),                   // no such version
            (&[0xFE, 0, 0, 0, 1], false),                      // too short
        ];

        for (datagram, is) in cases {
            assert_eq!(is_quic(datagram), is, "{datagram:02x?}");
        }
    }
}
