//! Chooses the source address of outgoing traffic.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::{fs, io};

use gossip_os::{Own, prefer_stable_source, use_linux};
use if_addrs::{IfAddr, Interface};
use ipnet::{IpNet, Ipv6Net};
use rustix::io::Errno;

/// The most destinations in the cache of [`AdvertisedSource`].
const REMEMBERED: usize = 4096;

/// The source address of the route to `to`, if there is one. Nothing is sent.
pub fn source_towards(to: SocketAddr) -> Option<IpAddr> {
    route_source(to, false)
}

fn route_source(mut to: SocketAddr, is_stable: bool) -> Option<IpAddr> {
    let any: IpAddr = match to {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = Own::open(|| UdpSocket::bind((any, 0))).ok()?;
    if to.is_ipv6() && is_stable {
        prefer_stable_source(&socket);
    }
    // Port 0 is not a valid destination.
    to.set_port(to.port().max(1));
    socket.connect(to).ok()?;
    socket.local_addr().ok().map(|addr| addr.ip()).filter(|ip| !ip.is_unspecified())
}

/// Whether this host has the address `ip`, as far as can be known.
pub fn is_here(ip: IpAddr) -> bool {
    // Running out of file descriptors doesn't mean that the address is gone.
    try_is_here(ip).unwrap_or(true)
}

/// `None` if the check fails.
fn try_is_here(ip: IpAddr) -> Option<bool> {
    if ip.is_loopback() {
        return Some(true);
    }
    match Own::open(|| UdpSocket::bind((ip, 0))) {
        Err(error) => {
            let is_elsewhere = error.kind() == io::ErrorKind::AddrNotAvailable
                || error.raw_os_error() == Some(Errno::AFNOSUPPORT.raw_os_error());
            is_elsewhere.then_some(false)
        }
        // With `ip_nonlocal_bind`, as hosts with floating addresses set it, binding to any address succeeds.
        Ok(_) if binds_any(ip) => {
            Some(if_addrs::get_if_addrs().ok()?.iter().any(|interface| interface.ip() == ip))
        }
        Ok(_) => Some(true),
    }
}

/// Whether Linux allows binding to addresses that this host doesn't have.
fn binds_any(ip: IpAddr) -> bool {
    let version = if ip.is_ipv4() { "ipv4" } else { "ipv6" };
    let setting = fs::read_to_string(format!("/proc/sys/net/{version}/ip_nonlocal_bind"));
    setting.is_ok_and(|text| text.trim() != "0")
}

/// Replaces a temporary IPv6 address (RFC 8981), which expires within days, by a stable one in the same network.
pub fn stable(ip: IpAddr) -> IpAddr {
    let IpAddr::V6(v6) = ip else { return ip };
    if !use_linux() {
        // There is no table, so ask for the route to a neighbour. Temporary addresses are always in a /64.
        let source = route_source((Ipv6Addr::from_bits(v6.to_bits() ^ 1), 0).into(), true);
        return source.filter(|source| IpNet::new_assert(ip, 64).contains(source)).unwrap_or(ip);
    }
    let table = fs::read_to_string("/proc/net/if_inet6").unwrap_or_default();
    replace_temporary(v6, &table).map_or(ip, IpAddr::V6)
}

/// Each line of `table` has the address, interface index, prefix length, scope and flags in hexadecimal, then the name
/// of the interface.
fn replace_temporary(ip: Ipv6Addr, table: &str) -> Option<Ipv6Addr> {
    // The values of `IFA_F_*` in linux/if_addr.h.
    const TEMPORARY: u8 = 0x01;
    const UNUSABLE: u8 = 0x08 | 0x20 | 0x40;

    let known = table.lines().filter_map(|line| {
        let fields: Vec<_> = line.split_whitespace().collect();
        let [addr, device, length, _, flags, _] = fields[..] else { return None };
        let length = u8::from_str_radix(length, 16).ok()?;
        let flags = u8::from_str_radix(flags, 16).ok()?;
        let addr = Ipv6Addr::from_bits(u128::from_str_radix(addr, 16).ok()?);
        Some((Ipv6Net::new(addr, length).ok()?, device, flags))
    });
    let (temporary, device, _) =
        known.clone().find(|(net, _, flags)| net.addr() == ip && flags & TEMPORARY != 0)?;
    let mut stable = known.filter(|(net, on, flags)| {
        *on == device && net.trunc() == temporary.trunc() && flags & (TEMPORARY | UNUSABLE) == 0
    });
    Some(stable.next()?.0.addr())
}

/// Uses the advertised address as the source, because peers and firewalls recognise the node by it.
///
/// This applies only if the kernel would choose another address of the same interface or network, or if the destination
/// is local. On other routes the advertised address might be filtered.
#[derive(Debug, Clone)]
pub struct AdvertisedSource {
    advertised: IpAddr,
    /// The addresses that it may replace.
    siblings: Vec<IpAddr>,
    /// The kernel never chooses such an address by itself.
    is_on_loopback: bool,
    /// Whether the system would send from another address, by destination.
    needed: HashMap<IpAddr, bool>,
}

impl AdvertisedSource {
    /// `None` if the port has no other source address, or the advertised one isn't local. Errors are temporary.
    pub fn new(advertised: IpAddr, bound: &[SocketAddr]) -> io::Result<Option<Self>> {
        let same_family = bound.iter().map(SocketAddr::ip).filter(|ip| ip.is_ipv4() == advertised.is_ipv4());
        let has_others = same_family.clone().count() > 1 || same_family.clone().any(|ip| ip.is_unspecified());
        Ok(if has_others { Self::among(advertised, &if_addrs::get_if_addrs()?) } else { None })
    }

    fn among(advertised: IpAddr, interfaces: &[Interface]) -> Option<Self> {
        let same_family =
            || interfaces.iter().filter(|interface| interface.ip().is_ipv4() == advertised.is_ipv4());
        // Linux has all of 127.0.0.0/8, but lists only one address.
        let has_it = |interface: &&Interface| {
            interface.ip() == advertised
                || interface.is_loopback() && advertised.is_loopback() && advertised.is_ipv4()
        };
        let device = same_family().find(has_it)?;
        let others = same_family().filter(|other| other.ip() != advertised);
        if !others.clone().any(|other| advertised.is_loopback() || !other.is_loopback()) {
            return None;
        }
        let is_sibling =
            |other: &&Interface| other.name == device.name || network(device).contains(&other.ip());
        Some(Self {
            advertised,
            siblings: others.filter(is_sibling).map(Interface::ip).collect(),
            is_on_loopback: !advertised.is_loopback()
                && interfaces.iter().any(|other| other.name == device.name && other.is_loopback()),
            needed: HashMap::new(),
        })
    }

    /// The address to send to `to` from, if the kernel would choose another one.
    pub fn towards(&mut self, to: SocketAddr) -> Option<IpAddr> {
        let is_needed = match self.needed.get(&to.ip()) {
            Some(known) => *known,
            None => {
                // A failure (no route, no free file descriptor) isn't cached.
                let is_needed = self.is_needed(to)?;
                if self.needed.len() >= REMEMBERED {
                    self.needed.clear();
                }
                self.needed.insert(to.ip(), is_needed);
                is_needed
            }
        };
        is_needed.then_some(self.advertised)
    }

    fn is_needed(&self, to: SocketAddr) -> Option<bool> {
        let source = source_towards(to)?;
        let is_sibling = self.is_on_loopback || self.siblings.contains(&source);
        Some(source != self.advertised && (is_sibling || try_is_here(to.ip())?))
    }
}

pub(in crate::net) fn network(interface: &Interface) -> IpNet {
    let prefix_len = match &interface.addr {
        IfAddr::V4(addr) => addr.prefixlen,
        IfAddr::V6(addr) => addr.prefixlen,
    };
    IpNet::new(interface.ip(), prefix_len).unwrap_or_else(|_| interface.ip().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
    fn a_second_address_of_an_interface_is_the_source_where_the_first_one_would_be() {
        let second: IpAddr = [127, 0, 0, 2].into();

        let mut source = AdvertisedSource::new(second, &["0.0.0.0:1".parse().unwrap()]).unwrap().unwrap();

        assert_eq!(source.towards("127.0.0.1:9".parse().unwrap()), Some(second));
    }

    #[test]
    fn a_stable_address_replaces_a_temporary_one() {
        let table = "\
            fd000000000000000000000000000abc 02 40 00 01     eth0\n\
            fe800000000000000000000000000001 02 40 20 80     eth0\n\
            fd000000000000000000000000000002 03 40 00 80     eth1\n\
            fd000000000000000000000000000003 02 40 00 a0     eth0\n\
            fd000000000000000000000000000004 02 40 00 80     eth0\n";
        let ip = |text: &str| text.parse().unwrap();

        assert_eq!(replace_temporary(ip("fd00::abc"), table), Some(ip("fd00::4")));
        assert_eq!(replace_temporary(ip("fd00::2"), table), None);
        assert_eq!(replace_temporary(ip("fd00::abc"), &table[..53]), None);
    }

    #[test]
    fn an_address_of_another_host_is_not_a_source() {
        let none = AdvertisedSource::new([192, 0, 2, 1].into(), &["0.0.0.0:1".parse().unwrap()]);

        assert!(none.unwrap().is_none());
    }
}
