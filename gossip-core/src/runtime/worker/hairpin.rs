//! Lets the workers of a host behind NAT reach each other directly.
//!
//! They advertise the address of the NAT. Many NATs don't turn round a packet that comes from inside, which is called
//! hairpinning (RFC 4787, section 6). All `worker_ports` of that address lead to this host, so a local address can stand in
//! for it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::RangeInclusive;

use crate::net::address::source::source_towards;
use crate::pool::api::config::PoolConfig;
use crate::runtime::config::Config;

#[derive(Debug)]
pub(crate) struct Hairpin {
    advertised: SocketAddr,
    worker_ports: RangeInclusive<u16>,
    seed_port: u16,
    local: IpAddr,
}

impl Hairpin {
    /// `None` unless the node is a worker with an `advertise_addr`, and its pool admits a local address.
    pub(crate) fn new(config: &Config, pool: &PoolConfig, bound: &[SocketAddr]) -> Option<Self> {
        let worker_ports = config.worker_ports.clone()?;
        let advertised = SocketAddr::new(config.advertise_addr?.to_canonical(), bound.first()?.port());
        let candidates = match bound.first()?.ip() {
            ip if !ip.is_unspecified() => [Some(ip), None],
            IpAddr::V4(_) => [Some(Ipv4Addr::LOCALHOST.into()), source_towards(advertised)],
            IpAddr::V6(_) => [Some(Ipv6Addr::LOCALHOST.into()), source_towards(advertised)],
        };
        let local = candidates.into_iter().flatten().find(|ip| pool.allows(*ip))?;
        Some(Self { advertised, worker_ports, seed_port: config.bind_port, local })
    }

    /// The address that leads to `to`. This node's own port and the seed port stay as they are, so that the doctor tests
    /// the way that other hosts use.
    pub(crate) fn route(&self, to: SocketAddr) -> SocketAddr {
        self.replace(to, self.advertised.ip(), self.local)
    }

    /// The address under which the pool lists the sender of a datagram that came `from` there.
    pub(crate) fn listed(&self, from: SocketAddr) -> SocketAddr {
        self.replace(from, self.local, self.advertised.ip())
    }

    fn replace(&self, addr: SocketAddr, old: IpAddr, new: IpAddr) -> SocketAddr {
        let is_neighbour = addr.ip() == old
            && self.worker_ports.contains(&addr.port())
            && ![self.advertised.port(), self.seed_port].contains(&addr.port());
        if is_neighbour { SocketAddr::new(new, addr.port()) } else { addr }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(bound: &str, cidr: &str, to: &str) -> Option<String> {
        let config = Config {
            worker_ports: Some(7946..=7999),
            advertise_addr: Some([192, 0, 2, 1].into()),
            ..Config::default()
        };
        let pool = PoolConfig { cidrs_allowed: vec![cidr.parse().unwrap()], ..PoolConfig::lan(1) };
        let hairpin = Hairpin::new(&config, &pool, &[bound.parse().unwrap()])?;
        let routed = hairpin.route(to.parse().unwrap());
        assert_eq!(hairpin.listed(routed).to_string(), to);
        Some(routed.to_string())
    }

    #[test]
    fn only_the_ports_of_neighbours_get_a_local_address() {
        assert_eq!(route("0.0.0.0:7947", "0.0.0.0/0", "192.0.2.1:7948").unwrap(), "127.0.0.1:7948");
        assert_eq!(route("172.17.0.2:7947", "0.0.0.0/0", "192.0.2.1:7999").unwrap(), "172.17.0.2:7999");
        for other in ["192.0.2.1:7946", "192.0.2.1:7947", "192.0.2.1:8000", "192.0.2.2:7948"] {
            assert_eq!(route("0.0.0.0:7947", "0.0.0.0/0", other).unwrap(), other);
        }
    }

    #[test]
    fn an_address_that_the_neighbours_would_refuse_is_not_used() {
        assert_eq!(route("172.17.0.2:7947", "192.0.2.0/24", "192.0.2.1:7948"), None);
    }
}
