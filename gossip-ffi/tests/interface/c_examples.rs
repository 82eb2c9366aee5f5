//! Runs the C examples. `python3 tests/run.py readme` runs the programs of the manual.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use gossip_core::{Config, Framing, Gossip, PoolConfig};
use gossip_testing::uninterrupted;

use crate::daemon::{Program, patient_source};
use crate::support::chatter::{Chatter, WorkerHost, check_rejoin_example, the_registry_works};
use crate::support::compile::compile_c;
use crate::support::{has, run};

const DEADLINE: Duration = Duration::from_secs(30);

#[test]
fn the_registry_example_works() {
    if has("cc", "the example of the map") {
        the_registry_works(&compile_c("examples/c/map.c"));
    }
}

#[test]
fn the_examples_compile_and_the_first_one_runs() {
    if has("cc", "the examples") {
        compile_c("examples/demo/demo_node.c");
        let hello = compile_c("examples/c/hello.c");

        let told = run(Command::new(hello).args(["ada", "0"]));

        assert!(told.contains("ada"), "{told}");
    }
}

#[test]
fn the_first_call_gets_its_reply() {
    if has("cc", "the example of a call") {
        let told = run(&mut WorkerHost::new().command(&compile_c("examples/c/call.c"), "ada"));
        assert!(told.starts_with("hello from ada-"), "{told}");
    }
}

#[test]
fn a_publisher_that_leaves_at_once_reaches_the_subscriber() {
    if has("cc", "the example of publications") {
        let program = compile_c("examples/c/publish.c");
        let host = WorkerHost::new();
        let mut ada = Chatter::of(&mut host.command(&program, "ada"));
        ada.hears("subscribed");

        run(host.command(&program, "bob").args(["room:42", "hello"]));

        assert!(ada.hears("bob-").ends_with(" in room:42: hello"));
        ada.dies();
    }
}

#[test]
fn the_sharded_cache_stores_each_key_at_its_owner() {
    if !has("cc", "the sharded cache") {
        return;
    }
    let program = compile_c("examples/c/sharded_cache.c");
    let mut ada = Chatter::start(&program, &["ada"]);
    let addr = ada.hears("at ").split_off("at ".len());
    let mut client = BufReader::new(TcpStream::connect(&addr).expect("the port accepts"));
    client.get_ref().set_read_timeout(Some(DEADLINE)).expect("it is a socket");
    let mut ask = |request: &str| {
        client.get_mut().write_all(format!("{request}\r\n").as_bytes()).expect("it reads");
        let mut response = String::new();
        client.read_line(&mut response).expect("it responds");
        response.trim_end().to_owned()
    };
    let keys: Vec<_> = (0..20).map(|number| format!("key-{number}")).collect();
    assert!(keys.iter().all(|key| ask(&format!("SET {key} old")) == "ada OK"));
    assert!(ask("GET").starts_with("ada ERROR"));

    let bob = Chatter::start(&program, &["bob", &addr]);
    let mut attempts = keys.iter().cycle().take(1_000_000);
    let moved =
        attempts.find(|key| ask(&format!("SET {key} two words")) == "bob OK").expect("bob owns a key");
    assert_eq!(ask(&format!("GET {moved}")), "bob VALUE two words");
    assert!(keys.iter().any(|key| ask(&format!("GET {key}")).starts_with("ada VALUE")));

    bob.obeys_sigterm();
    assert_eq!(ask(&format!("GET {moved}")), "ada MISS");
    ada.obeys_sigterm();
}

#[test]
fn a_cluster_changes_key_and_label_without_losing_a_message() {
    if has("cc", "the example of key rotation") {
        let told = run(&mut Command::new(compile_c("examples/c/key_rotation.c")));

        assert_eq!(told.matches("none lost").count(), 2, "{told}");
        assert_eq!(told.matches("3 of 3").count(), 6, "{told}");
    }
}

#[test]
fn the_rejoin_example_reconnects_and_explains_a_failure() {
    if has("cc", "the example rejoin") {
        check_rejoin_example(&compile_c("examples/c/rejoin.c"));
    }
}

