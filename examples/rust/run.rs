//! Runs the examples and checks what they do.

#[allow(dead_code)]
mod axum_service;

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use axum::Router;
use gossip_core::{AsyncGossip, Config};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

fn printed(program: &str, arguments: &[&str]) -> String {
    output_of(Command::new(program).args(arguments))
}

fn output_of(command: &mut Command) -> String {
    let ended = command.output().unwrap();
    assert!(ended.status.success(), "{command:?}: {}", String::from_utf8_lossy(&ended.stderr));
    String::from_utf8(ended.stdout).unwrap()
}

#[test]
fn a_node_says_hello() {
    assert!(printed(env!("CARGO_BIN_EXE_hello"), &["ada", "0"]).starts_with("ada "));
}

async fn http(to: SocketAddr, request: &str) -> String {
    let (mut stream, mut response) = (TcpStream::connect(to).await.unwrap(), String::new());
    let request = format!("{request} HTTP/1.0\r\nContent-Length: 2\r\n\r\nhi");
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

#[tokio::test]
async fn two_axum_services_share_their_ports_with_gossip() {
    let [ada, bob] = ["ada", "bob"].map(|name| {
        let bind_addr = vec![[127, 0, 0, 1].into()];
        AsyncGossip::new(Config { name: name.into(), bind_addr, bind_port: 0, ..Config::default() }).unwrap()
    });
    let (addr, (stop_ada, ada_stopped), (stop_bob, bob_stopped)) =
        (ada.local_addr(), oneshot::channel(), oneshot::channel());
    let await_bob = async |is_member| {
        while http(addr, "GET /members").await.contains("bob ") != is_member {
            sleep(Duration::from_millis(10)).await;
        }
    };
    let client = async {
        await_bob(true).await;
        assert!(http(addr, "POST /members/bob").await.ends_with("delivered\n"));
        assert!(http(addr, "GET /metrics").await.contains("memberlist_node_instances"));
        stop_bob.send(()).unwrap();
        await_bob(false).await;
        assert!(http(addr, "POST /members/bob").await.contains(" 404 "));
        stop_ada.send(()).unwrap();
    };

    let ada = axum_service::serve(ada, Vec::new(), Router::new(), ada_stopped);
    let bob = axum_service::serve(bob, vec![addr.to_string()], Router::new(), bob_stopped);
    let (ada, bob, client) = tokio::join!(ada, bob, timeout(Duration::from_secs(60), client));

    assert!(ada.is_ok() && bob.is_ok() && client.is_ok(), "{ada:?} {bob:?} {client:?}");
}

#[test]
fn a_program_with_another_executor_pings_a_member() {
    assert!(printed(env!("CARGO_BIN_EXE_async_futures"), &[]).contains(" answered after "));
}

#[test]
fn a_node_prints_the_map_that_its_join_brought() {
    let expected =
        "dark-mode = on (by ada)\nweb = http://ada:8080 (by ada)\nweb = http://bob:8080 (by bob)\n";
    assert_eq!(printed(env!("CARGO_BIN_EXE_map"), &[]), expected);
}

#[test]
fn a_request_that_one_member_does_not_take_goes_to_the_next() {
    let output = printed(env!("CARGO_BIN_EXE_requests"), &[]);
    assert_eq!(output, "bob: HELLO\n");
}

/// Port 0 keeps the worker away from other programs on this host.
fn printed_by_worker(program: &str) -> String {
    output_of(Command::new(program).env("GOSSIP_BIND_PORT", "0"))
}

#[test]
fn a_worker_calls_its_own_topic() {
    assert_eq!(printed_by_worker(env!("CARGO_BIN_EXE_service")), "");
}

#[test]
fn a_worker_lists_itself_and_receives_its_entry_and_its_publication() {
    let output = printed_by_worker(env!("CARGO_BIN_EXE_everyday"));
    assert!(output.ends_with(" has the metadata web\ndark-mode is on\nhello\n"), "{output}");
}

#[test]
fn the_manual_shows_the_workers_as_they_are() {
    let page = include_str!("../../docs/languages/rust.md");
    for source in [include_str!("service.rs"), include_str!("everyday.rs")] {
        let (_, program) = source.split_once("\n\n").unwrap();
        assert!(page.contains(program), "{program}");
    }
}
