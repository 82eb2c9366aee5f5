//! The program's clients at the seed port of workers. `tests/traffic` has the cases that need processes or root.

#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "tests read the clock")]

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use gossip_core::{ConnectSettings, Gossip, Listener, Pool, WaitError};
use gossip_testing::uninterrupted;

use super::support::*;
use super::workers::Host;

/// A worker that hasn't started.
fn worker(host: &Host, settings: &[(&str, &str)]) -> (Gossip, Pool) {
    let ip = ip_of(host).to_string();
    // The tests ping the seed port without a key.
    let common = [("bind_addr", ip.as_str()), ("allow_unencrypted", "true")];
    let settings = ConnectSettings::read("shop", &[&common, settings].concat(), []).unwrap();
    let node = settings.new_node().unwrap();
    let pool = node.register_pool(settings.pool, None).unwrap();
    (node, pool)
}

fn script(host: &Host) -> Gossip {
    let (node, _) = worker(host, &[]);
    node.start().unwrap();
    node
}

fn server(host: &Host) -> (Gossip, Listener) {
    let (node, _) = worker(host, &[]);
    let listener = node.listen_tcp().unwrap();
    node.start().unwrap();
    (node, listener)
}

fn ip_of(host: &Host) -> IpAddr {
    host.silent_port(0).1.local_addr().unwrap().ip()
}

fn seed_port(host: &Host) -> SocketAddr {
    SocketAddr::new(ip_of(host), 7946)
}

fn request(to: SocketAddr, first: &[u8]) -> TcpStream {
    let mut client = TcpStream::connect(to).unwrap();
    client.write_all(first).unwrap();
    client
}

/// The number of connections at the doors of the holder, for workers that `ask` or `wait`.
fn tickets(host: &Host, door: &str) -> usize {
    let (name, sockets) =
        (format!("@gossip-seed-{}-", seed_port(host)), std::fs::read("/proc/net/unix").unwrap());
    let is_ticket = |line: &&str| line.contains(&name) && line.ends_with(door) && line.contains(" 0001 03 ");
    String::from_utf8_lossy(&sockets).lines().filter(is_ticket).count()
}

/// Lets a holder act on the tickets that it has, by a round trip through its network threads.
fn answers_at_seed_port(host: &Host) {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    socket.send_to(b"\xfe\x01\xf4\x04shop\x00\x81\xa5SeqNo\x07", seed_port(host)).unwrap();
    uninterrupted(|| socket.recv(&mut [0; 2048])).unwrap();
}

#[test]
fn a_reply_leaves_from_the_port_that_was_asked() {
    let host = Host::new();
    let node = script(&host);
    let packets = node.packets().unwrap();
    let client = UdpSocket::bind("127.0.0.1:0").unwrap();
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    let source_of_reply = || {
        packets.send_to(b"answer", client.local_addr().unwrap()).unwrap();
        uninterrupted(|| client.recv_from(&mut [0; 9])).unwrap().1
    };
    assert_eq!(source_of_reply(), node.local_addr(), "nothing was asked yet");

    for asked in [seed_port(&host), node.local_addr(), seed_port(&host)] {
        client.send_to(b"question", asked).unwrap();
        packets.recv(Some(PATIENCE)).unwrap();

        assert_eq!(source_of_reply(), asked);
    }

    node.stop_accepting().unwrap();
    eventually("the seed port is closed", || !node.holds_seed_port());
    assert_eq!(source_of_reply(), node.local_addr());
}

#[test]
fn a_server_gets_the_port_from_a_script_and_from_an_agent() {
    for is_agent in [false, true] {
        let host = Host::new();
        let holder = script(&host);
        let _dashboard = is_agent.then(|| {
            holder.mark_as_agent();
            holder.listen_tcp().unwrap()
        });

        let (node, listener) = server(&host);

        eventually("the server has the port", || node.holds_seed_port());
        let _client = request(seed_port(&host), b"GET");
        listener.accept(Some(PATIENCE)).unwrap();
        node.shutdown(PATIENCE).unwrap();
        eventually("the port returns", || holder.holds_seed_port());
    }
}

#[test]
fn the_port_follows_listeners_that_are_opened_and_closed_later() {
    let host = Host::new();
    let (first, second) = (script(&host), script(&host));

    let packets = second.packets().unwrap();
    eventually("the second has the port", || second.holds_seed_port());

    let _listener = first.listen(0x0101).unwrap();
    eventually("the first asks", || tickets(&host, "ask") == 1);
    answers_at_seed_port(&host);
    assert!(second.holds_seed_port(), "a holder that serves clients keeps the port");

    packets.close();
    eventually("the first has the port", || first.holds_seed_port());
}

#[test]
fn neither_a_script_nor_a_server_with_another_key_gets_the_port() {
    let host = Host::new();
    let (holder, _other) = (script(&host), script(&host));
    let (stranger, pool) = worker(&host, &[("keys", "AAAAAAAAAAAAAAAAAAAAAA==")]);
    let _listener = stranger.listen_tcp().unwrap();
    stranger.start().unwrap();

    pool.join(&[holder.local_addr().to_string()], PATIENCE).unwrap_err();
    eventually("both only wait", || (tickets(&host, "wait"), tickets(&host, "ask")) == (2, 0));

    answers_at_seed_port(&host);
    assert!(holder.holds_seed_port());
}

