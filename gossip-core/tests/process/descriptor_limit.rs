//! A port in a process that runs out of file descriptors.

#![cfg(unix)]

#[path = "../port/support.rs"]
mod support;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use std::process::{Command, Stdio};

use gossip_testing::{eventually, uninterrupted};

use support::{Host, accept, connect, is_closed};

/// Its first line of output is its address. Each line of input changes its state.
const CHILD: &str = "GOSSIP_TEST_STARVED_CHILD";

#[test]
fn a_process_out_of_descriptors_turns_peers_away_and_recovers() {
    if std::env::var_os(CHILD).is_some() {
        return starved_child();
    }
    let name = "a_process_out_of_descriptors_turns_peers_away_and_recovers";
    let mut child = Command::new("sh")
        .args(["-c", "ulimit -n 64 && exec \"$0\" --exact \"$1\" --nocapture"])
        .args([std::env::current_exe().unwrap().to_str().unwrap(), name])
        .env(CHILD, "1")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut says = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let addr: SocketAddr = says.find_map(|line| line.split("address ").nth(1)?.parse().ok()).unwrap();

    assert!(is_closed(&connect(addr, b"")), "turned away, not left hanging");

    child.stdin.take().unwrap().write_all(b"recover\n").unwrap();
    says.find(|line| line.contains("counted")).expect("the child counts who was turned away");
    eventually("it serves again", || {
        let mut client = connect(addr, b"GET");
        uninterrupted(|| client.read(&mut [0; 2])).is_ok_and(|len| len == 2)
    });
    assert!(child.wait().unwrap().success());
}

fn starved_child() {
    let host = Host::start();
    let native = host.native();
    let hoard: Vec<_> = std::iter::from_fn(|| std::fs::File::open("/dev/null").ok()).collect();
    println!("address {}", host.addr());

    std::io::stdin().read_line(&mut String::new()).unwrap();
    eventually("it is counted", || host.port.stats().connections_no_descriptor == 1);
    println!("counted");
    drop(hoard);

    accept(&native).write_all(b"ok").unwrap();
}
