//! A node that runs out of file descriptors logs a warning with a hint.
//!
//! Each test starts itself again as a child process with a low limit.

#![cfg(unix)]

use std::fs::File;
use std::io;
use std::net::TcpStream;
use std::process::{Command, Output};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use gossip_core::{Config, Error, Gossip, LogLevel, PoolConfig, Record};

const CHILD: &str = "GOSSIP_TEST_FEW_DESCRIPTORS";
const LIMIT: u32 = 64;
const PATIENCE: Duration = Duration::from_secs(30);

/// This test in a process of its own, with few descriptors.
fn with_few_descriptors(test: &str) -> Output {
    Command::new("sh")
        .args(["-c", &format!("ulimit -n {LIMIT} && exec \"$0\" \"$@\"")])
        .arg(std::env::current_exe().unwrap())
        .args([test, "--exact", "--nocapture"])
        .env(CHILD, "1")
        .output()
        .unwrap()
}

fn node() -> Result<Gossip, Error> {
    let bind_addr = vec![[127, 0, 0, 1].into()];
    let gossip = Gossip::new(Config { name: "a".to_owned(), bind_addr, bind_port: 0, ..Config::default() })?;
    gossip.register_pool(PoolConfig::local(1), None)?;
    Ok(gossip)
}

/// Opens connections to a node of its own until nothing is left, and prints the warning.
fn exhausted() {
    let gossip = node().unwrap();
    let (heard, hears) = channel();
    let sink = move |record: &Record| drop(heard.send(record.to_string()));
    gossip.set_log(LogLevel::Warn, Some(Arc::new(sink))).unwrap();
    gossip.start().unwrap();

    // Each takes two, one at either end; the last one that succeeds leaves none for the node.
    let mut open = Vec::new();
    while let Ok(stream) = TcpStream::connect(gossip.local_addr()) {
        open.push(stream);
        assert!(open.len() <= LIMIT as usize, "the limit does not hold");
    }

    while let Ok(line) = hears.recv_timeout(PATIENCE) {
        if line.contains("no file descriptor left") {
            return println!("told: {line}");
        }
    }
}

#[test]
fn a_process_without_descriptors_gets_the_hint_to_raise_the_limit() {
    if std::env::var_os(CHILD).is_some() {
        return exhausted();
    }

    let output = with_few_descriptors("a_process_without_descriptors_gets_the_hint_to_raise_the_limit");

    let told = String::from_utf8_lossy(&output.stdout);
    assert!(told.contains("told: warn"), "{told} {}", String::from_utf8_lossy(&output.stderr));
    assert!(told.contains("hint=") && told.contains("ulimit -n"), "{told}");
}

/// Whether descriptors are what was missing.
fn expect_no_descriptor(error: &Error) {
    const EMFILE: i32 = 24;
    let reason = match error {
        Error::Net(error) => error.io_error(),
        Error::System(reason) => Some(reason),
        _ => None,
    };
    assert_eq!(reason.and_then(io::Error::raw_os_error), Some(EMFILE), "{error:?}");
}

/// Starts a node with no descriptor left, with one, with two, until there are enough.
fn starved() {
    let mut refused = 0;
    for left in 0..32 {
        let mut open: Vec<_> = std::iter::from_fn(|| File::open("/dev/null").ok()).collect();
        open.truncate(open.len() - left);
        let started = node().and_then(|gossip| match gossip.start() {
            Ok(()) => Ok(gossip),
            Err(error) => {
                expect_no_descriptor(&error);
                open.clear();
                gossip.start().expect("it may be started once there are descriptors");
                gossip.shutdown(PATIENCE).unwrap();
                Err(error)
            }
        });
        match started {
            Ok(gossip) => gossip.shutdown(PATIENCE).unwrap(),
            Err(error) => {
                expect_no_descriptor(&error);
                refused = left;
            }
        }
    }
    println!("enough: {}", refused + 1);
}

#[test]
fn a_node_starts_with_all_its_descriptors_or_not_at_all() {
    if std::env::var_os(CHILD).is_some() {
        return starved();
    }
    let output = with_few_descriptors("a_node_starts_with_all_its_descriptors_or_not_at_all");

    let told = String::from_utf8_lossy(&output.stdout);
    let enough = told.lines().find_map(|line| line.split_once("enough: ")?.1.parse::<u32>().ok());
    assert!(enough.is_some_and(|enough| enough < 32), "{told} {}", String::from_utf8_lossy(&output.stderr));
}