#[test]
fn a_server_on_any_free_port_joins_the_holder_before_it_gets_the_port() {
    let (host, settings) = (Host::new(), [("worker_ports", "0")]);
    let (holder, _) = worker(&host, &settings);
    holder.start().unwrap();
    let (node, pool) = worker(&host, &settings);
    let _listener = node.listen_tcp().unwrap();

    node.start().unwrap();

    eventually("the server has the port", || node.holds_seed_port());
    assert_eq!(pool.num_members(), 2);
}

#[test]
fn a_stopping_holder_still_serves_the_connections_that_it_has_accepted() {
    let host = Host::new();
    let (old, _) = worker(&host, &[("sniff_timeout", "1min")]);
    let listener = old.listen(0x0101).unwrap();
    old.start().unwrap();
    let (new, _listener) = server(&host);
    eventually("the new one has joined", || tickets(&host, "ask") == 1);
    let mut client = request(seed_port(&host), b"\x01");

    old.stop_accepting().unwrap();
    eventually("the new one has the port", || new.holds_seed_port());
    client.write_all(b"\x01!").unwrap();

    let mut byte = [0];
    listener.accept(Some(PATIENCE)).unwrap().0.read_exact(&mut byte).unwrap();
    assert_eq!(&byte, b"!");
    assert_eq!(listener.accept(Some(PATIENCE)).map(drop), Err(WaitError::Closed));
}

/// Polling would be this quick in one of five handovers, and a busy machine may delay any one.
#[test]
fn the_next_worker_has_the_port_within_50_ms() {
    for (serves, door) in [(true, "ask"), (false, "wait")] {
        let host = Host::new();
        let start = || {
            let node = script(&host);
            (serves.then(|| node.packets().unwrap()), node)
        };
        let (mut holder, mut in_a_row) = (start(), 0);

        eventually("five handovers in a row are quick", || {
            let next = start();
            eventually("the next one waits", || tickets(&host, door) == 1);
            let begun = Instant::now();
            holder.1.stop_accepting().unwrap();
            eventually("the next one has the port", || next.1.holds_seed_port());
            in_a_row = if begun.elapsed() < Duration::from_millis(50) { in_a_row + 1 } else { 0 };
            holder.1.leave(PATIENCE).unwrap();
            holder = next;
            in_a_row == 5
        });
    }
}

/// A worker with one listener for clients, and one for probes.
fn server_with_probes(host: &Host) -> (Gossip, Listener, Listener) {
    let (node, _) = worker(host, &[]);
    let (clients, probes) = (node.listen_prefix(b"*").unwrap(), node.listen_prefix(b"GET /").unwrap());
    node.start().unwrap();
    (node, clients, probes)
}

#[test]
fn a_holder_that_has_closed_a_listener_gives_way_to_a_worker_that_has_it() {
    // The neighbour starts before the drain, or during it.
    for is_late in [false, true] {
        let host = Host::new();
        let (holder, closed, _probes) = server_with_probes(&host);
        let (_bystander, _other) = server(&host);
        let early = (!is_late).then(|| server_with_probes(&host));
        eventually("the others ask", || tickets(&host, "ask") == if is_late { 1 } else { 2 });

        closed.close();
        let (neighbour, clients, _probes) = early.unwrap_or_else(|| server_with_probes(&host));

        eventually("the holder has given way", || !holder.holds_seed_port());
        eventually("the neighbour has the port", || neighbour.holds_seed_port());
        let _client = request(seed_port(&host), b"*1");
        clients.accept(Some(PATIENCE)).unwrap();
    }
}

#[test]
fn a_holder_keeps_the_port_if_no_worker_has_the_listener_that_it_has_closed() {
    let host = Host::new();
    let (holder, clients, probes) = server_with_probes(&host);
    let (_neighbour, _other) = server(&host);
    eventually("the neighbour asks", || tickets(&host, "ask") == 1);

    probes.close();

    for _ in 0..20 {
        let _client = request(seed_port(&host), b"*1");
        clients.accept(Some(PATIENCE)).unwrap();
    }
    assert!(holder.holds_seed_port() && tickets(&host, "ask") == 1);
}

#[test]
fn a_worker_that_drains_does_not_get_the_port_for_another_listener() {
    let host = Host::new();
    let (holder, clients, closed_probes) = server_with_probes(&host);
    let (_draining, closed_clients, _probes) = server_with_probes(&host);
    eventually("the second asks", || tickets(&host, "ask") == 1);

    closed_clients.close();
    closed_probes.close();

    for _ in 0..20 {
        let _client = request(seed_port(&host), b"*1");
        clients.accept(Some(PATIENCE)).unwrap();
    }
    assert!(holder.holds_seed_port());
}
