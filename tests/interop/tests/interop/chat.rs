//! A C program in a cluster with a Go node.

use std::io::{BufRead, BufReader, Lines, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use gossip_interop::{DEADLINE, Event, Release, memberlist_or_skip};

use crate::support::{compile_c, has, root};

/// A copy of the chat, and the lines that it prints. It ends with its input, and so also if the test fails.
struct Chatter(Child, Lines<BufReader<ChildStdout>>);

impl Chatter {
    fn start(program: &Path, arguments: &[&str]) -> Self {
        let started =
            Command::new(program).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = started.expect("it starts");
        let lines = BufReader::new(child.stdout.take().expect("it has an output")).lines();
        Self(child, lines)
    }

    /// The next line that has this beginning.
    fn hears(&mut self, beginning: &str) -> String {
        let found = self.1.by_ref().map_while(Result::ok).find(|line| line.starts_with(beginning));
        found.unwrap_or_else(|| panic!("it never printed {beginning}"))
    }

    fn says(&mut self, text: &str) {
        self.0.stdin.as_mut().expect("it has an input").write_all(text.as_bytes()).expect("it reads");
    }

    /// `wait` closes the input.
    fn ends(mut self) {
        assert!(self.0.wait().expect("it ends").success());
    }
}

/// What `examples/c/chat.c` promises: a memberlist program may be a seed, or join.
#[test]
fn the_chat_works_with_a_stock_memberlist_program() {
    if !has("cc", "the chat with memberlist") {
        return;
    }
    let Some(go) = memberlist_or_skip(Release::V0_6.or_newest()) else { return };
    let program = compile_c(&root().join("examples/c/chat.c"));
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
