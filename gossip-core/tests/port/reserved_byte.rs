//! DNS and QUIC choose their first bytes at random, so they may begin like a pool's prefix.

use gossip_core::internal::base::ids::PoolId;
use gossip_core::internal::mux::prefix::Framing;
use gossip_core::internal::mux::routes::{Owner, Routes, Routing};
use gossip_core::internal::net::error::NetError;
use gossip_testing::uninterrupted;

use crate::support::{Host, PATIENCE};

const QUERY: &[u8] = b"\x01\x20\0\x01\0\0\0\0\0\0\x03web\x07example\0\0\x01\0\x01";
const RESPONSE: &[u8] = b"\x81\x83\0\x01\0\0\0\0\0\0\x03web\x07example\0\0\x01\0\x01";

#[test]
fn dns_reaches_the_receiver_with_every_id_beside_all_prefix_pools() {
    let mut routes = Routes::default();
    routes.add_packet_receiver().unwrap();
    for id in 0..=u8::MAX {
        routes.add_pool(PoolId(id), Framing::Prefix).unwrap();
    }

    for id in 0..=u16::MAX {
        for message in [QUERY, RESPONSE] {
            let routing = routes.judge_datagram(&[&id.to_be_bytes(), message].concat());
            assert_eq!(routing, Routing::Owned { owner: Owner::Packets, skip: 0 }, "{id:04x}");
        }
    }
}

#[test]
fn dns_and_quic_that_begin_with_the_reserved_byte_pass_in_both_directions() {
    let host = Host::start();
    let (_pool, packets, client) = (host.pool(1), host.port.packets().unwrap(), host.udp());
    let datagrams = [
        [b"\xFE\x01", QUERY].concat(),
        [b"\xFE\x17", QUERY].concat(),
        [b"\xFE\x01", RESPONSE].concat(),
        b"\xFE\0\0\0\x01\x08a retry of version 1".to_vec(),
        b"\xFE\x6B\x33\x43\xCF\x08a handshake of version 2".to_vec(),
        b"\xFE\0\0\0\0\x08a version negotiation".to_vec(),
    ];

    for datagram in datagrams {
        client.send(&datagram).unwrap();
        let received = packets.recv(Some(PATIENCE)).unwrap();
        packets.send_to(&received.bytes, received.from).unwrap();

        let mut echo = [0; 100];
        let len = uninterrupted(|| client.recv(&mut echo)).unwrap();
        assert_eq!(echo[..len], datagram);
    }
}

#[test]
fn gossip_that_resembles_dns_stays_with_its_pool_and_cannot_be_sent() {
    let host = Host::start();
    let (mut pool, packets) = (host.pool(1), host.port.packets().unwrap());
    let compound = b"\xFE\x01\x07\x04\0\x01\0\x02\0\x02\0\x02\x08\x08a\x08b\x08c";
    let user_message = b"\xFE\x01\x08\0\0\x01\0\0\0\0\0\0\x03web";

    for gossip in [&compound[..], user_message] {
        host.udp().send(gossip).unwrap();

        assert_eq!(*host.datagram(&mut pool).bytes, gossip[2..]);
        assert!(matches!(packets.send_to(gossip, host.addr()), Err(NetError::ReservedByte)));
    }
}
