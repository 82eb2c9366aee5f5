//! A TCP and a UDP socket for each address, all on one port number.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener, UdpSocket};

use crate::net::error::NetError;
use gossip_os::datagrams::{LONGEST, join};
use gossip_os::{Own, StreamGuard, await_parent};
use socket2::{Domain, Protocol, SockRef, Socket, TcpKeepalive, Type};

/// Attempts to find a port that is free for both TCP and UDP.
const PORT_TRIES: usize = 10;

/// The kernel lowers this to its own limit.
const KERNEL_BACKLOG: i32 = 1024;

/// Below this size, a receive buffer keeps the kernel's default.
const SMALLEST_BUFFER: usize = 16 * 1024;

/// The bound sockets of one port, close-on-exec, and non-blocking once they are [prepared](Bound::prepare).
#[derive(Debug)]
pub(super) struct Bound {
    /// At least one, with the actual port.
    pub(super) addrs: Vec<SocketAddr>,
    pub(super) tcp: Vec<Own<TcpListener>>,
    pub(super) udp: Vec<Own<UdpSocket>>,
}

impl Bound {
    /// Port 0 chooses a port that is free on all addresses. IPv6 sockets are IPv6-only, so that `0.0.0.0` and `::` can
    /// both be bound. A mapped IPv4 address is bound as IPv4.
    pub(super) fn bind(addrs: &[SocketAddr]) -> Result<Self, NetError> {
        let port = addrs.first().ok_or(NetError::BindNothing)?.port();
        if let Some(other) = addrs.iter().find(|addr| addr.port() != port) {
            return Err(NetError::BindPorts(port, other.port()));
        }
        let mut tries = if port == 0 { PORT_TRIES } else { 1 };
        loop {
            tries = tries.saturating_sub(1);
            match Self::try_bind(addrs) {
                Err(NetError::Bind { reason, .. })
                    if reason.kind() == io::ErrorKind::AddrInUse && (tries > 0 || await_parent()) => {}
                done => return done,
            }
        }
    }

    /// Makes a single attempt.
    pub(super) fn try_bind(addrs: &[SocketAddr]) -> Result<Self, NetError> {
        let mut bound = Self { addrs: Vec::new(), tcp: Vec::new(), udp: Vec::new() };
        for &addr in addrs {
            let mut addr = unmapped(addr);
            if let Some(first) = bound.addrs.first() {
                addr.set_port(first.port());
            }
            let failed = |protocol, addr| move |reason| NetError::Bind { protocol, addr, reason };
            let tcp = bind_tcp(addr).map_err(failed("tcp", addr))?;
            addr = tcp.local_addr().map_err(failed("tcp", addr))?;
            let udp = bind_udp(addr).map_err(failed("udp", addr))?;
            bound.addrs.push(addr);
            bound.tcp.push(tcp);
            bound.udp.push(udp);
        }
        Ok(bound)
    }

    /// This also changes the program's duplicates of inherited sockets, so it must be the last step that can fail.
    pub(super) fn prepare(&self, recv_buffer: usize) -> Result<(), NetError> {
        let failed = |protocol| move |reason| NetError::Adopt { protocol, reason };
        for tcp in &self.tcp {
            tcp.set_nonblocking(true).and_then(|()| listen(tcp.into())).map_err(failed("tcp"))?;
        }
        for udp in &self.udp {
            udp.set_nonblocking(true).map_err(failed("udp"))?;
            // macOS refuses datagrams that are larger than the send buffer, which has 9,216 bytes by default.
            let socket = SockRef::from(udp);
            if socket.send_buffer_size().is_ok_and(|size| size < LONGEST) {
                let _ = socket.set_send_buffer_size(2 * LONGEST);
            }
            if granted(udp) < recv_buffer {
                set_recv_buffer(udp.into(), recv_buffer);
            }
        }
        Ok(())
    }

    /// Unlike `prepare`, this can shrink the buffers.
    pub(super) fn set_recv_buffers(&self, wanted: usize) {
        for udp in &self.udp {
            set_recv_buffer(udp.into(), wanted);
        }
    }

    /// The smallest receive buffer of the UDP sockets.
    pub(super) fn recv_buffer(&self) -> usize {
        self.udp.iter().map(granted).min().unwrap_or_default()
    }
}

fn granted(udp: &Own<UdpSocket>) -> usize {
    // Linux doubles the requested size to allow for its bookkeeping.
    let overhead = if cfg!(target_os = "linux") { 2 } else { 1 };
    SockRef::from(udp).recv_buffer_size().unwrap_or_default() / overhead
}