fn with_daemon(check: impl FnOnce(&Program<'_>)) {
    with_source("examples/c/daemon.c", check);
}

fn with_patient_daemon(check: impl FnOnce(&Program<'_>)) {
    with_source(patient_source().to_str().expect("the path is text"), check);
}

fn with_source(source: &str, check: impl FnOnce(&Program<'_>)) {
    if has("cc", "the daemon") {
        check(&Program { path: &compile_c(source), variables: &[] });
    }
}

#[test]
fn the_daemon_serves_and_stops_in_order() {
    with_patient_daemon(|daemon| daemon.serves_and_stops_in_order());
}

#[test]
fn the_daemon_stops_beside_a_stalled_client() {
    with_daemon(|daemon| daemon.stops_beside_a_stalled_client());
}

#[test]
fn the_daemon_answers_beside_many_stalled_clients() {
    with_patient_daemon(|daemon| daemon.answers_beside_many_stalled_clients());
}

#[test]
fn the_daemon_stops_before_it_is_ready() {
    with_daemon(|daemon| daemon.stops_before_it_is_ready());
}

#[test]
fn the_daemon_reports_mistakes() {
    with_daemon(|daemon| daemon.reports_mistakes());
}

#[test]
fn forked_workers_connect() {
    if has("cc", "the example prefork") {
        run(&mut WorkerHost::new().command(&compile_c("examples/c/prefork.c"), "ada"));
    }
}

#[test]
fn the_epoll_example_greets_members_and_leaves_under_load() {
    if !has("cc", "the example epoll") {
        return;
    }
    let program = compile_c("examples/c/epoll.c");

    let host = WorkerHost::new();
    // The node that sends the load isn't a worker, and so wouldn't get the workers' generated key.
    let start = |name| Chatter::of(host.command(&program, name).env("GOSSIP_ALLOW_UNENCRYPTED", "true"));
    let mut ada = start("ada");
    let joined = ada.hears("ada-");
    let (name, addr) = joined.split_once(" joined at ").expect("its first event is its own join");
    ada.hears("ready");
    let mut bob = start("bob");
    // One greeting is bob's own.
    bob.hears("message: hello");
    bob.hears("message: hello");
    bob.obeys_sigterm();
    ada.hears("bob-");
    assert!(ada.hears("bob-").ends_with(" is gone: left"));
    leaves_although_its_queue_is_never_empty(ada, name, addr);
}

/// The program blocks on its output, and gets a new message for each line that is read.
fn leaves_although_its_queue_is_never_empty(mut ada: Chatter, name: &str, addr: &str) {
    let node = loopback_node("load");
    let pool =
        node.register_pool(PoolConfig { label: "example".into(), ..PoolConfig::lan(1) }, None).unwrap();
    node.start().unwrap();
    pool.join(&[addr], DEADLINE).unwrap();
    let send = || pool.send_reliable(name, &[b'x'; 10_000], DEADLINE).is_ok();
    assert!((0..200).all(|_| send()));
    ada.gets_sigterm();

    let has_left = (0..2000).any(|_| {
        ada.hears("message: x");
        !send() || pool.num_members() == 1
    });
    ada.dies();
    assert!(has_left, "it has ignored SIGTERM");
}

fn loopback_node(name: &str) -> Gossip {
    let bind_addr = vec![[127, 0, 0, 1].into()];
    Gossip::new(Config { name: name.into(), bind_addr, bind_port: 0, ..Config::default() }).unwrap()
}

#[test]
fn the_chat_prints_every_line_once() {
    if !has("cc", "the chat") {
        return;
    }
    let program = compile_c("examples/c/chat.c");
    let mut ada = Chatter::start(&program, &["ada", "0"]);
    let addr = ada.hears("* ada is here, at ").split_off("* ada is here, at ".len());
    let mut bob = Chatter::start(&program, &["bob", "0", &addr]);
    bob.hears("* ada is here");
    ada.hears("* bob is here");

    // Copies of the first line would come before the second, and be found instead of it.
    for text in ["hello, ada", "and again", "and a third time"] {
        bob.says(&format!("{text}\n"));
        let heard = ada.hears("bob ");
        assert!(heard.ends_with(text), "{heard}");
    }
    ada.says("hello, bob\n");
    assert!(bob.hears("ada ").ends_with("hello, bob"));
    ada.ends();
    bob.ends();
}

/// Other programs of the cluster may send any bytes.
#[test]
fn the_chat_forwards_a_binary_message_once() {
    if !has("cc", "the chat") {
        return;
    }
    let program = compile_c("examples/c/chat.c");
    let mut ada = Chatter::start(&program, &["ada", "0"]);
    let addr = ada.hears("* ada is here, at ").split_off("* ada is here, at ".len());
    let mut bob = Chatter::start(&program, &["bob", "0", &addr]);
    bob.hears("* ada is here");
    let node = loopback_node("odd");
    let framing = Framing::Bare;
    let pool = node.register_pool(PoolConfig { framing, ..PoolConfig::lan(1) }, None).unwrap();
    node.start().unwrap();
    pool.join(&[addr], DEADLINE).unwrap();
    bob.hears("* odd is here");

    pool.broadcast(b"odd\0 1 text", DEADLINE).unwrap();
    bob.hears("odd");

    // Copies would come between these.
    for number in 2..5 {
        pool.broadcast(format!("odd {number} text").as_bytes(), DEADLINE).unwrap();
        assert_eq!(bob.hears("odd"), format!("odd {number} text"));
    }
}

#[test]
fn the_demo_node_runs_commands_and_prints_json() {
    if !has("cc", "the demonstration node") {
        return;
    }
    let mut child = Command::new(compile_c("examples/demo/demo_node.c"))
        .arg("ada \"the first\"")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("it starts");
    let mut input = child.stdin.take().expect("it listens");
    let mut lines = BufReader::new(child.stdout.take().expect("it talks")).lines();
    let mut told = |event: &str| {
        let marked = format!("{{\"event\":\"{event}\"");
        let found = lines.find(|line| line.as_ref().is_ok_and(|line| line.starts_with(&marked)));
        found.unwrap_or_else(|| panic!("it never told of {event}")).expect("it is text")
    };

    let ready = told("ready");
    let addr = ready.split("\"addr\":\"").nth(1).and_then(|rest| rest.split('"').next()).expect("an address");
    let commands = format!("members\nmux {addr} hello there\nhttp {addr}\ndatagram {addr} one\n");
    input.write_all(commands.as_bytes()).expect("it listens");

    let name = "ada \\\"the first\\\"";
    assert!(
        told("members").contains(&format!("{{\"name\":\"{name}\",\"addr\":\"{addr}\",\"state\":\"alive\""))
    );
    assert!(told("mux").contains(&format!("{name} echoes: hello there")));
    assert!(told("http").contains(&format!("hello from {name} (C)")));
    assert!(told("datagram").contains(&format!("{name} got: one")));
    input.write_all(b"call key\nservers\n").expect("it listens");
    assert!(told("call").contains(&format!("\"member\":\"{name}\",\"reply\":\"{name} (C)\"")));
    assert!(told("servers").contains(&format!("[\"{name}\"]")));
    input.write_all(b"quit\n").expect("it listens");
    assert!(child.wait().expect("it ends").success());
}

#[test]
fn the_event_loop_chats_serves_and_answers_in_one_thread() {
    if !has("cc", "the event loop") {
        return;
    }
    let program = compile_c("examples/c/event_loop.c");
    let mut ada = Chatter::start(&program, &["ada", "0"]);
    let addr = ada.hears("* ada is here, at ").split_off("* ada is here, at ".len());
    let mut bob = Chatter::start(&program, &["bob", "0", &addr]);
    bob.hears("* ada is here");
    ada.hears("* bob is here");

    bob.says("hello, ada\nand again\n");
    ada.hears("bob: hello, ada");
    ada.hears("bob: and again");
    ada.says("hello, bob\n");
    bob.hears("ada: hello, bob");
    bob.says("/tell ada only for you\n");
    ada.hears("bob: only for you");
    bob.hears("* delivered");
    bob.says("/who ada\n");
    assert_eq!([bob.hears("ada"), bob.hears("bob")], ["ada", "bob"]);
    bob.says("/doctor ada\n");
    bob.hears("* diagnosis");

    let mut connection = TcpStream::connect(&addr).expect("the port accepts");
    connection.write_all(&0x0101_u16.to_be_bytes()).expect("it reads");
    let mut who = String::new();
    connection.read_to_string(&mut who).expect("it answers and closes");
    assert_eq!(who, "ada\nbob\n");

    let socket = std::net::UdpSocket::bind("127.0.0.1:0").expect("there is a port");
    socket.set_read_timeout(Some(Duration::from_secs(20))).expect("it is a socket");
    socket.send_to(b"four", &addr).expect("it is sent");
    let mut answer = [0; 100];
    let len = uninterrupted(|| socket.recv(&mut answer)).expect("it is answered");
    assert_eq!(answer[..len], *b"ada got 4 bytes");

    bob.obeys_sigterm();
    ada.hears("* bob is gone: left");
    ada.ends();
}
