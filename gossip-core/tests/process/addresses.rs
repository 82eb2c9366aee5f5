//! The addresses that a node binds and advertises: several, both families at once, a free port, an explicit one, and
//! mapped IPv4.

#[path = "../runtime/support.rs"]
#[allow(dead_code, reason = "this binary uses a part")]
mod support;

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream, UdpSocket};
use std::time::Duration;

use gossip_core::internal::base::settings;
use gossip_core::internal::runtime::config::{Config, KEYS};
use gossip_core::internal::runtime::gossip::Gossip;
use gossip_core::internal::runtime::pool::Pool;
use gossip_testing::uninterrupted;
use support::{PATIENCE, Recorder, eventually, join, loopback, member, names, quick};

const SOON: Duration = Duration::from_millis(200);

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

/// A started node on these addresses, one free port for all, with a quick pool.
fn on(
    name: &str,
    addrs: &[&str],
    edit: impl FnOnce(&mut Config),
) -> (Gossip, Pool, std::sync::Arc<Recorder>) {
    let mut config = Config { bind_addr: addrs.iter().map(|addr| ip(addr)).collect(), ..loopback(name) };
    edit(&mut config);
    let (gossip, told) = (Gossip::new(config).unwrap(), Recorder::new());
    let pool = gossip.register_pool(quick(1), Some(told.clone())).unwrap();
    gossip.start().unwrap();
    (gossip, pool, told)
}

/// A connection and a datagram to `to` reach the application of `gossip`, and its answer comes back.
fn expect_served(gossip: &Gossip, to: SocketAddr) {
    let (native, packets) = (gossip.listen_tcp().unwrap(), gossip.packets().unwrap());
    let mut client = TcpStream::connect(to).unwrap();
    client.write_all(b"GET").unwrap();
    let (mut server, peer) = native.accept(Some(PATIENCE)).unwrap();
    assert_eq!(peer, client.local_addr().unwrap());
    server.write_all(b"200").unwrap();
    let mut answer = [0; 3];
    client.read_exact(&mut answer).unwrap();
    assert_eq!(&answer, b"200");

    let udp = UdpSocket::bind(SocketAddr::new(client.local_addr().unwrap().ip(), 0)).unwrap();
    udp.set_read_timeout(Some(PATIENCE)).unwrap();
    udp.send_to(b"question", to).unwrap();
    let question = packets.recv(Some(PATIENCE)).unwrap();
    assert_eq!(question.from, udp.local_addr().unwrap());
    packets.send_to(b"answer", question.from).unwrap();
    assert_eq!(uninterrupted(|| udp.recv(&mut [0; 9])).unwrap(), 6);
}

/// `both` speaks both families and is joined by a node of each.
fn expect_both_families_are_gossiped_with(both: &Gossip) {
    let pool = both.pools().remove(0);
    let (v4, pool_v4, told_v4) = on("v4", &["127.0.0.1"], |_| {});
    let (v6, pool_v6, told_v6) = on("v6", &["::1"], |_| {});
    let port = both.local_addr().port();

    pool_v4.join(&[format!("127.0.0.1:{port}")], PATIENCE).unwrap();
    pool_v6.join(&[format!("[::1]:{port}")], PATIENCE).unwrap();

    for pool in [&pool, &pool_v4, &pool_v6] {
        eventually("everyone knows everyone", || names(pool) == ["both", "v4", "v6"]);
    }
    pool.broadcast(b"to all", PATIENCE).unwrap();
    told_v4.expect("datagram to all");
    told_v6.expect("datagram to all");
    for (name, gossip) in [("v4", &v4), ("v6", &v6)] {
        let other = member(&pool, name);
        assert_eq!(other.addr(), gossip.local_addr());
        pool.send_best_effort(&other, b"to one").unwrap();
        eventually("it answers by its own family", || pool.ping(&other, SOON).is_ok());
    }
    told_v4.expect("datagram to one");
    told_v6.expect("datagram to one");
    // A node announces one address. A member without a socket of that family can't probe it, but
    // hears from it and answers it, so that no member is taken for dead.
    let probes = |pool: &Pool| pool.stats().unwrap().machine.swim.probes;
    let before = [&pool, &pool_v4, &pool_v6].map(probes);
    eventually("everyone has probed everyone", || {
        [&pool, &pool_v4, &pool_v6].iter().zip(before).all(|(pool, before)| probes(pool) >= before + 4)
    });
    for pool in [&pool, &pool_v4, &pool_v6] {
        assert_eq!(pool.num_members(), 3, "{:?}", pool.stats());
        assert_eq!(pool.stats().unwrap().machine.swim.deaths, 0);
    }
    for host in ["127.0.0.1", "::1"] {
        expect_served(both, SocketAddr::new(ip(host), port));
    }
}

#[test]
fn a_node_on_addresses_of_both_families_gossips_with_nodes_of_either() {
    if !gossip_testing::has_ipv6() {
        return;
    }
    let (both, ..) = on("both", &["127.0.0.1", "::1"], |_| {});

    expect_both_families_are_gossiped_with(&both);
}

