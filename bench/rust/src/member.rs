//! One member of a cluster in which processes fail. `harness/members.py` starts it, and describes its output.

use std::io::{BufRead, Write, stdin, stdout};
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use gossip_core::{Config, Delegate, EventKind, EventKinds, Gossip, Member, PoolConfig};

use crate::measure::time_of_day;

const PATIENCE: Duration = Duration::from_secs(5);
/// The pause after a join that failed.
const AGAIN: Duration = Duration::from_millis(200);

/// Prints what happens to members.
struct Observer;

impl Observer {
    fn tell(what: &str, member: &Member) {
        let line = format!("{:.6} {what} {}\n", time_of_day(), member.name());
        // The program that reads these lines may have ended first.
        let _ = stdout().lock().write_all(line.as_bytes());
    }
}

impl Delegate for Observer {
    fn wants(&self) -> EventKinds {
        EventKinds::from_iter([EventKind::Joined, EventKind::Suspected, EventKind::Left])
    }

    fn notify_join(&self, member: &Member) {
        Self::tell("join", member);
    }

    fn notify_suspect(&self, member: &Member) {
        Self::tell("suspect", member);
    }

    fn notify_leave(&self, member: &Member) {
        Self::tell("leave", member);
    }
}

/// Joins through `seed`, and runs until its input ends.
pub(crate) fn run(name: &str, addr: SocketAddr, seed: &str) {
    let config = Config {
        name: name.to_owned(),
        bind_addr: vec![addr.ip()],
        bind_port: addr.port(),
        ..Config::default()
    };
    let node = Gossip::new(config).expect("a node");
    // The Go nodes of the comparison have no key either.
    let lan = PoolConfig { allow_unencrypted: true, ..PoolConfig::lan(1) };
    let pool = node.register_pool(lan, Some(Arc::new(Observer))).expect("a pool");
    node.start().expect("a start");
    while seed != addr.to_string() && pool.join(&[seed], PATIENCE).is_err() {
        thread::sleep(AGAIN);
    }
    let _ = stdin().lock().lines().last();
}
