//! Nodes over sockets that another program has bound, as a service manager does.

#[path = "../runtime/support.rs"]
#[allow(dead_code, reason = "this binary uses a part")]
mod support;

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

use gossip_core::internal::net::inherited::Sockets;
use gossip_core::internal::runtime::config::Config;
use gossip_core::internal::runtime::gossip::Gossip;
use gossip_core::{Listener, WaitError};
use socket2::{Domain, SockRef, Socket, Type};
use support::{PATIENCE, Recorder, eventually, join, loopback, member, names, quick, started};

/// A TCP and a UDP socket on one free port.
fn pair(ip: &str) -> (TcpListener, UdpSocket) {
    let ip: IpAddr = ip.parse().unwrap();
    // Another test may have the UDP socket of that number.
    (0..100)
        .find_map(|_| {
            let tcp = TcpListener::bind((ip, 0)).unwrap();
            let udp = UdpSocket::bind(tcp.local_addr().unwrap()).ok()?;
            Some((tcp, udp))
        })
        .expect("a port that is free in both protocols")
}

fn sockets(pairs: impl IntoIterator<Item = (TcpListener, UdpSocket)>) -> Sockets {
    let (tcp, udp) = pairs.into_iter().unzip();
    Sockets { tcp, udp }
}

#[test]
fn a_node_over_inherited_sockets_gossips_and_serves() {
    let (tcp, udp) = pair("127.0.0.1");
    let addr = tcp.local_addr().unwrap();
    // It has waited since before the program began.
    let mut early = TcpStream::connect(addr).unwrap();
    early.write_all(b"GET").unwrap();
    let elsewhere = Config { bind_addr: vec![], bind_port: 1, ..loopback("a") };

    let a = Gossip::with_sockets(elsewhere, sockets([(tcp, udp)])).unwrap();
    let told = Recorder::new();
    let pool_a = a.register_pool(quick(1), Some(told.clone())).unwrap();
    let native = a.listen_tcp().unwrap();
    a.start().unwrap();
    let (_b, pool_b, told_b) = started("b");
    join(&pool_b, &a);

    assert_eq!((a.local_addrs(), a.advertise_addr()), (&[addr][..], addr));
    assert_eq!((a.config().bind_addr.as_slice(), a.config().bind_port), (&[addr.ip()][..], addr.port()));
    assert_eq!(member(&pool_b, "a").addr(), addr);
    pool_b.broadcast(b"from b", PATIENCE).unwrap();
    told.expect("datagram from b");
    pool_a.broadcast(b"from a", PATIENCE).unwrap();
    told_b.expect("datagram from a");
    pool_b.ping(&member(&pool_b, "a"), PATIENCE).unwrap();
    let (_server, peer) = native.accept(Some(PATIENCE)).unwrap();
    assert_eq!(peer, early.local_addr().unwrap());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn inherited_sockets_are_closed_at_the_end_and_on_an_error() {
    let (tcp, udp) = pair("127.0.4.1");
    let addr = tcp.local_addr().unwrap();
    let gossip = Gossip::with_sockets(loopback("a"), sockets([(tcp, udp)])).unwrap();
    gossip.register_pool(quick(1), None).unwrap();
    gossip.start().unwrap();
    assert!(TcpListener::bind(addr).is_err() && UdpSocket::bind(addr).is_err());

    gossip.shutdown(PATIENCE).unwrap();

    // No other program binds this port.
    let (tcp, udp) = (TcpListener::bind(addr).unwrap(), UdpSocket::bind(addr).unwrap());
    let cannot_work = Config { threads: 0, ..loopback("a") };
    Gossip::with_sockets(cannot_work, sockets([(tcp, udp)])).unwrap_err();
    let (tcp, _udp) = (TcpListener::bind(addr).unwrap(), UdpSocket::bind(addr).unwrap());
    Gossip::with_sockets(loopback("a"), Sockets { tcp: vec![tcp], udp: vec![] }).unwrap_err();
    TcpListener::bind(addr).unwrap();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn inherited_sockets_get_the_usual_options() {
    let addr: SocketAddr = "127.0.4.2:0".parse().unwrap();
    let raw = |addr: SocketAddr, kind| {
        let socket = Socket::new(Domain::IPV4, kind, None).unwrap();
        #[cfg(unix)]
        socket.set_cloexec(false).unwrap();
        socket.bind(&addr.into()).unwrap();
        socket
    };
    // Bound, blocking, inheritable, and not listening.
    let tcp = raw(addr, Type::STREAM);
    let udp = raw(tcp.local_addr().unwrap().as_socket().unwrap(), Type::DGRAM);
    #[cfg(target_os = "linux")]
    let descriptors = [&tcp, &udp].map(std::os::fd::AsRawFd::as_raw_fd);
    let sockets = Sockets { tcp: vec![tcp.into()], udp: vec![udp.into()] };

    let gossip = Gossip::with_sockets(loopback("a"), sockets).unwrap();

    #[cfg(target_os = "linux")]
    for descriptor in descriptors {
        const NON_BLOCKING: u32 = 0o4000;
        const CLOSE_ON_EXEC: u32 = 0o2_000_000;
        let text = std::fs::read_to_string(format!("/proc/self/fdinfo/{descriptor}")).unwrap();
        let flags = text.lines().find_map(|line| line.strip_prefix("flags:")).unwrap().trim();
        let flags = u32::from_str_radix(flags, 8).unwrap();
        assert_eq!(flags & (NON_BLOCKING | CLOSE_ON_EXEC), NON_BLOCKING | CLOSE_ON_EXEC, "{flags:o}");
    }
    let native = gossip.listen_tcp().unwrap();
    gossip.start().unwrap();
    let mut client = TcpStream::connect(gossip.local_addr()).unwrap();
    client.write_all(b"GET").unwrap();
    native.accept(Some(PATIENCE)).unwrap();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn a_node_goes_on_while_the_program_makes_its_copies_blocking() {
    let kept = pair("127.0.4.7");
    let (gossip, listener) = next_node(&kept, Duration::from_secs(3));
    gossip.register_pool(quick(1), None).unwrap();
    let (_b, pool, _) = started("b");
    join(&pool, &gossip);

    for _ in 0..8 {
        kept.0.set_nonblocking(false).unwrap();
        kept.1.set_nonblocking(false).unwrap();
        let mut client = TcpStream::connect(gossip.local_addr()).unwrap();
        client.write_all(b"GET").unwrap();
        listener.accept(Some(PATIENCE)).unwrap();
        pool.ping(&member(&pool, "a"), PATIENCE).unwrap();
    }

    kept.0.set_nonblocking(false).unwrap();
    gossip.shutdown(PATIENCE).unwrap();
    // The node has made the socket non-blocking again if a push/pull came in between.
    kept.0.set_nonblocking(false).unwrap();
    // No thread is left that takes a connection of the next node.
    let _client = TcpStream::connect(gossip.local_addr()).unwrap();
    kept.0.accept().unwrap();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn sockets_of_a_node_that_cannot_be_made_stay_as_they_were() {
    let tcp = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    tcp.bind(&"127.0.4.8:0".parse::<SocketAddr>().unwrap().into()).unwrap();
    let udp = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
    udp.bind(&tcp.local_addr().unwrap()).unwrap();
    let state = || (tcp.is_listener().unwrap(), udp.recv_buffer_size().unwrap(), tcp.nonblocking().unwrap());
    let before = state();

    let copies =
        Sockets { tcp: vec![tcp.try_clone().unwrap().into()], udp: vec![udp.try_clone().unwrap().into()] };
    let config = Config { advertise_addr: Some("::1".parse().unwrap()), ..loopback("a") };
    Gossip::with_sockets(config, copies).unwrap_err();

    assert_eq!(state(), before);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn a_receive_buffer_that_is_a_little_too_small_is_enlarged() {
    let (tcp, udp) = pair("127.0.4.9");
    SockRef::from(&udp).set_recv_buffer_size(40_000).unwrap();

    let config = Config { udp_recv_buffer: 1 << 16, ..loopback("a") };
    let gossip = Gossip::with_sockets(config, sockets([(tcp, udp)])).unwrap();

    assert_eq!(gossip.udp_recv_buffer(), 1 << 16);
}

#[test]
fn an_ipv6_wildcard_that_takes_ipv4_too_is_both_wildcards() {
    if !gossip_testing::has_ipv6() {
        return;
    }
    let dual = |addr: SocketAddr, kind| {
        let socket = Socket::new(Domain::IPV6, kind, None).unwrap();
        socket.set_only_v6(false).unwrap();
        socket.bind(&addr.into()).map(|()| socket)
    };
    // Another test may have the UDP socket of that number.
    let (tcp, udp) = (0..100)
        .find_map(|_| {
            let tcp = dual("[::]:0".parse().unwrap(), Type::STREAM).unwrap();
            let udp = dual(tcp.local_addr().unwrap().as_socket().unwrap(), Type::DGRAM).ok()?;
            Some((tcp, udp))
        })
        .expect("a port that is free in both protocols");
    let config = Config { advertise_addr: Some([127, 0, 0, 1].into()), ..loopback("both") };
    let sockets = Sockets { tcp: vec![tcp.into()], udp: vec![udp.into()] };
    let both = Gossip::with_sockets(config, sockets).unwrap();
    let pool = both.register_pool(quick(1), None).unwrap();
    both.start().unwrap();
    let port = both.local_addr().port();
    let nodes = ["127.0.0.1", "::1"].map(|ip| {
        let gossip = Gossip::new(Config { bind_addr: vec![ip.parse().unwrap()], ..loopback(ip) }).unwrap();
        let told = Recorder::new();
        let pool = gossip.register_pool(quick(1), Some(told.clone())).unwrap();
        gossip.start().unwrap();
        pool.join(&[SocketAddr::new(ip.parse().unwrap(), port).to_string()], PATIENCE).unwrap();
        (gossip, told)
    });

    let expected = ["[::]", "0.0.0.0"].map(|host| format!("{host}:{port}").parse().unwrap());
    assert_eq!(both.local_addrs(), expected);
    eventually("everyone is known", || names(&pool) == ["127.0.0.1", "::1", "both"]);
    let packets = both.packets().unwrap();
    for (gossip, told) in &nodes {
        let other = member(&pool, &gossip.node_name().to_string());
        assert_eq!(other.addr(), gossip.local_addr());
        pool.send_best_effort(&other, b"hello").unwrap();
        told.expect("datagram hello");
        let theirs = gossip.packets().unwrap();
        theirs.send_to(b"question", SocketAddr::new(gossip.local_addr().ip(), port)).unwrap();
        assert_eq!(packets.recv(Some(PATIENCE)).unwrap().from, gossip.local_addr(), "never a mapped address");
    }
    let native = both.listen_tcp().unwrap();
    let mut client = TcpStream::connect(("127.0.0.1", port)).unwrap();
    client.write_all(b"GET").unwrap();
    assert_eq!(native.accept(Some(PATIENCE)).unwrap().1, client.local_addr().unwrap());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn unsuitable_sockets_are_refused_with_the_reason() {
    let [(tcp, udp), (other_tcp, other_udp)] = [pair("127.0.4.3"), pair("127.0.4.3")];
    let addr = tcp.local_addr().unwrap();
    let (port, other_port) = (addr.port(), other_tcp.local_addr().unwrap().port());
    let beside: SocketAddr = ([127, 0, 4, 4], port).into();
    let (tcp_beside, udp_beside) = (TcpListener::bind(beside).unwrap(), UdpSocket::bind(beside).unwrap());
    let new = |domain, kind| Socket::new(domain, kind, None).unwrap();
    let connected = UdpSocket::bind("127.0.4.5:0").unwrap();
    connected.connect(addr).unwrap();
    let connected_addr = connected.local_addr().unwrap();
    let datagrams = Socket::from(udp.try_clone().unwrap());
    let (t, u) = (|tcp: &TcpListener| tcp.try_clone().unwrap(), |udp: &UdpSocket| udp.try_clone().unwrap());
    const BOTH: &str = "each address needs a tcp and a udp socket";
    let cases = [
        (vec![], vec![], format!("no sockets to inherit; {BOTH}")),
        (vec![t(&tcp)], vec![], format!("inherited sockets: no udp socket for {addr}; {BOTH}")),
        (vec![], vec![u(&udp)], format!("inherited sockets: no tcp socket for {addr}; {BOTH}")),
        (
            vec![t(&tcp), tcp_beside],
            vec![u(&udp)],
            format!("inherited sockets: no udp socket for {beside}; {BOTH}"),
        ),
        (
            vec![t(&tcp)],
            vec![u(&udp), udp_beside],
            format!("inherited sockets: no tcp socket for {beside}; {BOTH}"),
        ),
        (
            vec![t(&tcp), other_tcp],
            vec![u(&udp), other_udp],
            format!(
                "bind addresses have different ports ({port} and {other_port}); all must use the same port"
            ),
        ),
        (vec![t(&tcp), t(&tcp)], vec![u(&udp)], format!("inherited tcp socket {addr} is given twice")),
        (
            vec![new(Domain::IPV4, Type::STREAM).into()],
            vec![u(&udp)],
            "inherited tcp socket 0.0.0.0:0 is not bound to a port".into(),
        ),
        (
            vec![datagrams.into()],
            vec![u(&udp)],
            format!("inherited tcp socket {addr} is a socket of another type"),
        ),
        (vec![t(&tcp)], vec![connected], format!("inherited udp socket {connected_addr} is connected")),
        (
            vec![new(Domain::UNIX, Type::STREAM).into()],
            vec![],
            "inherited tcp socket: not an internet socket".into(),
        ),
    ];

    for (tcp, udp, text) in cases {
        let error = Gossip::with_sockets(loopback("a"), Sockets { tcp, udp }).unwrap_err();
        assert_eq!(error.to_string(), text);
    }
    Gossip::with_sockets(loopback("a"), sockets([(tcp, udp)])).unwrap();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn a_socket_on_a_mapped_address_is_refused_with_the_reason() {
    let Ok(mapped) = Socket::new(Domain::IPV6, Type::STREAM, None) else {
        return gossip_testing::machine_lacks("IPv6 in the kernel");
    };
    mapped.set_only_v6(false).unwrap();
    mapped.bind(&"[::ffff:127.0.4.6]:0".parse::<SocketAddr>().unwrap().into()).unwrap();
    let addr = mapped.local_addr().unwrap().as_socket().unwrap();

    let error = Gossip::with_sockets(loopback("a"), Sockets { tcp: vec![mapped.into()], udp: vec![] });

    assert_eq!(
        error.unwrap_err().to_string(),
        format!("inherited tcp socket {addr} is an IPv4-mapped address; bind the IPv4 address itself")
    );
}

/// A started node over copies of sockets that the test keeps, and its native listener.
fn next_node((tcp, udp): &(TcpListener, UdpSocket), sniff_timeout: Duration) -> (Gossip, Listener) {
    let copies = (tcp.try_clone().unwrap(), udp.try_clone().unwrap());
    let config = Config { sniff_timeout, ..loopback("a") };
    let gossip = Gossip::with_sockets(config, sockets([copies])).unwrap();
    let listener = gossip.listen_tcp().unwrap();
    gossip.start().unwrap();
    (gossip, listener)
}

/// Answers one connection, if one comes soon.
fn serve(listener: &Listener) {
    if let Ok((mut client, _)) = listener.accept(Some(Duration::from_millis(5))) {
        client.read_exact(&mut [0; 3]).unwrap();
        client.write_all(b"ok").unwrap();
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn restarts_over_sockets_that_the_program_keeps_lose_no_connection() {
    let kept = pair("127.0.4.2");
    let addr = kept.0.local_addr().unwrap();
    let (ends, served, lost) = (AtomicBool::new(false), AtomicUsize::new(0), AtomicUsize::new(0));
    let client = || {
        while !ends.load(SeqCst) {
            let mut server = TcpStream::connect(addr).unwrap();
            server.set_read_timeout(Some(PATIENCE)).unwrap();
            let answered = server.write_all(b"GET").and_then(|()| server.read_exact(&mut [0; 2]));
            if answered.is_ok() { &served } else { &lost }.fetch_add(1, SeqCst);
        }
    };

    thread::scope(|scope| {
        let clients: Vec<_> = (0..4).map(|_| scope.spawn(client)).collect();
        for _ in 0..25 {
            let (gossip, listener) = next_node(&kept, Duration::from_secs(3));
            let before = served.load(SeqCst);
            eventually("the next node serves", || {
                serve(&listener);
                served.load(SeqCst) > before + 8
            });
            gossip.shutdown(PATIENCE).unwrap();
        }
        let (_last, listener) = next_node(&kept, Duration::from_secs(3));
        ends.store(true, SeqCst);
        eventually("all clients have ended", || {
            serve(&listener);
            clients.iter().all(|client| client.is_finished())
        });
    });

    assert_eq!(lost.load(SeqCst), 0, "{} were served", served.load(SeqCst));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn a_node_that_stops_accepting_delivers_its_connections_and_leaves_the_backlog_to_the_next() {
    let kept = pair("127.0.4.3");
    let addr = kept.0.local_addr().unwrap();
    let (old, listener) = next_node(&kept, Duration::from_millis(300));
    let silent = TcpStream::connect(addr).unwrap();
    let mut clients: Vec<_> = (0..3).map(|_| TcpStream::connect(addr).unwrap()).collect();
    clients.iter_mut().for_each(|client| client.write_all(b"GET").unwrap());
    eventually("all are accepted", || old.stats().connections_accepted == 4);

    old.stop_accepting().unwrap();

    let mut peers: Vec<_> =
        std::iter::from_fn(|| Some(listener.accept(Some(PATIENCE)).ok()?.1)).take(5).collect();
    let mut expected: Vec<_> = clients.iter().chain([&silent]).map(|c| c.local_addr().unwrap()).collect();
    peers.sort_unstable();
    expected.sort_unstable();
    assert_eq!(peers, expected);
    assert_eq!(listener.accept(Some(PATIENCE)).unwrap_err(), WaitError::Closed);
    let mut late = TcpStream::connect(addr).unwrap();
    late.write_all(b"GET").unwrap();
    old.shutdown(PATIENCE).unwrap();
    let (_next, listener) = next_node(&kept, Duration::from_secs(3));
    assert_eq!(listener.accept(Some(PATIENCE)).unwrap().1, late.local_addr().unwrap());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn connections_still_queued_after_accepting_stopped_go_to_the_next_node() {
    let kept = pair("127.0.4.4");
    let (old, listener) = next_node(&kept, Duration::from_secs(3));
    let mut client = TcpStream::connect(kept.0.local_addr().unwrap()).unwrap();
    client.write_all(b"GET").unwrap();
    eventually("it waits in the listener", || listener.stats().pending == 1);

    // Python does so at the end of a `with` block.
    old.stop_accepting().unwrap();
    old.shutdown(PATIENCE).unwrap();

    let (_next, listener) = next_node(&kept, Duration::from_secs(3));
    assert_eq!(listener.accept(Some(PATIENCE)).unwrap().1, client.local_addr().unwrap());
}
