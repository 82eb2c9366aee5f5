//! A label pool behind a gateway that removes the labels of inbound traffic.

#[path = "../runtime/support.rs"]
#[allow(dead_code, reason = "this binary uses a part")]
mod support;

use std::net::UdpSocket;

use gossip_core::internal::mux::prefix::Framing;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::wire::encode::encode_ping;
use gossip_core::internal::wire::message::Ping;
use gossip_testing::uninterrupted;
use support::{PATIENCE, eventually, names, node, quick, started_with};

const HEADER: &[u8] = b"\xF4\x03dc1";

fn unchecked() -> PoolConfig {
    PoolConfig { framing: Framing::Label("dc1".into()), skip_inbound_label_check: true, ..quick(1) }
}

#[test]
fn without_the_check_a_label_pool_accepts_unlabelled_traffic_and_responds_with_its_label() {
    let (gossip, pool, _) = started_with("behind", unchecked());
    let client = UdpSocket::bind("127.0.0.1:0").unwrap();
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut ping = Vec::new();
    encode_ping(&Ping { seq: 7, node: b"behind"[..].into(), ..Ping::default() }, &mut ping);

    // Go refuses a second header, too: "unexpected double packet label header".
    client.send_to(&[HEADER, &ping].concat(), gossip.local_addr()).unwrap();
    client.send_to(&ping, gossip.local_addr()).unwrap();

    let mut answer = [0; 100];
    let len = uninterrupted(|| client.recv(&mut answer)).unwrap();
    assert!(answer[..len].starts_with(HEADER), "{:02x?}", &answer[..len]);
    let stats = pool.stats().unwrap().machine;
    assert_eq!((stats.refused_for("label_double"), stats.refused.total()), (1, 1));
}

#[test]
fn without_the_check_a_label_pool_is_joined_by_a_node_without_a_label() {
    let (gossip, pool, _) = started_with("behind", unchecked());
    let (_other, joining, _) = started_with("bare", PoolConfig { framing: Framing::Bare, ..quick(1) });

    joining.join(&[gossip.local_addr().to_string()], PATIENCE).unwrap();

    eventually("both know each other", || names(&pool) == ["bare", "behind"] && names(&joining).len() == 2);
}

#[test]
fn without_the_check_a_label_pool_takes_the_place_of_the_bare_one() {
    let gossip = node("behind");
    gossip.register_pool(unchecked(), None).unwrap();

    let second = gossip.register_pool(PoolConfig { framing: Framing::Bare, ..quick(2) }, None);

    let text = "pool 1 already handles traffic without a prefix or label; a port can have only one such pool";
    assert_eq!(second.unwrap_err().to_string(), text);
}
