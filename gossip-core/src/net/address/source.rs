//! Chooses the source address of outgoing traffic.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::{fs, io};

use gossip_os::{Own, prefer_stable_source, use_linux};
use if_addrs::{IfAddr, Interface};
use ipnet::{IpNet, Ipv6Net};
use rustix::io::Errno;

use crate::net::failure::{answer, is_inconclusive};

/// The most destinations in the cache of [`AdvertisedSource`].
const REMEMBERED: usize = 4096;

/// The source address of the route to `to`, if one is found. Nothing is sent.
pub fn source_towards(to: SocketAddr) -> Option<IpAddr> {
    try_source_towards(to).ok().flatten()
}

/// Like [`source_towards`], but `None` means that there is no route.
pub(super) fn try_source_towards(to: SocketAddr) -> io::Result<Option<IpAddr>> {
    route_source(to, false)
}

fn route_source(mut to: SocketAddr, is_stable: bool) -> io::Result<Option<IpAddr>> {
    let any: IpAddr = match to {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let Ok(socket) = bind_any_port(any)? else { return Ok(None) };
    if to.is_ipv6() && is_stable {
        prefer_stable_source(&socket);
    }
    // Port 0 is not a valid destination.
    to.set_port(to.port().max(1));
    let source = answer(socket.connect(to).and_then(|()| socket.local_addr()))?;
    Ok(source.map(|addr| addr.ip()).filter(|ip| !ip.is_unspecified()))
}

/// The outer error says nothing about `ip`: no file descriptor or no port is free.
fn bind_any_port(ip: IpAddr) -> io::Result<io::Result<Own<UdpSocket>>> {
    match Own::open(|| UdpSocket::bind((ip, 0))) {
        Err(error) if is_inconclusive(&error) || error.kind() == io::ErrorKind::AddrInUse => Err(error),
        bound => Ok(bound),
    }
}

/// Whether this host has the address `ip`. Errors are temporary.
pub(crate) fn is_here(ip: IpAddr) -> io::Result<bool> {
    if ip.is_loopback() {
        return Ok(true);
    }
    let is_elsewhere =
        |error| matches!(Errno::from_io_error(error), Some(Errno::ADDRNOTAVAIL | Errno::AFNOSUPPORT));
    match &bind_any_port(ip)?.map(drop) {
        Err(error) if is_elsewhere(error) => Ok(false),
        Ok(()) if binds_only_own(ip)? => Ok(true),
        // With `ip_nonlocal_bind`, as hosts with floating addresses set it, binding to any address succeeds. A sandbox may
        // forbid binding, or listing the interfaces.
        _ => match answer(if_addrs::get_if_addrs())? {
            Some(interfaces) => Ok(interfaces.iter().any(|interface| interface.ip() == ip)),
            None => Ok(try_source_towards((ip, 0).into())? == Some(ip)),
        },
    }
}

/// Whether this host has `ip` only on interfaces that are down. In its mode IPVS, kube-proxy puts the address of each service
/// on such an interface of every host.
pub(super) fn is_on_idle_interface(ip: IpAddr) -> io::Result<bool> {
    let interfaces = answer(if_addrs::get_if_addrs())?.unwrap_or_default();
    let mut holders = interfaces.iter().filter(|interface| interface.ip() == ip).peekable();
    Ok(holders.peek().is_some() && holders.all(|interface| !interface.is_oper_up()))
}

/// Whether the system is known to refuse addresses that this host doesn't have. systemd's `ProcSubset=pid` hides the setting.
fn binds_only_own(ip: IpAddr) -> io::Result<bool> {
    let version = if ip.is_ipv4() { "ipv4" } else { "ipv6" };
    let setting = answer(fs::read_to_string(format!("/proc/sys/net/{version}/ip_nonlocal_bind")))?;
    Ok(setting.is_some_and(|text| text.trim() == "0"))
}

/// Replaces a temporary IPv6 address (RFC 8981), which expires within days, by a stable one in the same network, if one
/// is found.
pub fn stable(ip: IpAddr) -> IpAddr {
    try_stable(ip).unwrap_or(ip)
}

/// Like [`stable`], but returns `ip` only if there is no replacement.
pub(super) fn try_stable(ip: IpAddr) -> io::Result<IpAddr> {
    let IpAddr::V6(v6) = ip else { return Ok(ip) };
    if !use_linux() {
        // There is no table, so ask for the route to a neighbour. Temporary addresses are always in a /64.
        let source = route_source((Ipv6Addr::from_bits(v6.to_bits() ^ 1), 0).into(), true)?;
        return Ok(source.filter(|source| IpNet::new_assert(ip, 64).contains(source)).unwrap_or(ip));
    }
    // `ProcSubset=pid` hides /proc/net, which is only a link to the process's own folder (proc_pid_net(5)).
    let table = answer(fs::read_to_string("/proc/self/net/if_inet6"))?.unwrap_or_default();
    Ok(replace_temporary(v6, &table).map_or(ip, IpAddr::V6))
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
        Some(source != self.advertised && (is_sibling || is_here(to.ip()).ok()?))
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
