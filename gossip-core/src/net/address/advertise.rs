//! The addresses of this host, and which of them a node advertises at its start (Go: `go-sockaddr`).

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use if_addrs::Interface;
use ipnet::{IpNet, Ipv4Net, Ipv6Net};

use crate::base::addr::NodeAddr;
use crate::base::compact;
use crate::net::address::source::{is_here, network, try_source_towards, try_stable};
use crate::net::error::NetError;
use crate::net::failure::{answer, is_inconclusive};

/// Destinations behind the default route, one of each family. They are reserved for documentation
/// (RFC 5737, RFC 3849), and nothing is sent to them.
const OUTSIDE: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), IpAddr::V6(Ipv6Addr::new(0x2001, 0xDB8, 0, 0, 0, 0, 0, 1))];

/// What counts first among the addresses of a host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Preference {
    /// IPv4, because members may listen only on that.
    #[default]
    Ipv4,
    /// A private address of either family.
    Private,
}

/// `addr` and `port` default to the first bound address; a wildcard is replaced by an address of this host. IPv4 always
/// has its 4-byte form, because peers compare addresses byte by byte.
pub fn advertise_addr(
    addr: Option<IpAddr>,
    port: Option<u16>,
    bound: &[SocketAddr],
    preference: Preference,
) -> Result<NodeAddr, NetError> {
    let first = *bound.first().ok_or(NetError::BindNothing)?;
    let ip = match addr.map(|ip| ip.to_canonical()) {
        Some(ip) if ip.is_unspecified() => return Err(NetError::AdvertiseWildcard(ip)),
        // A NAT or load balancer may use the other family, but a local address must match.
        Some(ip) if !is_family_bound(ip, bound) && is_here(ip).map_err(unchecked(bound))? => {
            let (family, other, wildcard) = families(ip);
            return Err(NetError::NoAddressToTell(format!(
                "advertise_addr {ip} is {family}, and the port listens only on {other}; add {wildcard} to bind_addr"
            )));
        }
        Some(ip) => ip,
        None if first.ip().is_unspecified() => own_addrs(bound, preference)?[0].ip,
        None => first.ip().to_canonical(),
    };
    Ok(SocketAddr::new(ip, port.unwrap_or_else(|| first.port())).into())
}

/// An address of this host on which the port listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HostAddr {
    pub(crate) ip: IpAddr,
    /// Only local containers or virtual machines can reach it.
    pub(crate) is_for_guests: bool,
}

/// Where Linux describes interfaces.
const SYSFS: &str = "/sys/class/net";

/// An address of an interface that is up.
#[derive(Debug, Clone)]
struct Candidate {
    ip: IpAddr,
    prefix_len: u8,
    has_default_route: bool,
    /// Only local containers or virtual machines can reach it.
    is_for_guests: bool,
}

/// The usable addresses of this host, best first. There is at least one. An error with an
/// [`io_error`](NetError::io_error) means that they are unknown.
pub(crate) fn own_addrs(bound: &[SocketAddr], preference: Preference) -> Result<Vec<HostAddr>, NetError> {
    let outward = default_sources().map_err(unchecked(bound))?;
    let mut addrs = own_addrs_among(if_addrs::get_if_addrs(), outward, bound, preference)?;
    for addr in &mut addrs {
        addr.ip = try_stable(addr.ip).map_err(unchecked(bound))?;
    }
    Ok(addrs)
}

/// The error for a port whose addresses could not be checked.
pub(crate) fn unchecked(bound: &[SocketAddr]) -> impl FnOnce(io::Error) -> NetError {
    let first = bound.first().copied();
    move |reason| first.map_or(NetError::BindNothing, |addr| NetError::Bind { protocol: "udp", addr, reason })
}

fn own_addrs_among(
    listed: io::Result<Vec<Interface>>,
    outward: [Option<IpAddr>; 2],
    bound: &[SocketAddr],
    preference: Preference,
) -> Result<Vec<HostAddr>, NetError> {
    let (interfaces, failure) = match listed {
        Ok(interfaces) => (interfaces, None),
        Err(error) if is_inconclusive(&error) => return Err(unchecked(bound)(error)),
        Err(error) => (Vec::new(), Some(error)),
    };
    let mut candidates = candidates(&interfaces, &outward).map_err(unchecked(bound))?;
    // Route lookups work even in a sandbox that forbids listing interfaces.
    for ip in outward.into_iter().flatten() {
        if !candidates.iter().any(|candidate| candidate.ip == ip) {
            candidates.push(Candidate { ip, prefix_len: 0, has_default_route: true, is_for_guests: false });
        }
    }
    let usable = in_order(&candidates, bound, preference);
    if usable.is_empty() { Err(cause(&candidates, bound, failure)) } else { Ok(usable) }
}

