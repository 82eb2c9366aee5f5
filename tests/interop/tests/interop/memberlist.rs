//! A Rust node among unmodified memberlist nodes, the same with each release.

use std::net::{Ipv6Addr, SocketAddr};
use std::time::Duration;

use gossip_core::{Notice, PoolConfig, State};
use gossip_interop::{
    Program, Release, RustNode, bare, eventually, know, meet, memberlist_or_skip, own_address, talk,
};

/// Each function below, once for each release.
macro_rules! with_each_release {
    ($($test:ident)*) => {
        with_each_release! { @ false v0_1_5 V0_1 $($test)* }
        with_each_release! { @ true v0_2_4 V0_2 $($test)* }
        with_each_release! { @ true v0_5_4 V0_5 $($test)* }
        with_each_release! { @ true v0_6_0 V0_6 $($test)* }
        with_each_release! { @ false v0_7_0 V0_7 $($test)* }
    };
    (@ $later:tt $module:ident $release:ident $($test:ident)*) => {
        mod $module {
            use gossip_interop::{Release, memberlist_or_skip};
            $(
                #[test]
                #[cfg_attr($later, ignore = "make test-release")]
                fn $test() {
                    if let Some(go) = memberlist_or_skip(Release::$release) {
                        super::$test(&go, Release::$release);
                    }
                }
            )*
        }
    };
}

with_each_release! {
    go_joins_us_and_we_talk
    we_join_go_and_talk
    states_and_metadata_come_with_the_join
    a_go_member_accepts_the_notice_of_new_metadata
    answers_to_probes_carry_payloads
    a_go_node_that_leaves_is_seen_to_leave
    our_leave_is_seen_and_we_may_come_back
    a_go_node_that_is_killed_is_dead_until_it_comes_back
    our_crash_is_seen_until_we_come_back
    the_largest_of_everything_arrives
    a_long_compressed_message_arrives
    nodes_meet_by_ipv6
    a_name_is_given_to_one_only
}

fn go_joins_us_and_we_talk(go: &Program, _: Release) {
    let rust = RustNode::start("ours", bare());
    let go = go.peer("go").start();

    meet(&go, &rust);
    talk(&rust, &go);
}

fn we_join_go_and_talk(go: &Program, _: Release) {
    let rust = RustNode::start("ours", bare());
    let go = go.peer("go").lan().start();

    meet(&rust, &go);
    talk(&go, &rust);
}

fn states_and_metadata_come_with_the_join(go: &Program, _: Release) {
    let rust = RustNode::start("ours", PoolConfig { meta: "red".into(), ..bare() });
    rust.set_state("state of ours");
    let go = go.peer("go").meta("green").state("state of go").start();

    rust.join(go.addr());

    go.wait_meta("ours", "red");
    rust.wait_meta("go", "green");
    go.wait_state("state of ours");
    rust.expect(
        "state in the join",
        |notice| matches!(notice, Notice::RemoteState(peer) if peer.join && peer.state == "state of go"),
    );
    assert_eq!(go.wait_member("ours").vsn, [1, 5, 2, 0, 0, 0]);
    assert_eq!(rust.member("go").node.versions.to_bytes(), [1, 5, 2, 0, 0, 0]);
}

fn a_go_member_accepts_the_notice_of_new_metadata(go: &Program, _: Release) {
    // Without gossip, probes and push/pulls, only the notice can carry the change.
    let config = PoolConfig {
        gossip_nodes: 0,
        probe_interval: Duration::from_secs(3600),
        push_pull_interval: Duration::ZERO,
        ..bare()
    };
    let rust = RustNode::start("ours", config);
    let go = go.peer("go").passive().start();
    meet(&go, &rust);

    for meta in ["first", "second"] {
        // The call waits until the change has been gossiped, which never happens here.
        rust.pool().update_node(meta.as_bytes(), Duration::from_millis(100)).unwrap_err();
        go.wait_meta("ours", meta);
    }
}

fn answers_to_probes_carry_payloads(go: &Program, _: Release) {
    let rust = RustNode::start("ours", bare());
    rust.set_ack("payload of ours");
    let go = go.peer("go").ack("payload of go").start();
    meet(&rust, &go);

    rust.ping("go");
    go.ping("ours");

    rust.wait_ack("go", "payload of go");
    go.wait_ack("ours", "payload of ours");
}

/// Before 0.1.6 a leave did not name its sender, so that it looks like a death.
fn end_of_leaver(release: Release) -> State {
    if release == Release::V0_1 { State::Dead } else { State::Left }
}

fn a_go_node_that_leaves_is_seen_to_leave(go: &Program, release: Release) {
    let rust = RustNode::start("ours", bare());
    let go = go.peer("go").start();
    meet(&rust, &go);

    go.leave();

    rust.wait_end("go", end_of_leaver(release));
    rust.wait_gone("go");
}

fn our_leave_is_seen_and_we_may_come_back(go: &Program, _: Release) {
    let rust = RustNode::start("ours", bare());
    let go = go.peer("go").start();
    meet(&rust, &go);

    rust.leave();
    go.wait_gone("ours");

    rust.join(go.addr());
    know(&rust, &go);
}

fn a_go_node_that_is_killed_is_dead_until_it_comes_back(go: &Program, release: Release) {
    let rust = RustNode::start("ours", bare());
    let home = (own_address(10 + release as u8), 7946).into();
    let first = go.peer("go").at(home).start();
    meet(&rust, &first);

    first.kill();
    rust.wait_end("go", State::Dead);
    rust.wait_gone("go");

    let second = go.peer("go").at(home).meta("second life").start();
    meet(&second, &rust);
    rust.wait_meta("go", "second life");
}

