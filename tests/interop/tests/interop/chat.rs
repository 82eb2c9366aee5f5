//! A C program in a cluster with a Go node.

use gossip_interop::{DEADLINE, Event, Release, memberlist_or_skip};

use crate::support::chatter::Chatter;
use crate::support::compile::compile_c;
use crate::support::has;

/// What `examples/c/chat.c` promises: a memberlist program may be a seed, or join.
#[test]
fn the_chat_works_with_a_stock_memberlist_program() {
    if !has("cc", "the chat with memberlist") {
        return;
    }
    let Some(go) = memberlist_or_skip(Release::V0_6.or_newest()) else { return };
    let program = compile_c("examples/c/chat.c");
    let mut ada = Chatter::start(&program, &["ada", "0"]);
    let addr = ada.hears("* ada is here, at ").split_off("* ada is here, at ".len());
    let go = go.peer("go").start();
    let hears = |text: &str| {
        let said = |event: &Event| matches!(event, Event::Msg { data } if data.ends_with(text));
        go.expect(DEADLINE, said);
    };

    go.join(addr.parse().expect("the chat tells its address"));
    ada.hears("* go is here");
    go.wait_member("ada");
    let mut bob = Chatter::start(&program, &["bob", "0", &go.addr().to_string()]);
    bob.hears("* go is here");
    ada.hears("* bob is here");
    go.wait_member("bob");

    ada.says("hello, go\n");
    hears(" hello, go");
    bob.says("from the other\n");
    hears(" from the other");
    go.broadcast("go 1 hello, all");
    assert_eq!(ada.hears("go "), "go 1 hello, all");
    assert_eq!(bob.hears("go "), "go 1 hello, all");
    ada.ends();
    go.wait_gone("ada");
    go.wait_member("bob");
    bob.ends();
    go.wait_gone("bob");
}
