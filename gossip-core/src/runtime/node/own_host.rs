//! Finds the addresses of this host for a pool that must keep to it, and refuses settings that name another host.

use std::net::{IpAddr, SocketAddr};

use crate::base::config_error::ConfigError;
use crate::base::networks::OwnHost;
use crate::base::seed::Seed;
use crate::net::address::advertise::{Preference, own_addrs};
use crate::net::failure::is_inconclusive;
use crate::pool::api::config::PoolConfig;
use crate::pool::exchange::Broken;
use crate::runtime::config::Config;

/// The addresses of all interfaces. `None` if they are unknown for now, as when no file descriptor is free.
pub(crate) fn addresses(bound: &[SocketAddr]) -> Option<Vec<IpAddr>> {
    match if_addrs::get_if_addrs() {
        Ok(interfaces) => Some(interfaces.iter().map(if_addrs::Interface::ip).collect()),
        Err(error) if is_inconclusive(&error) => None,
        // A sandbox may forbid the list. The sockets and the default routes still show the addresses that matter.
        Err(_) => {
            let routed = own_addrs(bound, Preference::default()).unwrap_or_default();
            Some(routed.iter().map(|addr| addr.ip).chain(bound.iter().map(SocketAddr::ip)).collect())
        }
    }
}

/// Refuses the settings of a pool that keeps to its host if they name another one.
pub(super) fn check_settings(
    node: &Config,
    pool: &PoolConfig,
    bound: &[SocketAddr],
) -> Result<(), ConfigError> {
    check_seeds(&pool.seeds, bound)?;
    match node.advertise_addr {
        Some(ip) if is_elsewhere(ip, bound) => Err(refusal("advertise_addr", ip.to_string())),
        _ => Ok(()),
    }
}

pub(crate) fn check_seeds(seeds: &[String], bound: &[SocketAddr]) -> Result<(), ConfigError> {
    match seed_elsewhere(seeds, bound) {
        Some(seed) => Err(refusal("seeds", format!("{seed:?}"))),
        None => Ok(()),
    }
}

/// The first seed that is the address of another host. The driver judges a name when it has been resolved.
pub(crate) fn seed_elsewhere<'a>(seeds: &'a [String], bound: &[SocketAddr]) -> Option<&'a String> {
    let address = |seed: &str| Seed::read(seed, 1).ok()?.endpoint.literal();
    seeds.iter().find(|seed| address(seed).is_some_and(|addr| is_elsewhere(addr.ip(), bound)))
}

fn is_elsewhere(ip: IpAddr, bound: &[SocketAddr]) -> bool {
    !OwnHost::default().contains(ip) && addresses(bound).is_some_and(|own| !OwnHost::new(own).contains(ip))
}

fn refusal(field: &'static str, value: String) -> ConfigError {
    ConfigError::new(field, value, format!("but {}", Broken::OTHER_HOST))
}
