//! The warnings about clients that the program loses because they begin with 0xFE.

use std::io::Write;
use std::net::{TcpStream, UdpSocket};
use std::time::Duration;

use gossip_core::internal::wire::keyring::Key;
use gossip_core::{Config, Gossip, Keyring, Listener, LogLevel, Packets, PoolConfig, Put};

use super::support::*;

const WARNING: &str = "begins with 0xfe";

/// A node with pool 1, the native listener and the packet receiver.
fn server(sniff_timeout: Duration) -> (Gossip, Kept, Listener, Packets) {
    let (gossip, kept) = logging(Config { sniff_timeout, ..loopback("server") }, LogLevel::Warn);
    gossip.register_pool(quick(1), None).unwrap();
    let (listener, packets) = (gossip.listen_tcp().unwrap(), gossip.packets().unwrap());
    gossip.start().unwrap();
    (gossip, kept, listener, packets)
}

fn connect(to: &Gossip, first: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(to.local_addr()).unwrap();
    stream.write_all(first).unwrap();
    stream
}

fn send(to: &Gossip, datagram: &[u8]) {
    UdpSocket::bind("127.0.0.1:0").unwrap().send_to(datagram, to.local_addr()).unwrap();
}

/// All warnings of this kind, including those that were still queued.
fn warnings(gossip: &Gossip, kept: &Kept) -> Vec<String> {
    gossip.shutdown(PATIENCE).unwrap();
    kept.find(WARNING).iter().map(ToString::to_string).collect()
}

#[test]
fn lost_clients_are_logged_once_for_each_protocol() {
    // The second has the prefix of a pool that the node has.
    for first in [&b"\xFEsome request"[..], b"\xFE\x01\xFAsome request"] {
        let (gossip, kept, ..) = &server(PATIENCE);

        let _clients = [(); 3].map(|()| (send(gossip, first), connect(gossip, first)));

        eventually("all have arrived", || {
            let stats = gossip.stats();
            (stats.packets_received, stats.connections_accepted) == (3, 3)
        });
        kept.expect_warning("a datagram that is not gossip begins with 0xfe");
        kept.expect_warning("a connection that is not gossip begins with 0xfe");
        assert_eq!(warnings(gossip, kept).len(), 2);
    }
}

#[test]
fn a_quic_packet_that_goes_to_pool_0_is_logged() {
    let (gossip, kept, ..) = &server(PATIENCE);
    let _pool = gossip.register_pool(quick(0), None).unwrap();

    send(gossip, &[&b"\xFE\0\0\0\x01\x08"[..], &[7; 60]].concat());

    kept.expect_warning(WARNING);
}

#[test]
fn a_client_that_waits_after_two_bytes_is_logged() {
    let (gossip, kept, ..) = &server(Duration::from_millis(50));

    let _client = connect(gossip, b"\xFE\x09");

    kept.expect_warning(WARNING);
    eventually("it is closed", || gossip.stats().connections_unknown_pool == 1);
}

#[test]
fn nothing_is_logged_if_the_program_would_not_have_received_it() {
    let (gossip, _pool, kept) = started("a", LogLevel::Warn);
    let _other_protocol = gossip.listen(0x0101).unwrap();

    send(&gossip, b"\xFEsome request");
    let _clients = [connect(&gossip, b"\xFEsome request"), connect(&gossip, b"\xFE\x09")];

    eventually("all are dropped", || {
        let stats = gossip.stats();
        (stats.packets_unknown_pool, stats.connections_unknown_pool) == (1, 2)
    });
    assert_eq!(warnings(&gossip, &kept), [""; 0]);
}

#[test]
fn gossip_whose_prefix_arrives_first_is_not_logged() {
    let (gossip, kept, ..) = &server(PATIENCE);
    let mut member = connect(gossip, b"\xFE\x09");
    eventually("the port has seen the prefix", || gossip.stats().connections_accepted == 1);

    member.write_all(b"\x06\x83").unwrap();

    eventually("it is closed", || gossip.stats().connections_unknown_pool == 1);
    assert_eq!(warnings(gossip, kept), [""; 0]);
}

#[test]
fn gossip_for_a_pool_that_the_node_lacks_is_not_logged() {
    let (gossip, kept, ..) = &server(PATIENCE);
    let key = Key::new(&[7; 16]).unwrap();
    let keyring = Keyring::new([key.clone()], Some(key)).unwrap();
    let with_map = |id| PoolConfig { map_size: 1 << 20, ..quick(id) };
    let configs = [
        with_map(2),
        PoolConfig { label: "shop".into(), ..with_map(3) },
        PoolConfig { keyring: keyring.clone(), ..with_map(4) },
        PoolConfig { keyring, protocol_version: 1, ..quick(5) },
        PoolConfig { enable_compression: false, protocol_version: 5, ..with_map(6) },
    ];
    let (other, _) = logging(loopback("other"), LogLevel::Off);
    other.start().unwrap();
    let seed = [gossip.local_addr().to_string()];

    for config in configs {
        let (id, has_map) = (config.id, config.map_size > 0);
        let (here, there) = (gossip.register_pool(config.clone(), None), other.register_pool(config, None));
        let (here, there) = (here.unwrap(), there.unwrap());
        there.join(&seed, PATIENCE).unwrap();
        here.shutdown(PATIENCE).unwrap();
        let before = gossip.stats();

        for message in [&b""[..], b"hello", &[b'a'; 1000]] {
            there.send_to_address(gossip.local_addr(), message).unwrap();
        }
        there.broadcast(b"news", PATIENCE).unwrap();
        if has_map {
            there.put("key", b"value", Put::default()).unwrap();
        }
        there.join(&seed, PATIENCE).unwrap_err();

        eventually(&format!("the traffic of pool {id} is dropped"), || {
            let stats = gossip.stats();
            stats.packets_unknown_pool > before.packets_unknown_pool + 3
                && stats.connections_unknown_pool > before.connections_unknown_pool
        });
    }

    assert_eq!(warnings(gossip, kept), [""; 0]);
}
