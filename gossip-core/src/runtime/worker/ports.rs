//! A node with `worker_ports`: its port, its name, and the other workers of its host.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;

use rustix::io::Errno;

use crate::base::rng::Rng;
use crate::net::address::advertise::unchecked;
use crate::net::address::source::is_here;
use crate::net::bind::is_udp_in_use;
use crate::net::error::NetError;
use crate::runtime::config::Config;

/// A worker that looks for its neighbours binds each free port for a moment. So a full range is tried again.
const PASSES: usize = 3;
const PASS_PAUSE: Duration = Duration::from_millis(10);

/// Calls `bind` with each port of the range except the seed port, until one is free. The ports ascend, unless `random`
/// seeds another order.
pub(crate) fn bind_free<T>(
    ports: &RangeInclusive<u16>,
    seed_port: u16,
    random: Option<u64>,
    bind: impl Fn(u16) -> Result<T, NetError>,
) -> Result<T, NetError> {
    let mut order: Vec<_> = ports.clone().filter(|port| *port != seed_port).collect();
    if let Some(seed) = random {
        Rng::from_seed(seed).shuffle(&mut order);
    }
    for _ in 0..PASSES {
        for &port in &order {
            match bind(port) {
                Err(error) if error.io_kind() == Some(ErrorKind::AddrInUse) => {}
                bound => return bound,
            }
        }
        std::thread::sleep(PASS_PAUSE);
    }
    Err(ports_in_use(format!(
        "all worker_ports ({}-{}) are in use; widen the range, because each process needs a port",
        ports.start(),
        ports.end()
    )))
}

/// A `bind_port` whose default `worker_ports` are far from the port `in_use`.
pub(super) fn other_port(in_use: u16) -> u16 {
    if (8000..10_000).contains(&in_use) { 10_946 } else { 8946 }
}

pub(super) fn ports_in_use(text: String) -> NetError {
    NetError::WorkerPorts { text, reason: Errno::ADDRINUSE.into() }
}

/// The other ports of the range that are in use on this host. Each worker binds its own port before it looks, so of two
/// new workers, at least one finds the other.
pub(crate) fn neighbours(
    config: &Config,
    bound: SocketAddr,
    advertised: IpAddr,
) -> Result<Vec<SocketAddr>, NetError> {
    let host = match bound.ip() {
        ip if !ip.is_unspecified() => ip,
        _ if is_here(advertised).map_err(unchecked(&[bound]))? => advertised,
        IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
    };
    let mut found = Vec::new();
    for port in config.worker_ports.clone().into_iter().flatten() {
        let addr = SocketAddr::new(host, port);
        if ![0, bound.port(), config.bind_port].contains(&port) && is_udp_in_use(addr)? {
            found.push(addr);
        }
    }
    Ok(found)
}
