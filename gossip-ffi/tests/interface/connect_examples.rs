//! Runs several copies of each `examples/c/connect_*.c`, as their first lines describe.

use std::path::PathBuf;
use std::process::Command;

use crate::support::chatter::{Chatter, WorkerHost};
use crate::support::compile::compile_c;
use crate::support::{has, run};

/// An example, and the host on which its copies find each other.
struct Example {
    program: PathBuf,
    host: WorkerHost,
}

impl Example {
    fn compile(name: &str) -> Option<Self> {
        let source = format!("examples/c/{name}.c");
        has("cc", &source).then(|| Self { program: compile_c(&source), host: WorkerHost::new() })
    }

    fn command(&self, name: &str, arguments: &[&str]) -> Command {
        let mut command = self.host.command(&self.program, name);
        command.args(arguments);
        command
    }

    fn start(&self, name: &str, arguments: &[&str]) -> Chatter {
        Chatter::of(&mut self.command(name, arguments))
    }

    fn run(&self, name: &str, arguments: &[&str]) -> String {
        run(&mut self.command(name, arguments))
    }
}

/// The name in the next line about the join of `name`.
fn joined(copy: &mut Chatter, name: &str) -> String {
    copy.hears(&format!("joined: {name}-")).split(' ').nth(1).expect("it has a name").to_owned()
}

#[test]
fn members_are_listed_with_their_metadata_until_they_leave_or_crash() {
    let Some(example) = Example::compile("connect_members") else { return };
    let mut ada = example.start("ada", &["web"]);
    let ada_name = joined(&mut ada, "ada");
    let alone = format!("members: {ada_name} (web)");
    assert_eq!(ada.hears(""), alone);

    let mut bob = example.start("bob", &["cache"]);
    let bob_name = joined(&mut ada, "bob");
    let both = format!("{alone} {bob_name} (cache)");
    assert_eq!(ada.hears(""), both);
    assert_eq!(bob.hears("members:"), both);

    bob.obeys_sigterm();
    assert_eq!(ada.hears("left: "), format!("left: {bob_name}"));
    assert_eq!(ada.hears(""), alone);

    let cy = example.start("cy", &["cache"]);
    let cy_name = joined(&mut ada, "cy");
    cy.dies();
    assert_eq!(ada.hears("dead: "), format!("dead: {cy_name}"));
    ada.obeys_sigterm();
}

#[test]
fn entries_are_written_read_listed_followed_and_deleted() {
    let Some(example) = Example::compile("connect_map") else { return };
    let mut ada = example.start("ada", &["follow"]);
    assert_eq!(ada.hears(""), "entries: 0");

    assert_eq!(example.run("bob", &["put", "colour", "red"]), "");
    assert_eq!(ada.hears(""), "colour = red");
    assert_eq!(example.run("bob", &["get", "colour"]), "red\n");

    let mut cy = example.start("cy", &["follow"]);
    assert_eq!([cy.hears(""), cy.hears("")], ["entries: 1", "colour = red"]);

    assert_eq!(example.run("bob", &["delete", "colour"]), "");
    assert_eq!([ada.hears(""), cy.hears("")], ["colour is gone"; 2]);
    assert_eq!(example.run("bob", &["get", "colour"]), "colour is not set\n");
    cy.obeys_sigterm();
    ada.obeys_sigterm();
}

#[test]
fn the_only_copy_reports_that_its_write_may_be_lost() {
    let Some(example) = Example::compile("connect_map") else { return };

    assert!(example.run("ada", &["put", "colour", "red"]).ends_with("may be lost\n"));
}

#[test]
fn a_call_gets_the_reply_or_the_rejection_of_another_copy() {
    let Some(example) = Example::compile("connect_calls") else { return };
    let mut ada = example.start("ada", &["serve"]);
    ada.hears("serving");

    let reply = example.run("bob", &["call", "hello"]);
    let rejected = example.command("bob", &["call", &"x".repeat(101)]).output().expect("it starts");

    assert!(reply.starts_with("HELLO from ada-"), "{reply}");
    assert_eq!(rejected.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&rejected.stderr).contains("the text is too long"), "{rejected:?}");
    ada.obeys_sigterm();
}

#[test]
fn a_subscriber_gets_only_the_subjects_with_its_prefix() {
    let Some(example) = Example::compile("connect_pubsub") else { return };
    let mut ada = example.start("ada", &["subscribe", "room:"]);
    ada.hears("subscribed");

    example.run("bob", &["publish", "hall", "not for ada"]);
    example.run("bob", &["publish", "room:42", "hello"]);

    let line = ada.hears("");
    assert!(line.starts_with("room:42: hello from bob-"), "{line}");
    ada.obeys_sigterm();
}
