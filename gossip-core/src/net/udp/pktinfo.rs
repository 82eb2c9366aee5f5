//! The local address of datagrams: `IP_PKTINFO` in ip(7) and `IPV6_PKTINFO` in ipv6(7).
//!
//! On a wildcard socket, the routing table chooses the source of a reply. A client that sent its request to another
//! address would ignore that reply.

use std::io::{self, IoSlice};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;

use nix::libc::{in_addr, in_pktinfo, in6_addr, in6_pktinfo};
use nix::sys::socket::sockopt::{Ipv4PacketInfo, Ipv6RecvPacketInfo};
use nix::sys::socket::{ControlMessage, MsgFlags, SockaddrStorage, sendmsg, setsockopt};

/// `local` is the address that `socket` is bound to.
pub(in crate::net) fn report_destinations(socket: &UdpSocket, local: IpAddr) -> io::Result<()> {
    match local {
        IpAddr::V4(_) => setsockopt(socket, Ipv4PacketInfo, &true)?,
        IpAddr::V6(_) => setsockopt(socket, Ipv6RecvPacketInfo, &true)?,
    }
    Ok(())
}

/// Sends `datagram` from `source`, an address of this host. `to` has the family of the socket: an
/// IPv4 address over a socket for IPv6 is a mapped one.
pub(in crate::net) fn send(
    socket: &UdpSocket,
    datagram: &[u8],
    to: SocketAddr,
    source: IpAddr,
) -> io::Result<usize> {
    let (v4, v6);
    let control = match (to, source) {
        (SocketAddr::V4(_), IpAddr::V4(ip)) => {
            let ip = in_addr { s_addr: u32::from_ne_bytes(ip.octets()) };
            v4 = in_pktinfo { ipi_ifindex: 0, ipi_spec_dst: ip, ipi_addr: in_addr { s_addr: 0 } };
            ControlMessage::Ipv4PacketInfo(&v4)
        }
        (_, source) => {
            let s6_addr = match source {
                IpAddr::V4(ip) => ip.to_ipv6_mapped().octets(),
                IpAddr::V6(ip) => ip.octets(),
            };
            v6 = in6_pktinfo { ipi6_addr: in6_addr { s6_addr }, ipi6_ifindex: 0 };
            ControlMessage::Ipv6PacketInfo(&v6)
        }
    };
    let to = SockaddrStorage::from(to);
    Ok(sendmsg(socket.as_raw_fd(), &[IoSlice::new(datagram)], &[control], MsgFlags::MSG_DONTWAIT, Some(&to))?)
}
