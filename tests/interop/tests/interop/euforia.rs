//! Rust nodes and `euforia/gossip` v0.6.0: pools, listeners and datagrams of one port.

use gossip_core::{PoolConfig, State, dial};
use gossip_interop::{
    DEADLINE, Event, Peer, RustNode, euforia_or_skip, eventually, http_get, keyring, know, meet, prefixed,
    say, serve_echo, serve_http, talk,
};

#[test]
fn members_meet_in_both_pools_whichever_joins() {
    let Some(go) = euforia_or_skip() else { return };
    let one = RustNode::start("ours", PoolConfig { meta: "red".into(), ..prefixed(1) });
    let two = one.and(PoolConfig { meta: "red".into(), ..prefixed(2) });
    let go = go.peer("go").meta("green").start();

    meet(&one, &go.pool(1));
    meet(&go.pool(2), &two);

    for (rust, id) in [(&one, 1), (&two, 2)] {
        rust.wait_meta("go", "green");
        go.pool(id).wait_meta("ours", "red");
        assert_eq!(rust.all_refused(), []);
    }
}

#[test]
fn members_talk_in_both_pools() {
    let Some(go) = euforia_or_skip() else { return };
    let one = RustNode::start("ours", prefixed(1));
    let two = one.and(prefixed(2));
    let go = go.peer("go").start();
    meet(&one, &go.pool(1));
    meet(&go.pool(2), &two);

    talk(&go.pool(1), &one);
    talk(&two, &go.pool(2));
}

#[test]
fn members_talk_uncompressed() {
    let Some(go) = euforia_or_skip() else { return };
    let rust = RustNode::start("ours", PoolConfig { enable_compression: false, ..prefixed(7) });
    let go = go.peer("go").pools(&[7]).compress(false).start().pool(7);

    meet(&rust, &go);
    talk(&rust, &go);
}

#[test]
fn members_talk_encrypted() {
    let Some(go) = euforia_or_skip() else { return };
    for key in [&[16; 16][..], &[24; 24], &[32; 32]] {
        let rust = RustNode::start("ours", PoolConfig { keyring: keyring(&[key]), ..prefixed(255) });
        let go = go.peer("go").pools(&[255]).key(key).start().pool(255);

        meet(&rust, &go);
        talk(&go, &rust);
        assert_eq!(rust.all_refused(), []);
    }
}

#[test]
fn answers_to_probes_carry_payloads() {
    let Some(go) = euforia_or_skip() else { return };
    let rust = RustNode::start("ours", prefixed(1));
    rust.set_ack("payload of ours");
    let go = go.peer("go").ack("payload of go").start().pool(1);
    meet(&rust, &go);

    rust.ping("go");
    go.ping("ours");

    rust.wait_ack("go", "payload of go");
    go.wait_ack("ours", "payload of ours");
}

/// The memberlist in the Go node is older than 0.1.6: its leaves look like deaths.
#[test]
fn a_node_that_leaves_one_pool_stays_in_the_other() {
    let Some(go) = euforia_or_skip() else { return };
    let one = RustNode::start("ours", prefixed(1));
    let two = one.and(prefixed(2));
    let go = go.peer("go").start();
    meet(&one, &go.pool(1));
    meet(&two, &go.pool(2));

    go.pool(1).leave();
    one.wait_end("go", State::Dead);
    two.leave();
    go.pool(2).wait_gone("ours");

    // Go's memberlist can't join again after a leave, but this library can.
    two.join(go.addr());
    know(&two, &go.pool(2));
    one.wait_gone("go");
}

#[test]
fn a_node_that_dies_is_missed_in_both_pools() {
    let Some(go) = euforia_or_skip() else { return };
    let one = RustNode::start("ours", prefixed(1));
    let two = one.and(prefixed(2));
    let dies = go.peer("dies").start();
    let stays = go.peer("stays").start();
    for (rust, id) in [(&one, 1), (&two, 2)] {
        meet(&stays.pool(id), rust);
        meet(rust, &dies.pool(id));
        know(&stays.pool(id), &dies.pool(id));
    }

    dies.kill();
    for rust in [&one, &two] {
        rust.wait_end("dies", State::Dead);
    }
    one.crash();
    for id in [1, 2] {
        stays.pool(id).wait_gone("ours");
        stays.pool(id).wait_gone("dies");
    }
}

#[test]
fn a_pool_that_we_do_not_have_has_no_owner_and_is_counted() {
    let Some(go) = euforia_or_skip() else { return };
    let rust = RustNode::start("ours", prefixed(1));
    let go = go.peer("go").start();

    assert!(go.pool(2).try_command(&format!("join {}", rust.addr())).is_err());

    eventually("the stream is counted", || rust.node().stats().connections_unknown_pool > 0);
    meet(&go.pool(1), &rust);
}

#[test]
fn each_side_dials_the_other_s_muxed_listener() {
    const OUR_ECHO: u16 = 0x0102;
    let Some(go) = euforia_or_skip() else { return };
    let rust = RustNode::start("ours", prefixed(1));
    serve_echo(rust.node().listen(OUR_ECHO).unwrap(), "ours");
    let go = go.peer("go").start();
    meet(&rust, &go.pool(1));

    let echo = dial(&go.addr().to_string(), Some(Peer::ECHO), DEADLINE).unwrap();
    assert_eq!(say(&echo, "one line"), "go: one line");
    assert_eq!(say(&echo, "and another"), "go: and another");
    assert_eq!(go.dial(rust.addr(), OUR_ECHO, "hello there"), "ours: hello there");
}

#[test]
fn each_side_asks_the_other_s_web_server() {
    let Some(go) = euforia_or_skip() else { return };
    let rust = RustNode::start("ours", prefixed(1));
    serve_http(rust.node().listen_tcp().unwrap(), "ours");
    let go = go.peer("go").start();
    meet(&go.pool(1), &rust);

    let web = dial(&go.addr().to_string(), None, DEADLINE).unwrap();
    assert_eq!(http_get(&web), "hello from go");
    assert_eq!(go.http(rust.addr()), "hello from ours");
}

#[test]
fn our_datagrams_come_from_the_shared_port() {
    let Some(go) = euforia_or_skip() else { return };
    let rust = RustNode::start("ours", prefixed(1));
    let packets = rust.node().packets().unwrap();
    let go = go.peer("go").start();
    meet(&rust, &go.pool(1));

    packets.send_to(b"native", go.addr()).unwrap();

    go.expect(
        DEADLINE,
        |event| matches!(event, Event::Packet { from, data } if *from == rust.addr() && data == "native"),
    );
}