fn our_crash_is_seen_until_we_come_back(go: &Program, release: Release) {
    let home = (own_address(20 + release as u8), 7946).into();
    let first = RustNode::start_at("ours", home, bare());
    let go = go.peer("go").start();
    meet(&first, &go);

    first.crash();
    go.wait_gone("ours");

    let second = RustNode::start_at("ours", home, PoolConfig { meta: "second life".into(), ..bare() });
    meet(&second, &go);
    go.wait_meta("ours", "second life");
}

/// As much as one packet, one record, one push/pull may carry.
fn the_largest_of_everything_arrives(go: &Program, _: Release) {
    let rust = RustNode::start("ours", PoolConfig { enable_compression: false, ..bare() });
    let go = go.peer("go").compress(false).start();
    meet(&go, &rust);
    let long = |letter: &str, len: usize| letter.repeat(len);

    rust.set_meta(&long("m", 512));
    go.wait_meta("ours", &long("m", 512));
    go.set_meta(&long("n", 512));
    rust.wait_meta("go", &long("n", 512));

    let largest = rust.pool().max_broadcast_size();
    rust.broadcast(&long("b", largest));
    go.wait_message(&long("b", largest));

    rust.set_state(&long("s", 500_000));
    go.wait_state(&long("s", 500_000));
    go.set_state(&long("t", 500_000));
    rust.wait_state(&long("t", 500_000));

    rust.send_reliable("go", &long("r", 5_000_000));
    go.wait_message(&long("r", 5_000_000));
    go.send_reliable("ours", &long("q", 5_000_000));
    rust.wait_message(&long("q", 5_000_000));
    assert_eq!(rust.all_refused(), []);
}

/// This library keeps a full LZW dictionary, which Go's encoder never does.
fn a_long_compressed_message_arrives(go: &Program, _: Release) {
    let rust = RustNode::start("ours", bare());
    let go = go.peer("go").start();
    meet(&go, &rust);
    let record = |number: u32| format!("member-{:05}.eu-1.example,role=web;", number * 7919 % 40_000);
    let text: String = (0..40_000).map(record).collect();

    rust.send_reliable("go", &text);

    go.wait_message(&text);
}

fn nodes_meet_by_ipv6(go: &Program, _: Release) {
    let any: SocketAddr = (Ipv6Addr::LOCALHOST, 0).into();
    let rust = RustNode::start_at("ours", any, bare());
    let go = go.peer("go").at(any).start();
    assert!(rust.addr().is_ipv6() && go.addr().is_ipv6());

    meet(&rust, &go);
    talk(&go, &rust);
}

fn a_name_is_given_to_one_only(go: &Program, _: Release) {
    let rust = RustNode::start("ours", bare());
    let go = go.peer("go").start();
    let second = RustNode::start("go", bare());
    meet(&rust, &go);

    // A second node with the same name is refused, by both implementations.
    let _ = second.try_join(rust.addr());
    rust.expect("conflict", |notice| {
        matches!(notice, Notice::Conflict { existing, other }
            if existing.addr() == go.addr() && other.addr.socket_addr() == second.addr())
    });
    second.crash();

    know(&rust, &go);
}

/// Clusters of three: a Rust node and two Go releases.
fn three(one: Release, other: Release) {
    let (Some(one), Some(other)) = (memberlist_or_skip(one), memberlist_or_skip(other)) else { return };
    let rust = RustNode::start("ours", bare());
    let (one, other) = (one.peer("one").start(), other.peer("other").start());
    one.join(rust.addr());
    rust.join(other.addr());
    know(&one, &other);
    know(&one, &rust);
    know(&other, &rust);

    // It reaches two members at least, however each of them picks those it gossips to.
    rust.broadcast("from the middle");
    one.wait_message("from the middle");
    other.wait_message("from the middle");
    one.set_meta("new");
    rust.wait_meta("one", "new");
    other.wait_meta("one", "new");

    rust.set_meta("newer");
    for peer in [&one, &other] {
        peer.wait_meta("ours", "newer");
    }
    other.kill();
    rust.wait_end("other", State::Dead);
    one.wait_gone("other");
    rust.leave();
    one.wait_gone("ours");
    assert_eq!(one.members().len(), 1);
}

#[test]
fn a_pool_works_with_the_oldest_and_the_newest_go_release() {
    three(Release::V0_1, Release::V0_7);
}

#[test]
#[ignore = "make test-release"]
fn a_pool_works_with_the_go_releases_in_between() {
    three(Release::V0_5, Release::V0_2);
}

/// More members than fit into one packet, and than a node gossips to at once.
#[test]
fn a_cluster_of_many_is_seen_alike_by_all() {
    let (Some(old), Some(new)) = (memberlist_or_skip(Release::V0_1), memberlist_or_skip(Release::V0_7))
    else {
        return;
    };
    let (old, new) = (old.peer("old").start(), new.peer("new").start());
    let rust: Vec<_> = (0..20)
        .map(|number| {
            let meta = format!("{number} ").repeat(100);
            RustNode::start(&format!("ours-{number}"), PoolConfig { meta: meta.into(), ..bare() })
        })
        .collect();

    // A chain through both Go peers.
    new.join(old.addr());
    for (number, node) in rust.iter().enumerate() {
        node.join(if number % 2 == 0 { old.addr() } else { new.addr() });
    }

    for node in &rust {
        know(node, &old);
        know(node, &new);
    }
    eventually("all see all", || {
        rust.iter().all(|node| node.pool().num_members() == 22)
            && [&old, &new].iter().all(|peer| peer.members().len() == 22)
    });
}