#[test]
fn a_node_on_both_wildcards_gossips_with_nodes_of_either_family() {
    if !gossip_testing::has_ipv6() {
        return;
    }
    let (both, ..) = on("both", &["0.0.0.0", "::"], |config| config.advertise_addr = Some(ip("127.0.0.1")));

    expect_both_families_are_gossiped_with(&both);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn several_addresses_share_one_free_port_which_is_advertised() {
    expect_one_advertised_port(["127.0.0.1", "127.0.3.1", "127.0.3.3"]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn addresses_of_both_families_share_one_free_port() {
    if gossip_testing::has_ipv6() {
        expect_one_advertised_port(["127.0.0.1", "127.0.3.1", "::1"]);
    }
}

fn expect_one_advertised_port(addrs: [&str; 3]) {
    let (a, pool_a, _) = on("a", &addrs, |_| {});
    let (_b, pool_b, _) = on("b", &["127.0.0.1"], |_| {});

    join(&pool_b, &a);

    let port = a.local_addr().port();
    let expected = addrs.map(|addr| SocketAddr::new(ip(addr), port));
    assert_ne!(port, 0);
    assert_eq!(a.local_addrs(), expected);
    assert_eq!([a.local_addr(), a.advertise_addr()], [expected[0]; 2]);
    assert_eq!(pool_a.local_node().unwrap().addr(), expected[0]);
    assert_eq!(member(&pool_b, "a").addr(), expected[0]);
    assert_eq!(a.listen(1).unwrap().local_addrs(), expected);
    assert_eq!(a.packets().unwrap().local_addrs(), expected);
    for to in expected {
        expect_served(&a, to);
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs more loopback addresses")]
fn an_explicit_address_is_advertised_and_reachable() {
    let (a, _, told) = on("a", &["127.0.0.1", "127.0.3.2"], |config| {
        config.advertise_addr = Some(ip("127.0.3.2"));
    });
    let (_b, pool_b, _) = on("b", &["127.0.0.1"], |_| {});

    join(&pool_b, &a);

    let expected = SocketAddr::new(ip("127.0.3.2"), a.local_addr().port());
    assert_eq!(a.advertise_addr(), expected);
    let seen = member(&pool_b, "a");
    assert_eq!(seen.addr(), expected);
    pool_b.ping(&seen, PATIENCE).unwrap();
    pool_b.send_best_effort(&seen, b"there").unwrap();
    told.expect("datagram there");
}

/// Passes datagrams between `node` and whoever wrote to `outside` last, as a router with a port mapping does.
fn map_port(outside: UdpSocket, node: SocketAddr) {
    std::thread::spawn(move || {
        let (mut bytes, mut client) = ([0; 2048], node);
        while let Ok((len, from)) = uninterrupted(|| outside.recv_from(&mut bytes)) {
            let to = if from == node { client } else { node };
            client = if from == node { client } else { from };
            let _ = outside.send_to(&bytes[..len], to);
        }
    });
}

#[test]
fn an_explicit_port_is_advertised() {
    let outside = UdpSocket::bind("127.0.0.1:0").unwrap();
    let expected = outside.local_addr().unwrap();
    let (a, pool_a, _) = on("a", &["127.0.0.1"], |config| config.advertise_port = expected.port());
    let (_b, pool_b, _) = on("b", &["127.0.0.1"], |_| {});
    map_port(outside, a.local_addr());

    join(&pool_b, &a);

    assert_eq!(a.advertise_addr(), expected);
    assert_ne!(a.local_addr(), expected);
    assert_eq!(pool_a.local_node().unwrap().addr(), expected);
    assert_eq!(member(&pool_b, "a").addr(), expected);
}

#[test]
fn a_mapped_ipv4_address_counts_as_ipv4_everywhere() {
    let mapped = ip("::ffff:127.0.0.1");
    let (a, pool_a, told) = on("a", &["::ffff:127.0.0.1"], |config| config.advertise_addr = Some(mapped));
    let (b, pool_b, _) = on("b", &["127.0.0.1"], |_| {});
    let port = a.local_addr().port();

    pool_b.join(&[format!("[::ffff:127.0.0.1]:{port}")], PATIENCE).unwrap();

    let expected = SocketAddr::new(ip("127.0.0.1"), port);
    assert_eq!(a.local_addrs(), [expected]);
    assert_eq!(a.advertise_addr(), expected);
    assert_eq!(member(&pool_b, "a").addr(), expected);
    eventually("both know each other", || names(&pool_a) == ["a", "b"]);
    assert_eq!(member(&pool_a, "b").addr(), b.local_addr());
    pool_b.send_to_address(SocketAddr::new(mapped, port), b"mapped").unwrap();
    told.expect("datagram mapped");
}

#[test]
fn a_wildcard_advertises_an_address_of_this_host_or_the_error_says_what_to_set() {
    let mut config = loopback("a");
    settings::set(KEYS, &mut config, "bind_addr", "0.0.0.0, ::").unwrap();

    match Gossip::new(config) {
        Ok(gossip) => {
            let told = gossip.advertise_addr();
            let own = if_addrs::get_if_addrs().unwrap();
            let has_network =
                own.iter().any(|it| it.is_oper_up() && !it.is_loopback() && !it.is_link_local());
            assert!(own.iter().any(|it| it.ip() == told.ip()), "{told}");
            assert_eq!(told.ip().is_loopback(), !has_network, "{told}");
            assert_eq!(told.port(), gossip.local_addr().port());
        }
        Err(error) => assert!(error.to_string().ends_with("; set advertise_addr"), "{error}"),
    }
}
