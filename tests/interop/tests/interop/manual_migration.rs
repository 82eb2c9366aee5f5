//! A running cluster of Go and Rust nodes migrates to encryption and to a label, and stays connected throughout.
//!
//! Rust nodes change while they run. memberlist's configuration is fixed when it starts, so the Go nodes are restarted
//! one by one, as their operators would do it.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use gossip_core::PoolConfig;
use gossip_interop::{
    Launch, Peer, Program, Release, RustNode, bare, eventually, key, meet, memberlist_or_skip, own_address,
};

const SOON: Duration = Duration::from_millis(200);
const KEY: &[u8] = &[7; 32];
/// A member is suspected for 4 s, as with memberlist's preset for a LAN. A restart must end within that time, or the
/// news of the old process's death could arrive after the new process has joined.
const SUSPICION_MULT: u32 = 20;

fn launch(program: &Program, name: &str, addr: SocketAddr) -> Launch {
    program.peer(name).at(addr).suspicion(SUSPICION_MULT)
}

/// Stops a Go node and starts it again at the same address.
fn restart(program: &Program, old: &Peer, set_up: impl Fn(Launch) -> Launch) -> Peer {
    let (name, addr): (String, SocketAddr) = (old.name().to_owned(), old.addr());
    old.kill();
    set_up(launch(program, &name, addr)).start()
}

/// Messages in datagrams and streams, both ways.
fn talk(rust: &RustNode, go: &Peer) {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let text = |what: &str, from: &str| format!("{what} {} from {from}", COUNT.fetch_add(1, Relaxed));

    let (datagram, stream) = (text("datagram", &rust.name()), text("stream", &rust.name()));
    rust.send(go.name(), &datagram);
    rust.send_reliable(go.name(), &stream);
    go.wait_message(&datagram);
    go.wait_message(&stream);

    let (datagram, stream) = (text("datagram", go.name()), text("stream", go.name()));
    go.send(&rust.name(), &datagram);
    go.send_reliable(&rust.name(), &stream);
    rust.wait_message(&datagram);
    rust.wait_message(&stream);
}

/// All members know each other, and those who can reach each other directly talk.
fn is_one(rust: &[RustNode], go: &[Peer]) {
    for node in rust {
        go.iter().for_each(|peer| drop(node.wait_member(peer.name())));
        rust.iter().for_each(|other| drop(node.wait_member(&other.name())));
    }
    for peer in go {
        go.iter().for_each(|other| drop(peer.wait_member(other.name())));
        for node in rust {
            peer.wait_member(&node.name());
            // A node's label is known once it has sent something.
            let member = node.member(peer.name());
            eventually("it answers", || node.pool().ping(&member, SOON).is_ok());
            talk(node, peer);
        }
    }
}

/// The Go nodes get an address of their own, where no other test takes their ports during a restart.
fn two_and_two(program: &Program, home: u8) -> ([RustNode; 2], Vec<Peer>) {
    let config = PoolConfig { suspicion_mult: SUSPICION_MULT, ..bare() };
    let rust = ["ours-1", "ours-2"].map(|name| RustNode::start(name, config.clone()));
    let go: Vec<_> =
        ["go-1", "go-2"].map(|name| launch(program, name, (own_address(home), 0).into()).start()).into();
    meet(&rust[0], &rust[1]);
    go.iter().for_each(|peer| meet(&rust[0], peer));
    is_one(&rust, &go);
    (rust, go)
}

#[test]
fn a_mixed_cluster_moves_from_plain_to_encrypted() {
    for release in Release::tested() {
        let Some(program) = memberlist_or_skip(release) else { return };
        let (rust, mut go) = two_and_two(&program, 30);

        // Install the key, then speak encrypted, then require it; each on all before the next.
        for (incoming, outgoing) in [(false, false), (false, true), (true, true)] {
            for node in &rust {
                node.pool().set_gossip_verify(incoming, outgoing).unwrap();
                node.pool().add_key(key(KEY)).unwrap();
            }
            for peer in &mut go {
                *peer = restart(&program, peer, |go| go.key(KEY).verify(incoming, outgoing));
                meet(&rust[0], peer);
            }
            is_one(&rust, &go);
        }

        let plain = program.peer("plain").start();
        assert!(plain.try_command(&format!("join {}", rust[0].addr())).is_err());
        assert!(plain.try_command(&format!("join {}", go[0].addr())).is_err());
    }
}

#[test]
fn a_mixed_cluster_moves_from_no_label_to_one() {
    for release in Release::with_labels() {
        let Some(program) = memberlist_or_skip(release) else { return };
        let (rust, mut go) = two_and_two(&program, 31);

        rust.iter().for_each(|node| node.pool().accept_label(b"blue").unwrap());
        is_one(&rust, &go);
        // The Go nodes can't communicate until both have migrated. The Rust nodes pass on their updates.
        for index in 0..go.len() {
            go[index] = restart(&program, &go[index], |go| go.label("blue"));
            meet(&rust[index], &go[index]);
            is_one(&rust, &go);
        }
        rust.iter().for_each(|node| node.pool().speak_label(b"blue").unwrap());
        is_one(&rust, &go);
        rust.iter().for_each(|node| node.pool().require_label(b"blue").unwrap());
        is_one(&rust, &go);

        let outside = program.peer("outside").start();
        assert!(outside.try_command(&format!("join {}", rust[0].addr())).is_err());
        let inside = program.peer("inside").label("blue").start();
        meet(&rust[1], &inside);
    }
}

#[test]
fn a_node_between_two_labels_keeps_both_halves_together() {
    let Some(program) = memberlist_or_skip(Release::V0_7) else { return };
    // A suspicion lasts only 400 ms, so that a false one would soon end in a death.
    let config = PoolConfig { next_label: Some("blue".into()), suspicion_mult: 2, ..bare() };
    let between = RustNode::start("between", config);
    let go =
        [program.peer("plain"), program.peer("blue").label("blue")].map(|peer| peer.suspicion(2).start());
    go.iter().for_each(|peer| meet(&between, peer));

    // They reach each other only through the Rust nodes, but neither declares the other dead.
    is_one(std::slice::from_ref(&between), &go);
    let name = go[1].name();
    go[1].kill();
    between.wait_gone(name);
    go[0].wait_gone(name);
}

#[test]
fn a_go_node_that_was_declared_dead_returns_with_the_new_key_and_label() {
    let Some(program) = memberlist_or_skip(Release::V0_7) else { return };
    let (rust, mut go) = two_and_two(&program, 32);
    for node in &rust {
        node.pool().set_gossip_verify(false, false).unwrap();
        node.pool().add_key(key(KEY)).unwrap();
        node.pool().accept_label(b"blue").unwrap();
    }

    go.iter().for_each(Peer::kill);
    for peer in &go {
        rust.iter().for_each(|node| node.wait_gone(peer.name()));
    }
    for peer in &mut go {
        *peer = launch(&program, peer.name(), peer.addr()).key(KEY).verify(false, true).label("blue").start();
        meet(&rust[0], peer);
    }

    is_one(&rust, &go);
}