/// The source addresses of the default routes, by family.
fn default_sources() -> io::Result<[Option<IpAddr>; 2]> {
    let [v4, v6] = OUTSIDE.map(|ip| try_source_towards(SocketAddr::new(ip, 0)));
    Ok([v4?, v6?])
}

fn candidates(interfaces: &[Interface], outward: &[Option<IpAddr>]) -> io::Result<Vec<Candidate>> {
    let leads_out =
        |name: &str| interfaces.iter().any(|other| other.name == name && outward.contains(&Some(other.ip())));
    let candidate = |interface: &Interface| {
        let prefix_len = network(interface).prefix_len();
        let has_default_route = leads_out(&interface.name);
        let is_for_guests = !has_default_route
            && (is_guest_bridge(&interface.name) || is_bridge_without_device(&interface.name)?);
        Ok(Candidate { ip: interface.ip(), prefix_len, has_default_route, is_for_guests })
    };
    interfaces
        .iter()
        .filter(|interface| interface.is_oper_up() && is_reachable(interface.ip()))
        .map(candidate)
        .collect()
}

/// Whether container engines or hypervisors use `name` for a bridge to their local guests.
fn is_guest_bridge(name: &str) -> bool {
    const GUESTS: [&str; 14] = [
        "docker", "podman", "virbr", "cni", "lxcbr", "lxdbr", "incusbr", "nerdctl", "kube", "cbr", "flannel",
        "cali", "vboxnet", "vmnet",
    ];

    let of_engine = name
        .strip_prefix("br-")
        .is_some_and(|id| id.len() == 12 && id.bytes().all(|digit| digit.is_ascii_hexdigit()));
    of_engine || GUESTS.iter().any(|guests| name.starts_with(guests))
}

