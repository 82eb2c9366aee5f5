//! Reliable messages: a Go node closes the connection after each, and a Rust node acknowledges them.

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::{Delivery, Error, Refusal};
use gossip_interop::{DEADLINE, Release, RustNode, bare, keyring, know, memberlist_or_skip};

const KEY: [u8; 16] = [7; 16];

#[test]
fn a_go_node_closes_in_good_order_and_a_rust_node_acknowledges() {
    for release in Release::with_labels() {
        for key in [false, true] {
            let Some(program) = memberlist_or_skip(release) else { return };
            let config = || match key {
                true => PoolConfig { keyring: keyring(&[&KEY]), ..bare() },
                false => bare(),
            };
            let (one, two) = (RustNode::start("ours-1", config()), RustNode::start("ours-2", config()));
            let go = if key { program.peer("go").key(&KEY) } else { program.peer("go") }.start();
            two.join(one.addr());
            go.join(one.addr());
            know(&one, &two);
            know(&one, &go);
            know(&go, &two);

            for number in 0..3 {
                let text = format!("to go {number} {}", "long ".repeat(12_000));
                assert_eq!(one.send_reliable("go", &text), Delivery::Closed);
                go.wait_message(&text);
                assert_eq!(one.send_reliable("ours-2", &text), Delivery::Acknowledged);
                two.wait_message(&text);
                go.send_reliable("ours-1", &text);
                one.wait_message(&text);
            }
            let stats = one.pool().stats().unwrap().machine;
            assert_eq!((stats.sends_closed, stats.sends_acknowledged, stats.sends_reused), (3, 3, 2));
        }
    }
}

#[test]
fn a_go_node_that_is_asked_for_its_topics_still_gets_its_messages() {
    for release in Release::tested() {
        let Some(program) = memberlist_or_skip(release) else { return };
        let (rust, go) = (RustNode::start("ours", bare()), program.peer("go").start());
        go.join(rust.addr());
        know(&rust, &go);
        let (done, report) = std::sync::mpsc::channel();

        let _call = rust.pool().call_topics("go", DEADLINE, move |report| _ = done.send(report)).unwrap();
        assert_eq!(rust.send_reliable("go", "meanwhile"), Delivery::Closed);

        go.wait_message("meanwhile");
        assert!(matches!(report.recv().unwrap(), Err(Error::RequestNotTaken(Refusal::NoLinks))));
    }
}
