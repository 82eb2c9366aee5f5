//! Networks as people write them: `10.0.0.0/8`, `fd00::/8`.

use std::net::IpAddr;

use ipnet::IpNet;
use thiserror::Error;

use crate::base::compact;

/// Some of the texts are not valid networks.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{} {} such as 10.0.0.0/8", quoted(.invalid), if .invalid.len() == 1 { "is not a network" } else { "are not networks" })]
pub struct InvalidNetworks {
    /// The valid networks.
    pub valid: Vec<IpNet>,
    /// The invalid texts, unchanged.
    pub invalid: Vec<String>,
}

/// Parses networks and ignores spaces around them. An empty list is valid. Go: `ParseCIDRs`.
pub fn parse_cidrs<S: AsRef<str>>(texts: &[S]) -> Result<Vec<IpNet>, InvalidNetworks> {
    let mut valid = Vec::new();
    let mut invalid = Vec::new();
    for text in texts.iter().map(AsRef::as_ref) {
        match text.trim().parse() {
            Ok(network) => valid.push(network),
            Err(_) => invalid.push(text.to_owned()),
        }
    }
    if invalid.is_empty() { Ok(valid) } else { Err(InvalidNetworks { valid, invalid }) }
}

/// A set of networks with logarithmic lookup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Networks {
    /// Sorted and disjoint.
    list: Vec<IpNet>,
}

impl Networks {
    /// Creates the union of `networks`.
    pub fn new(networks: &[IpNet]) -> Self {
        let mut list = IpNet::aggregate(&networks.to_vec());
        compact::sort_by_key(&mut list, IpNet::network);
        Self { list }
    }

    /// Whether the set has no network.
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Whether `ip` is in one of the networks.
    pub fn contains(&self, ip: IpAddr) -> bool {
        let after = self.list.partition_point(|network| network.network() <= ip);
        let last = after.checked_sub(1).and_then(|last| self.list.get(last));
        last.is_some_and(|network| network.contains(&ip))
    }
}

/// The addresses that lead to this host: loopback, and those of its interfaces.
#[derive(Debug, Clone, Default)]
pub struct OwnHost {
    /// Sorted.
    interfaces: Vec<IpAddr>,
}

impl OwnHost {
    /// Takes the addresses of the interfaces, in any order.
    pub fn new(mut interfaces: Vec<IpAddr>) -> Self {
        compact::sort_by_key(&mut interfaces, |ip| *ip);
        Self { interfaces }
    }

    /// A packet for the wildcard stays on the host too.
    #[inline]
    pub fn contains(&self, ip: IpAddr) -> bool {
        let ip = ip.to_canonical();
        ip.is_loopback() || ip.is_unspecified() || self.interfaces.binary_search(&ip).is_ok()
    }
}

fn quoted(texts: &[String]) -> String {
    texts.iter().map(|text| format!("{text:?}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_of_both_families_and_an_empty_list_are_parsed() {
        let networks = parse_cidrs(&[" 10.0.0.0/8", "fd00::/8 "]).unwrap();

        assert!(networks[0].contains(&"10.1.2.3".parse::<IpAddr>().unwrap()));
        assert!(networks[1].contains(&"fd12::1".parse::<IpAddr>().unwrap()));
        assert_eq!(parse_cidrs::<&str>(&[]), Ok(vec![]));
    }

    #[test]
    fn an_address_is_found_in_any_of_many_networks() {
        let mut rng = crate::base::rng::Rng::from_seed(1);
        let mut ip = || IpAddr::from([10, 0, rng.below(4) as u8, rng.below(256) as u8]);
        let nets = [30, 32, 28, 24, 31, 32].iter().cycle().take(40);
        let mut networks: Vec<_> = nets.map(|length| IpNet::new(ip(), *length).unwrap()).collect();
        networks.extend(["fd00::/8", "192.168.0.0/16"].map(|text| text.parse::<IpNet>().unwrap()));
        let others =
            ["fd00::1", "fe80::1", "::1", "0.0.0.0", "192.168.3.4", "192.169.0.0", "255.255.255.255"];
        let all = Networks::new(&networks);

        for ip in others.map(|text| text.parse().unwrap()).into_iter().chain((0..999).map(|_| ip())) {
            assert_eq!(all.contains(ip), networks.iter().any(|network| network.contains(&ip)), "{ip}");
        }
        assert!(Networks::new(&[]).is_empty());
    }

    #[test]
    fn the_error_lists_the_invalid_texts_and_the_valid_networks() {
        let error = parse_cidrs(&["10.0.0.0/40", "10.0.0.0/8", "10.0.0.1"]).unwrap_err();

        assert_eq!(error.valid, ["10.0.0.0/8".parse().unwrap()]);
        assert_eq!(error.to_string(), r#""10.0.0.0/40", "10.0.0.1" are not networks such as 10.0.0.0/8"#);
        let one = parse_cidrs(&["everyone"]).unwrap_err().to_string();
        assert_eq!(one, r#""everyone" is not a network such as 10.0.0.0/8"#);
    }
}
