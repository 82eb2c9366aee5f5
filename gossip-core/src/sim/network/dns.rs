//! The name servers of a simulation.

use std::net::SocketAddr;
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::endpoint::Endpoint;
use crate::base::seed::Seed;
use crate::pool::api::joined::SeedError;
use crate::sim::network::fabric::Fabric;

/// How long the name servers take to answer.
pub(crate) const LOOKUP: Duration = Duration::from_millis(10);

/// Returns the addresses of `seeds`, and an error for each seed without any.
pub(crate) fn resolve(fabric: &Fabric, seeds: &[String], default_port: u16) -> (Vec<Target>, Vec<SeedError>) {
    let mut targets = Vec::new();
    let mut unresolved = Vec::new();
    for seed in seeds {
        let known = targets.len();
        if let Ok(Seed { endpoint: Endpoint { name, host, port }, .. }) = Seed::read(seed, default_port) {
            if let Ok(ip) = host.parse() {
                targets.push(Target { name, addr: SocketAddr::new(ip, port) });
            } else if let Some(addrs) = fabric.dns.get(&host) {
                targets.extend(addrs.iter().map(|&addr| Target { name: name.clone(), addr }));
            }
        }
        if targets.len() == known {
            let reason = "the name has no address in the simulation".to_owned();
            unresolved.push(SeedError { seed: seed.clone(), reason, exchange: None });
        }
    }
    (targets, unresolved)
}