/// Whether the interface `name` is a bridge that has only local containers or virtual machines at its ports.
fn is_bridge_without_device(name: &str) -> io::Result<bool> {
    let Some(ports) = answer(Path::new(SYSFS).join(name).join("brif").read_dir())? else { return Ok(false) };
    for port in ports {
        let port = Path::new(SYSFS).join(port?.file_name());
        // Network cards have a device; bonds, VLANs and tunnels have a type. The ports of containers and virtual machines
        // have neither.
        let described = answer(fs::read_to_string(port.join("uevent")))?;
        if answer(port.join("device").metadata())?.is_some()
            || described.is_some_and(|text| text.contains("DEVTYPE="))
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The usable `candidates`: by `preference`, then private before public, on the default route's interface first, IPv4
/// first, the larger network first. Addresses that only guests of this host can reach come last.
fn in_order(candidates: &[Candidate], bound: &[SocketAddr], preference: Preference) -> Vec<HostAddr> {
    let mut usable: Vec<_> = candidates.iter().filter(|candidate| is_usable(candidate.ip, bound)).collect();
    compact::sort_by_key(&mut usable, |&&Candidate { ip, prefix_len, has_default_route, is_for_guests }| {
        let is_fallback = preference == Preference::Ipv4 && ip.is_ipv6();
        (is_for_guests, is_fallback, !is_private(ip), !has_default_route, ip.is_ipv6(), prefix_len)
    });
    usable.into_iter().map(|addr| HostAddr { ip: addr.ip, is_for_guests: addr.is_for_guests }).collect()
}

/// Whether other hosts may reach the port at `ip`, if this host has it.
pub(super) fn is_usable(ip: IpAddr, bound: &[SocketAddr]) -> bool {
    is_covered(ip, bound) && is_reachable(ip)
}

/// Explains why no candidate can be advertised.
fn cause(candidates: &[Candidate], bound: &[SocketAddr], failure: Option<io::Error>) -> NetError {
    let other = candidates.iter().map(|candidate| candidate.ip).find(|ip| is_reachable(*ip));
    match (other, failure, bound.first()) {
        (Some(ip), ..) => {
            let (_, other, wildcard) = families(ip);
            NetError::NoAddressToTell(format!(
                "this host has {ip}, and the port listens only on {other}; add {wildcard} to bind_addr, or set \
                 advertise_addr"
            ))
        }
        (None, Some(error), _) => NetError::NoAddressToTell(format!(
            "the addresses of this host cannot be listed ({error}), and there is no default route; set advertise_addr"
        )),
        (None, None, Some(&bound)) => NetError::NoAdvertiseAddr { bound },
        (None, None, None) => NetError::BindNothing,
    }
}

/// The family of `ip`, the other one, and the wildcard of the first.
fn families(ip: IpAddr) -> (&'static str, &'static str, &'static str) {
    if ip.is_ipv4() { ("IPv4", "IPv6", "0.0.0.0") } else { ("IPv6", "IPv4", "::") }
}

/// A public IPv6 address of this host, if a wildcard among `bound` covers it.
pub fn public_ipv6(bound: &[SocketAddr]) -> Option<IpAddr> {
    bound.iter().find(|addr| addr.is_ipv6() && addr.ip().is_unspecified())?;
    let mut addrs = if_addrs::get_if_addrs().ok()?.into_iter().map(|interface| interface.ip());
    addrs.find(|ip| ip.is_ipv6() && is_public(*ip))
}

/// Whether the port listens on any address of the family of `ip`.
pub fn is_family_bound(ip: IpAddr, bound: &[SocketAddr]) -> bool {
    bound.iter().any(|addr| addr.ip().to_canonical().is_ipv4() == ip.is_ipv4())
}

/// Whether the port listens on `ip`, if this host has it.
fn is_covered(ip: IpAddr, bound: &[SocketAddr]) -> bool {
    bound.iter().any(|addr| addr.ip() == ip || addr.ip().is_unspecified() && addr.is_ipv4() == ip.is_ipv4())
}

/// Whether `ip` is valid beyond one host or link.
fn is_reachable(ip: IpAddr) -> bool {
    let is_bound_to_link = match ip {
        IpAddr::V4(v4) => v4.is_link_local(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    };
    !(is_bound_to_link
        || ip.is_loopback()
        || ip.is_unspecified()
        || ip.is_multicast()
        || UNROUTED.contains(&ip))
}

/// Whether hosts on the internet may reach this address: it lies in no special-purpose
/// range (RFC 6890).
pub fn is_public(ip: IpAddr) -> bool {
    let is_local = match ip.to_canonical() {
        IpAddr::V4(v4) => {
            v4.is_loopback() || v4.is_link_local() || v4.is_documentation() || v4.is_unspecified()
        }
        IpAddr::V6(v6) => v6.is_loopback() || v6.is_unicast_link_local() || v6.is_unspecified(),
    };
    !is_local && !PRIVATE.iter().any(|net| net.contains(&ip.to_canonical()))
}

/// Inside a special-purpose range of RFC 6890 whose addresses may be forwarded.
fn is_private(ip: IpAddr) -> bool {
    PRIVATE.iter().any(|net| net.contains(&ip)) && !UNROUTED.contains(&ip)
}

const fn v4(ip: [u8; 4], prefix_len: u8) -> IpNet {
    IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::new(ip[0], ip[1], ip[2], ip[3]), prefix_len))
}

const fn v6(first: u16, second: u16, third: u16, prefix_len: u8) -> IpNet {
    IpNet::V6(Ipv6Net::new_assert(Ipv6Addr::new(first, second, third, 0, 0, 0, 0, 0), prefix_len))
}

const PRIVATE: [IpNet; 11] = [
    v4([10, 0, 0, 0], 8),
    v4([100, 64, 0, 0], 10),
    v4([172, 16, 0, 0], 12),
    v4([192, 88, 99, 0], 24),
    v4([192, 168, 0, 0], 16),
    v4([198, 18, 0, 0], 15),
    v6(0x64, 0xFF9B, 0, 96),
    v6(0x100, 0, 0, 64),
    v6(0x2001, 0, 0, 23),
    v6(0x2002, 0, 0, 16),
    v6(0xFC00, 0, 0, 7),
];

/// ORCHID: inside 2001::/23, yet never forwarded.
const UNROUTED: IpNet = v6(0x2001, 0x10, 0, 28);

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: &str = "0.0.0.0:7946";
    const ANY_V6: &str = "[::]:7946";

    fn bound(addrs: &[&str]) -> Vec<SocketAddr> {
        addrs.iter().map(|addr| addr.parse().unwrap()).collect()
    }

    fn choose(candidates: &[Candidate], bound: &[SocketAddr]) -> Option<IpAddr> {
        in_order(candidates, bound, Preference::Ipv4).first().map(|addr| addr.ip)
    }

    fn candidate(text: &str, has_default_route: bool) -> Candidate {
        let net: IpNet = text.parse().unwrap();
        Candidate { ip: net.addr(), prefix_len: net.prefix_len(), has_default_route, is_for_guests: false }
    }

    #[test]
    fn the_given_or_bound_address_is_advertised_but_never_a_wildcard() {
        let advertised = |ip: Option<&str>, port, addrs: &[&str]| {
            advertise_addr(ip.map(|ip| ip.parse().unwrap()), port, &bound(addrs), Preference::Ipv4)
        };
        let addr = |text: &str| NodeAddr::from(text.parse::<SocketAddr>().unwrap());

        assert_eq!(advertised(Some("::ffff:1.2.3.4"), Some(5), &[ANY]).unwrap(), addr("1.2.3.4:5"));
        assert_eq!(advertised(None, None, &["127.0.0.1:7", ANY]).unwrap(), addr("127.0.0.1:7"));
        for wildcard in ["0.0.0.0", "::", "::ffff:0.0.0.0"] {
            let refused = advertised(Some(wildcard), None, &[ANY]);
            assert!(matches!(refused, Err(NetError::AdvertiseWildcard(_))), "{wildcard}");
        }
    }

    #[test]
    fn an_address_is_chosen_by_kind_route_family_and_size() {
        let both = [ANY, ANY_V6];
        let cases = [
            (
                "default route first",
                vec![("10.0.0.1/8", false), ("192.168.0.1/24", true)],
                &both[..],
                "192.168.0.1",
            ),
            ("v4 before v6", vec![("fd00::1/64", true), ("10.0.0.1/8", true)], &both, "10.0.0.1"),
            (
                "public v4 before private v6",
                vec![("fd00::1/64", true), ("8.8.8.8/24", true)],
                &both,
                "8.8.8.8",
            ),
            ("larger network", vec![("192.168.0.1/24", true), ("172.16.0.1/16", true)], &both, "172.16.0.1"),
            ("first of equals", vec![("10.0.0.1/8", true), ("10.0.0.2/8", true)], &both, "10.0.0.1"),
            ("only what is bound", vec![("10.0.0.1/8", true), ("fd00::1/64", false)], &[ANY_V6], "fd00::1"),
            ("private first", vec![("8.8.8.8/24", true), ("100.64.0.1/10", false)], &both, "100.64.0.1"),
            (
                "public if there is no other",
                vec![("2600::1/64", true), ("fe80::1/64", true)],
                &both,
                "2600::1",
            ),
        ];

        for (name, candidates, addrs, chosen) in cases {
            let candidates: Vec<_> =
                candidates.into_iter().map(|(text, gateway)| candidate(text, gateway)).collect();
            assert_eq!(choose(&candidates, &bound(addrs)), Some(chosen.parse().unwrap()), "{name}");
        }
    }

    #[test]
    fn addresses_for_guests_come_last() {
        let guests = Candidate { is_for_guests: true, ..candidate("172.17.0.1/16", false) };
        let public = candidate("8.8.8.8/24", true);

        assert_eq!(choose(&[guests.clone(), public.clone()], &bound(&[ANY])), Some(public.ip));
        assert_eq!(choose(std::slice::from_ref(&guests), &bound(&[ANY])), Some(guests.ip));
        for name in ["docker0", "br-0123456789ab", "virbr0", "cni0", "podman1"] {
            assert!(is_guest_bridge(name), "{name}");
        }
        for name in ["eth0", "br-lan", "br0", "wg0", "tailscale0", "bond0.12"] {
            assert!(!is_guest_bridge(name), "{name}");
        }
    }

    #[test]
    fn the_error_explains_why_there_is_no_address() {
        let only_v6 = [candidate("2600::1/64", true)];

        let error = cause(&only_v6, &bound(&[ANY]), None).to_string();

        assert!(error.contains("2600::1") && error.contains("add :: to bind_addr"), "{error}");
        let error = advertise_addr(Some([127, 0, 0, 1].into()), None, &bound(&[ANY_V6]), Preference::Ipv4)
            .unwrap_err()
            .to_string();
        assert!(error.contains("add 0.0.0.0 to bind_addr"), "{error}");
    }

    #[test]
    fn a_process_that_may_not_list_interfaces_advertises_the_address_of_its_route() {
        let denied = || Err(io::ErrorKind::PermissionDenied.into());
        let routes = [Some([10, 0, 0, 5].into()), Some("fd00::5".parse().unwrap())];

        let advertised =
            |bind: &str| own_addrs_among(denied(), routes, &bound(&[bind]), Preference::Ipv4).unwrap()[0].ip;

        assert_eq!((advertised(ANY), advertised(ANY_V6)), (routes[0].unwrap(), routes[1].unwrap()));
        let error =
            own_addrs_among(denied(), [None; 2], &bound(&[ANY]), Preference::Ipv4).unwrap_err().to_string();
        assert!(error.contains("cannot be listed (permission denied)"), "{error}");
    }

    #[test]
    fn addresses_are_public_private_or_neither() {
        let public = ["8.8.8.8", "::ffff:8.8.8.8", "2600::1"];
        let private = ["10.0.0.1", "100.64.0.1", "fd00::1"];
        let neither = ["127.0.0.1", "169.254.1.1", "192.0.2.1", "::1", "fe80::1"];
        let cases = [(&public[..], (true, false)), (&private, (false, true)), (&neither, (false, false))];

        for (ips, expected) in cases {
            for ip in ips.iter().map(|ip| ip.parse().unwrap()) {
                assert_eq!((is_public(ip), is_private(ip)), expected, "{ip}");
            }
        }
        assert!(!is_public("::ffff:10.0.0.1".parse().unwrap()));
        assert!(!is_private("2001:10::1".parse().unwrap()), "never forwarded");
    }
}
