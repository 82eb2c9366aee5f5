//! Blocking calls that another thread cancels.

use std::net::{SocketAddr, TcpListener};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use gossip_core::{Error, Interrupt, Migration, MigrationOptions, Pool};

use super::support::*;

const HOUR: Duration = Duration::from_secs(3600);

#[test]
fn a_blocked_call_is_ended_from_another_thread_and_leaves_nothing_behind() {
    type Blocks = fn(&Pool, SocketAddr) -> Result<(), Error>;
    let calls: [(&str, Blocks); 5] = [
        ("join", |pool, to| pool.join(&[to.to_string()], HOUR).map(drop)),
        ("send_reliable", |pool, to| pool.send_reliable(to, &vec![0; 16 << 20], HOUR).map(drop)),
        ("ping", |pool, to| pool.ping(to, HOUR).map(drop)),
        ("doctor", |pool, to| pool.doctor(&to.to_string(), HOUR).map(drop)),
        ("migrate", |pool, _| {
            let to = Migration::Label("blue".into());
            pool.migrate(to, MigrationOptions::default(), HOUR, |_| {}).map(drop)
        }),
    ];
    let ((_a, at_a, _), (b, at_b, _)) = (started_with("a", idle()), started_on(apart("b"), idle()));
    at_a.join(&[b.local_addr().to_string()], PATIENCE).unwrap();
    drop(at_b);
    b.shutdown(PATIENCE).unwrap();
    // In the place of b: it takes connections in, and never answers.
    let silent = TcpListener::bind(b.local_addr()).unwrap();

    for (name, call) in calls {
        let (interrupt, (tell, told)) = (Interrupt::new(), channel());
        let (blocked, pool, to) = (interrupt.clone(), at_a.clone(), silent.local_addr().unwrap());
        let thread = thread::spawn(move || tell.send(blocked.during(|| call(&pool, to))).unwrap());
        eventually(name, || under_way(&at_a) > 0);

        interrupt.raise();

        let ended = told.recv_timeout(PATIENCE).unwrap();
        assert!(matches!(ended, Err(Error::Cancelled)), "{name}: {ended:?}");
        eventually(name, || under_way(&at_a) == 0);
        thread.join().unwrap();
    }
}

#[test]
fn a_call_that_begins_after_the_interrupt_ends_at_once() {
    let (_a, at_a, _) = started_with("a", idle());
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let interrupt = Interrupt::new();
    interrupt.raise();

    let joined = interrupt.during(|| at_a.join(&[silent.local_addr().unwrap().to_string()], HOUR));

    assert!(matches!(joined, Err(Error::Cancelled)), "{joined:?}");
    at_a.broadcast(b"others go on", PATIENCE).unwrap();
}
