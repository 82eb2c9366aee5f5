//! Sockets that were bound by another program, such as a service manager.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};

use gossip_os::{Own, Pause};
use socket2::{SockRef, Type};

use crate::net::bind::Bound;
use crate::net::error::NetError;

/// Bound sockets to use instead of bind addresses: a TCP and a UDP socket for each address, all on the same port.
///
/// The node makes them non-blocking and close-on-exec, and calls `listen` if necessary. A dual-stack IPv6 wildcard, as
/// service managers create it, counts as both `::` and `0.0.0.0`.
#[derive(Debug, Default)]
pub struct Sockets {
    /// The TCP sockets. They don't have to be listening yet.
    pub tcp: Vec<TcpListener>,
    /// The UDP sockets.
    pub udp: Vec<UdpSocket>,
}

const TCP: &str = "tcp";
const UDP: &str = "udp";

impl Sockets {
    /// Validates the sockets without changing them, and returns their addresses.
    pub(crate) fn addrs(&self) -> Result<Vec<SocketAddr>, NetError> {
        let addrs = check(self.tcp.iter().map(SockRef::from), TCP, Type::STREAM)?;
        let udp_addrs = check(self.udp.iter().map(SockRef::from), UDP, Type::DGRAM)?;
        let mut all = addrs.iter().chain(&udp_addrs);
        let port = all.next().ok_or(NetError::InheritedNothing)?.port();
        if let Some(other) = all.find(|addr| addr.port() != port) {
            return Err(NetError::BindPorts(port, other.port()));
        }
        for (protocol, some, others) in [(UDP, &addrs, &udp_addrs), (TCP, &udp_addrs, &addrs)] {
            if let Some(&addr) = some.iter().find(|addr| !others.contains(addr)) {
                return Err(NetError::InheritedLacks { protocol, addr });
            }
        }
        Ok(addrs)
    }
}

impl Bound {
    /// Takes `sockets` over; on an error they are closed.
    pub(super) fn adopt(sockets: Sockets) -> Result<Self, NetError> {
        let addrs = sockets.addrs()?;
        let pause = Pause::begin();
        let tcp = own(&pause, sockets.tcp, TCP)?;
        let udp = own(&pause, sockets.udp, UDP)?;
        Ok(Self { addrs, tcp, udp })
    }
}

fn own<T>(pause: &Pause, sockets: Vec<T>, protocol: &'static str) -> Result<Vec<Own<T>>, NetError>
where
    T: From<OwnedFd> + Into<OwnedFd> + AsFd + AsRawFd,
{
    let own = |socket| {
        SockRef::from(&socket).set_cloexec(true)?;
        Own::opened(pause, socket)
    };
    sockets
        .into_iter()
        .map(own)
        .collect::<io::Result<_>>()
        .map_err(|reason| NetError::Adopt { protocol, reason })
}

/// A dual-stack wildcard has two addresses.
pub(super) fn addrs_of(socket: &SockRef<'_>) -> io::Result<Vec<SocketAddr>> {
    let none = || io::Error::new(io::ErrorKind::InvalidInput, "not an internet socket");
    let addr = socket.local_addr()?.as_socket().ok_or_else(none)?;
    let is_dual = addr.is_ipv6() && addr.ip().is_unspecified() && !socket.only_v6()?;
    let v4 = is_dual.then(|| SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), addr.port()));
    Ok([addr].into_iter().chain(v4).collect())
}

fn check<'s>(
    sockets: impl Iterator<Item = SockRef<'s>>,
    protocol: &'static str,
    kind: Type,
) -> Result<Vec<SocketAddr>, NetError> {
    let mut addrs = Vec::new();
    for socket in sockets {
        for addr in addrs_of(&socket).map_err(|reason| NetError::Adopt { protocol, reason })? {
            let flaw = if socket.r#type().ok() != Some(kind) {
                "is a socket of another type"
            } else if addr.port() == 0 {
                "is not bound to a port"
            } else if matches!(addr.ip(), IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some()) {
                "is an IPv4-mapped address; bind the IPv4 address itself"
            } else if socket.peer_addr().is_ok() {
                "is connected"
            } else if addrs.contains(&addr) {
                "is given twice"
            } else {
                addrs.push(addr);
                continue;
            };
            return Err(NetError::Inherited { protocol, addr, flaw });
        }
    }
    Ok(addrs)
}
