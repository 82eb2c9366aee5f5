//! Clusters with Go members that are partitioned and recover: how Rust nodes reconnect, and how Go nodes react.

use std::net::SocketAddr;
use std::time::Duration;

use gossip_core::{Notice, PoolConfig, State};
use gossip_interop::{Program, Release, RustNode, bare, eventually, know, meet, own_address, talk};

/// Each function below, with the oldest release and the newest.
macro_rules! with_old_and_new {
    ($($test:ident)*) => {
        with_old_and_new! { @ v0_1_5 V0_1 $($test)* }
        with_old_and_new! { @ v0_7_0 V0_7 $($test)* }
    };
    (@ $module:ident $release:ident $($test:ident)*) => {
        mod $module {
            use gossip_interop::{Release, memberlist_or_skip};
            $(
                #[test]
                fn $test() {
                    if let Some(go) = memberlist_or_skip(Release::$release) {
                        super::$test(&go, Release::$release);
                    }
                }
            )*
        }
    };
}

with_old_and_new! {
    a_go_seed_is_joined_when_it_comes_and_when_it_comes_back
    a_go_member_that_was_forgotten_is_met_again
    rust_nodes_follow_a_moved_node_at_once_and_go_nodes_after_forgetting_it
    a_go_node_that_moved_is_followed_at_once
}

/// How long the dead are remembered here, by both implementations.
const MEMORY: Duration = Duration::from_secs(1);

/// The local preset sends a plain broadcast twice, which among three can be twice to the same one.
const RETRANSMIT: u32 = 10;

fn forgetful() -> PoolConfig {
    PoolConfig {
        gossip_to_the_dead_time: MEMORY,
        reconnect_interval: Duration::from_millis(300),
        retransmit_mult: RETRANSMIT,
        ..bare()
    }
}

/// An address that only one test has.
fn home(release: Release, number: u8) -> SocketAddr {
    (own_address(40 + 10 * number + release as u8), 7946).into()
}

fn wait_forgotten(rust: &RustNode) {
    eventually("the dead are forgotten", || rust.pool().stats().unwrap().machine.members[2] == 0);
}

fn a_go_seed_is_joined_when_it_comes_and_when_it_comes_back(go: &Program, release: Release) {
    let home = home(release, 0);
    let rust = RustNode::start("ours", PoolConfig { seeds: vec![home.to_string()], ..forgetful() });
    rust.expect("that it is isolated", |notice| matches!(notice, Notice::Isolated));

    let first = go.peer("go").at(home).start();
    know(&rust, &first);
    rust.expect("that it is so no more", |notice| matches!(notice, Notice::Healed { returned: 0, .. }));

    first.kill();
    rust.wait_end("go", State::Dead);
    rust.expect("that it is isolated again", |notice| matches!(notice, Notice::Isolated));
    wait_forgotten(&rust);
    let second = go.peer("go").at(home).start();
    know(&rust, &second);
    rust.expect("that it is healed", |notice| matches!(notice, Notice::Healed { returned: 1, missing: 0 }));
    talk(&rust, &second);
}

/// Without a seed, the node reconnects to the member's last address.
fn a_go_member_that_was_forgotten_is_met_again(go: &Program, release: Release) {
    let home = home(release, 1);
    let rust = RustNode::start("ours", forgetful());
    let first = go.peer("go").at(home).start();
    meet(&first, &rust);

    first.kill();
    rust.wait_end("go", State::Dead);
    wait_forgotten(&rust);
    let second = go.peer("go").at(home).start();

    know(&rust, &second);
    talk(&second, &rust);
}

fn rust_nodes_follow_a_moved_node_at_once_and_go_nodes_after_forgetting_it(go: &Program, _: Release) {
    let rust = RustNode::start("ours", forgetful());
    let first = RustNode::start("moving", PoolConfig { meta: "first life".into(), ..forgetful() });
    let go = go.peer("go").remember(MEMORY).retransmit(RETRANSMIT).start();
    meet(&first, &rust);
    meet(&go, &rust);
    know(&first, &go);

    first.crash();
    let second = RustNode::start("moving", PoolConfig { meta: "second life".into(), ..forgetful() });
    second.join(rust.addr());

    rust.wait_meta("moving", "second life");
    assert_eq!(rust.member("moving").addr(), second.addr());
    go.wait_meta("moving", "second life");
    know(&second, &go);
    talk(&go, &second);
}

fn a_go_node_that_moved_is_followed_at_once(go: &Program, _: Release) {
    let rust = [RustNode::start("one", forgetful()), RustNode::start("two", forgetful())];
    meet(&rust[1], &rust[0]);
    let first = go.peer("go").meta("first life").start();
    meet(&first, &rust[0]);
    know(&first, &rust[1]);

    first.kill();
    let second = go.peer("go").meta("second life").retransmit(RETRANSMIT).start();
    second.join(rust[0].addr());

    for node in &rust {
        node.wait_meta("go", "second life");
        know(node, &second);
    }
    talk(&second, &rust[1]);
}