/// An inherited socket that already listens keeps its backlog.
fn listen(socket: SockRef<'_>) -> io::Result<()> {
    #[cfg(any(target_os = "android", target_os = "freebsd", target_os = "linux"))]
    if socket.is_listener()? {
        return Ok(());
    }
    socket.listen(KERNEL_BACKLOG)
}

/// Turns a mapped IPv4 address into a plain one.
pub(super) fn unmapped(addr: SocketAddr) -> SocketAddr {
    match addr.ip().to_canonical() {
        ip @ IpAddr::V4(_) => SocketAddr::new(ip, addr.port()),
        IpAddr::V6(_) => addr,
    }
}

/// The same options as in Go: `TCP_NODELAY`, and a keep-alive probe after 15 s.
pub(crate) fn set_stream_options<'s>(stream: impl Into<SockRef<'s>>) -> io::Result<()> {
    const PROBE: std::time::Duration = std::time::Duration::from_secs(15);

    let socket = stream.into();
    socket.set_tcp_nodelay(true)?;
    #[cfg(target_vendor = "apple")]
    socket.set_nosigpipe(true)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(PROBE).with_interval(PROBE))
}

/// Whether the peer of `stream` sees a reset when it is closed, even if the process exits.
pub(crate) fn set_reset_on_close<'s>(stream: impl Into<SockRef<'s>>, resets: bool) -> io::Result<()> {
    stream.into().set_linger(resets.then_some(std::time::Duration::ZERO))
}

fn bind_tcp(addr: SocketAddr) -> io::Result<Own<TcpListener>> {
    Own::open(|| {
        let socket = Socket::new(Domain::for_address(addr), Type::STREAM, Some(Protocol::TCP))?;
        // A restarted program gets its port back while old connections linger.
        socket.set_reuse_address(true)?;
        bind(&socket, addr)?;
        socket.listen(KERNEL_BACKLOG)?;
        Ok(socket.into())
    })
}

fn bind_udp(addr: SocketAddr) -> io::Result<Own<UdpSocket>> {
    // Text for a closed standard stream would bind the socket to a random port.
    let _streams = StreamGuard::begin();
    Own::open(|| {
        let socket = Socket::new(Domain::for_address(addr), Type::DGRAM, Some(Protocol::UDP))?;
        bind(&socket, addr)?;
        join(&socket);
        Ok(socket.into())
    })
}

/// Finds that out by binding the address for a moment. TCP wouldn't do, because outgoing connections use ports too.
pub(crate) fn is_udp_in_use(addr: SocketAddr) -> Result<bool, NetError> {
    match bind_udp(addr) {
        Ok(_) => Ok(false),
        Err(reason) if reason.kind() == io::ErrorKind::AddrInUse => Ok(true),
        Err(reason) => Err(NetError::Bind { protocol: "udp", addr, reason }),
    }
}

fn bind(socket: &Socket, addr: SocketAddr) -> io::Result<()> {
    if addr.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.bind(&addr.into())
}

/// Halves the size until it is accepted. Linux accepts any, but caps it at `net.core.rmem_max`.
fn set_recv_buffer(socket: SockRef<'_>, wanted: usize) {
    std::iter::successors(Some(wanted), |size| Some(size / 2))
        .take_while(|size| *size >= SMALLEST_BUFFER)
        .any(|size| socket.set_recv_buffer_size(size).is_ok());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loopback(port: u16) -> SocketAddr {
        SocketAddr::new([127, 0, 0, 1].into(), port)
    }

    #[test]
    fn the_send_buffer_holds_the_largest_datagram() {
        let bound = Bound::bind(&[loopback(0)]).unwrap();
        let socket = SockRef::from(&bound.udp[0]);
        socket.set_send_buffer_size(9216).unwrap();

        bound.prepare(0).unwrap();

        assert!(socket.send_buffer_size().unwrap() >= LONGEST);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
    fn a_port_in_use_is_reported_and_nothing_stays_bound() {
        // This test needs its own address: on 127.0.0.1, another test may use the TCP port with that number.
        let holder = UdpSocket::bind("127.0.2.8:0").unwrap();
        let in_use = holder.local_addr().unwrap();

        let error = Bound::bind(&[in_use]).unwrap_err();

        assert_eq!(error.io_kind(), Some(io::ErrorKind::AddrInUse));
        assert!(error.to_string().starts_with(&format!("bind udp {in_use}: ")), "{error}");
        TcpListener::bind(in_use).expect("the tcp half was released");
    }

    #[test]
    fn addresses_with_two_ports_or_none_at_all_are_refused() {
        assert!(matches!(Bound::bind(&[loopback(1), loopback(2)]), Err(NetError::BindPorts(1, 2))));
        assert!(matches!(Bound::bind(&[]), Err(NetError::BindNothing)));
    }
}
