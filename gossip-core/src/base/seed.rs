//! Seeds as users write them: an endpoint, whose host may have one of the prefixes of Thanos, Loki and Mimir.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::base::compact;
use crate::base::endpoint::{Endpoint, has_port, trimmed};

/// A seed before its lookup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seed {
    /// The name, host and port, without the prefix.
    pub endpoint: Endpoint,
    /// `None` if the host's own addresses are the seeds.
    pub service: Option<ServiceQuery>,
}

/// How the targets of SRV records become addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServiceQuery {
    /// The seed has a port, which replaces those of the records.
    pub has_port: bool,
    /// `dnssrvnoa+`: each target is resolved like a seed without a prefix.
    pub by_name: bool,
}

impl Seed {
    /// Reads `[name/][dns+|dnssrv+|dnssrvnoa+]host[:port]`. The error continues a sentence that begins with the text.
    pub fn read(text: &str, default_port: u16) -> Result<Self, &'static str> {
        let (name, addr) = text.split_at(text.find('/').map_or(0, |slash| slash + 1));
        let Some((prefix, host)) = addr.split_once('+') else {
            return Ok(Self { endpoint: Endpoint::read(text, default_port)?, service: None });
        };
        let has_port = has_port(trimmed(host));
        let service = match trimmed(prefix).to_ascii_lowercase().as_str() {
            "dns" => None,
            "dnssrv" => Some(ServiceQuery { has_port, by_name: false }),
            "dnssrvnoa" => Some(ServiceQuery { has_port, by_name: true }),
            _ => return Err("has a prefix other than dns+, dnssrv+ and dnssrvnoa+"),
        };
        let endpoint = Endpoint::read(&format!("{name}{host}"), default_port)?;
        if service.is_some() && endpoint.literal().is_some() {
            return Err("has an IP address where the name of SRV records must be");
        }
        Ok(Self { endpoint, service })
    }
}

/// The host in a seed, in a form that is the same for all ways to write it.
pub(crate) fn host_of(seed: &str) -> String {
    let Ok(Seed { endpoint, .. }) = Seed::read(seed, 1) else { return seed.to_owned() };
    match endpoint.host.parse::<IpAddr>() {
        Ok(ip) => ip.to_canonical().to_string(),
        Err(_) => endpoint.host.trim_end_matches('.').to_lowercase(),
    }
}

/// The different hosts in these seeds.
pub(crate) fn hosts_of(seeds: &[String]) -> BTreeSet<String> {
    compact::collect(seeds.iter().map(|seed| host_of(seed)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_selects_the_query() {
        let service = |has_port, by_name| Some(ServiceQuery { has_port, by_name });
        for (text, endpoint, service) in [
            ("web", "web:7", None),
            ("dns+web", "web:7", None),
            ("dns+[::1]:8", "[::1]:8", None),
            ("dns+a/web", "dns+a/web:7", None),
            ("dnssrv+_g._tcp.web", "_g._tcp.web:7", service(false, false)),
            ("\u{feff} DNSSRV+_g._tcp.web.:8\r\n", "_g._tcp.web.:8", service(true, false)),
            ("bob/dnssrvnoa+web", "bob/web:7", service(false, true)),
        ] {
            let endpoint = Endpoint::read(endpoint, 1).unwrap();
            assert_eq!(Seed::read(text, 7), Ok(Seed { endpoint, service }), "{text:?}");
        }
    }

    #[test]
    fn an_invalid_seed_is_refused_with_the_reason() {
        for (text, reason) in [
            ("srv+web", "a prefix other than"),
            ("+web", "a prefix other than"),
            ("dns+", "no host"),
            ("dnssrv+10.0.0.1", "an IP address where"),
            ("dns+dnssrv+web", "a plus sign"),
        ] {
            assert!(Seed::read(text, 7).unwrap_err().contains(reason), "{text}");
        }
    }
}
