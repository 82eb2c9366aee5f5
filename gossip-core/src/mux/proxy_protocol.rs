//! Recognises the header that a load balancer with the PROXY protocol puts before the bytes of its client
//! (HAProxy's `proxy-protocol.txt`, sections 2.1 and 2.2). The port doesn't accept gossip behind it, but warns.

const VERSION_1: &[u8] = b"PROXY ";
const VERSION_2: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";

/// The bytes that follow a complete header at the beginning of `first`.
pub fn after_header(first: &[u8]) -> Option<&[u8]> {
    if let Some(rest) = first.strip_prefix(VERSION_2) {
        let (&[_version, _family, high, low], rest) = rest.split_first_chunk()?;
        return rest.get(usize::from(u16::from_be_bytes([high, low]))..);
    }
    let rest = first.strip_prefix(VERSION_1)?;
    let end = rest.windows(2).position(|pair| pair == b"\r\n")?;
    rest.get(end + 2..)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_are_known_once_they_are_complete() {
        let text = b"PROXY TCP4 192.0.2.1 192.0.2.2 40000 7946\r\n".to_vec();
        let binary = [VERSION_2, &[0x21, 0x11, 0, 12], &[7; 12]].concat();
        for header in [text, binary] {
            assert_eq!(after_header(&header), Some(&b""[..]));
            assert_eq!(after_header(&[&header, &b"\xfe\x01\r\n"[..]].concat()), Some(&b"\xfe\x01\r\n"[..]));
            assert!((0..header.len()).all(|len| after_header(&header[..len]).is_none()));
        }
        assert_eq!(after_header(b"GET / HTTP/1.1\r\n\r\n"), None);
    }
}
