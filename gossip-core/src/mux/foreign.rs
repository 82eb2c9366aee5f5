//! Recognises other protocols by their fixed fields. A DNS query has none: it begins with a random id, which may
//! look like a memberlist message. So programs with such datagrams cannot have a bare pool.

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
