//! Addresses as users write them: `host`, `host:port`, `[v6]:port`, `v6`, `name/host:port`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use crate::base::name::NodeName;

/// An address before its lookup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The node's name, if the text gives it.
    pub name: Option<NodeName>,
    /// An IP address, or a name to look up; never empty.
    pub host: String,
    /// The port, given or default.
    pub port: u16,
}

impl Endpoint {
    /// Reads `[name/]host[:port]`, like Go's `resolveAddr`. Space around it, a line end or a byte order mark are
    /// ignored. The error continues a sentence that begins with the text.
    pub fn read(text: &str, default_port: u16) -> Result<Self, &'static str> {
        let text = trimmed(text);
        let (name, addr) = match text.split_once('/') {
            Some(("", _)) => return Err("has an empty node name before the slash"),
            Some((name, addr)) => (Some(name.into()), trimmed(addr)),
            None => (None, text),
        };
        if addr.contains(|letter: char| letter == ';' || letter.is_whitespace()) {
            return Err("has a space or a semicolon inside; several hosts are separated by commas");
        }
        if addr.ends_with(":7946") && addr.parse::<Ipv6Addr>().is_ok() {
            // Probably the default port, not the end of the address.
            return Err("has a port after an IPv6 address without brackets, as in [::1]:7946");
        }
        let full = ensure_port(addr, default_port);
        let (host, port) = split_host_port(&full).ok_or("is not host:port")?;
        let port = port.parse().map_err(|_| "has a port that is not a number from 0 to 65535")?;
        if host.is_empty() {
            return Err("has no host");
        }
        check_host(host)?;
        Ok(Self { name, host: host.into(), port })
    }

    /// The address, if the host is an IP address and needs no lookup.
    pub fn literal(&self) -> Option<SocketAddr> {
        match self.host.parse::<IpAddr>() {
            Ok(ip) => Some(SocketAddr::new(ip.to_canonical(), self.port)),
            // With a numeric scope: fe80::1%2.
            Err(_) if self.host.contains(':') => format!("[{}]:{}", self.host, self.port).parse().ok(),
            Err(_) => None,
        }
    }
}

pub(super) fn trimmed(text: &str) -> &str {
    text.trim_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}')
}

/// Accepts only IP addresses and host names (RFC 1123, section 2.1). Names may contain underscores, as
/// container names do, and letters of any script.
fn check_host(host: &str) -> Result<(), &'static str> {
    let (ip, _scope) = host.split_once('%').filter(|_| host.contains(':')).unwrap_or((host, ""));
    match ip.parse::<IpAddr>().map(|ip| ip.to_canonical()) {
        Ok(ip) if ip.is_multicast() || ip == Ipv4Addr::BROADCAST => {
            return Err("has a multicast or broadcast address");
        }
        Ok(_) => return Ok(()),
        Err(_) if host.contains(':') => return Err("has an invalid IPv6 address"),
        Err(_) => {}
    }
    if host.contains('+') {
        return Err("has a plus sign in its host name; only a seed may have a prefix such as dnssrv+");
    }
    let mut labels = host.strip_suffix('.').unwrap_or(host).split('.');
    let is_known = |letter: char| letter.is_alphanumeric() || letter == '-' || letter == '_';
    if !labels.clone().all(|label| label.chars().all(is_known)) {
        return Err("has an invalid character in its host name");
    }
    if host.len() > 254 || !labels.clone().all(|label| (1..=63).contains(&label.len())) {
        return Err("has a host name with an empty or too long part");
    }
    if host.starts_with('-') {
        return Err("has an option where an IP address or a host name must be");
    }
    // Resolvers turn 24 into 0.0.0.24, and 0x1f into 0.0.0.31.
    let last = labels.next_back().unwrap_or_default();
    let hex = last.strip_prefix("0x").or_else(|| last.strip_prefix("0X"));
    let is_number = last.bytes().all(|digit| digit.is_ascii_digit())
        || hex.is_some_and(|hex| hex.bytes().all(|digit| digit.is_ascii_hexdigit()));
    if is_number { Err("has a number where an IP address or a host name must be") } else { Ok(()) }
}

/// Go: `hasPort`.
pub(super) fn has_port(addr: &str) -> bool {
    match addr.rfind('[') {
        Some(0) => addr.rfind(']').is_some_and(|end| addr.rfind(':') > Some(end)),
        _ => addr.matches(':').count() == 1,
    }
}

/// Go: `ensurePort`.
fn ensure_port(addr: &str, default_port: u16) -> String {
    if has_port(addr) {
        return addr.into();
    }
    let host = addr.trim_matches(['[', ']']);
    if host.contains(':') { format!("[{host}]:{default_port}") } else { format!("{host}:{default_port}") }
}

/// Go: `net.SplitHostPort`.
fn split_host_port(addr: &str) -> Option<(&str, &str)> {
    let (host, port) = addr.rsplit_once(':')?;
    let host = match host.strip_prefix('[') {
        Some(inner) => inner.strip_suffix(']')?,
        None if host.contains(':') => return None,
        None => host,
    };
    let is_plain = !host.contains(['[', ']']) && !port.contains(['[', ']']);
    is_plain.then_some((host, port))
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn space_around_an_endpoint_is_ignored() {
        for text in ["h:7\n", " h:7", "\th:7\r\n", "\u{feff}h:7", "\u{a0}h:7 "] {
            let read = Endpoint::read(text, 1);
            assert_eq!(read, Ok(Endpoint { name: None, host: "h".into(), port: 7 }), "{text:?}");
        }
        assert_eq!(Endpoint::read("n1/ 10.0.0.1 ", 7).unwrap().host, "10.0.0.1");
    }

    #[test]
    fn only_valid_hosts_are_accepted() {
        let hosts = "a a. web-1.example.com my_service xn--bcher-kva.example b\u{fc}cher.example 3com.com 10.0.0.1 ::1 \
            [::1]:80 fe80::1%eth0 [fe80::1%2]:7946 n1/fd00::5 [fd00::1:7946] 4a 0xy";
        let others = "10.0.0.0/24 fd00::/64 10.0.0.256 10.0.0 24 127.0x1 0x7f000001 --seeds a,b http://a:80 * a..b .a a@b \
            \"a\" <ip> $SEED fd00::1::2 fd00::1:7946 224.0.0.1 255.255.255.255:80 ff02::1 a\0";
        let with_space = [
            "10.0.0.1 10.0.0.2",
            "10.0.0.1;10.0.0.2",
            "10.0.0.1\n10.0.0.2",
            "provider=aws tag_key=x",
            "{{ seed }}",
            "10.0.0.1: 7946",
        ];

        for host in hosts.split(' ') {
            assert!(Endpoint::read(host, 1).is_ok(), "{host}");
        }
        for text in others.split(' ').chain(with_space) {
            assert!(Endpoint::read(text, 1).is_err(), "{text:?}");
        }
    }

    #[test]
    fn a_missing_port_is_added_as_in_go() {
        let file: Value = serde_json::from_str(include_str!("../../tests/vectors/math.json")).unwrap();
        let vectors = file["vectors"].as_array().unwrap();
        let mut chosen = vectors.iter().filter(|vector| vector["type"] == "hasPort+ensurePort").peekable();
        assert!(chosen.peek().is_some());
        for vector in chosen {
            let addr = vector["params"]["addr"].as_str().unwrap();
            let expected = &vector["expect"]["result"];

            assert_eq!(has_port(addr), expected["hasPort"], "{addr}");
            assert_eq!(ensure_port(addr, 7946), expected["ensurePort"].as_str().unwrap(), "{addr}");
        }
    }
}
