//! If the system has too few threads, a node starts completely or not at all, and can always be shut down.
//!
//! The test starts itself again with a low limit on threads. Each child runs as a separate user, because the limit
//! counts the threads of a user and doesn't apply to root.

#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "tests read the clock")]

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Barrier};
use std::thread::sleep;
use std::time::{Duration, Instant};

use gossip_core::{Asks, Config, Delegate, Error, Event, Events, Gossip, Member, Notice, PoolConfig};

const TEST: &str = "with_too_few_threads_a_node_starts_whole_or_not_at_all";
const CHILD: &str = "GOSSIP_TEST_FEW_THREADS";
const PATIENCE: Duration = Duration::from_secs(30);

/// A few pools, so that their callbacks want more threads than there are.
const POOLS: u8 = 6;

/// Starts a node, uses what needs threads, and ends it.
fn node_with_few_threads() {
    let bind_addr = vec![[127, 0, 0, 1].into()];
    let config = Config { name: "a".to_owned(), bind_addr, bind_port: 0, ..Config::default() };
    let (gossip, events) = (Gossip::new(config).unwrap(), Events::new(1024));
    for id in 0..POOLS {
        gossip.register_pool(PoolConfig::local(id), Some(events.delegate(0, Asks::default()))).unwrap();
    }
    match gossip.start() {
        Err(Error::System(error)) if error.kind() == std::io::ErrorKind::WouldBlock => {
            assert!(!gossip.is_running());
            gossip.shutdown(PATIENCE).unwrap();
            return println!("refused");
        }
        started => started.unwrap(),
    }
    let mut joined = BTreeSet::new();
    while joined.len() < usize::from(POOLS) {
        for event in events.take(16, Some(PATIENCE)).expect("callbacks come, one after the other") {
            if let Event::Told { source, notice: Notice::Joined(_) } = event {
                joined.insert(source.pool);
            }
        }
    }
    let pool = &gossip.pools()[0];
    // The resolver needs a thread. Without one that is said at once.
    if let Err(error) = pool.join(&[format!("localhost:{}", gossip.local_addr().port())], PATIENCE) {
        assert!(error.to_string().contains("temporarily unavailable"), "{error}");
    }
    scrape_beside_a_hanging_callback(&gossip);
    gossip.leave(PATIENCE).unwrap();
    gossip.shutdown(PATIENCE).unwrap();
    println!("started");
}

/// Its callback meets the test at the barrier twice: when it has begun, and when it may end.
struct Hanging(Barrier);

impl Delegate for Hanging {
    fn notify_join(&self, _: &Member) {
        self.0.wait();
        self.0.wait();
    }
}

/// The text of the metrics needs a callback thread, and the callback may occupy the only one.
fn scrape_beside_a_hanging_callback(gossip: &Gossip) {
    let hanging = Arc::new(Hanging(Barrier::new(2)));
    let pool = gossip.register_pool(PoolConfig::local(POOLS), Some(hanging.clone())).unwrap();
    hanging.0.wait();

    pool.all_metrics(Duration::from_millis(100)).unwrap();

    hanging.0.wait();
}

#[test]
fn with_too_few_threads_a_node_starts_whole_or_not_at_all() {
    if std::env::var_os(CHILD).is_some() {
        return node_with_few_threads();
    }
    if fs::metadata("/proc/self").unwrap().uid() != 0 {
        return gossip_testing::skip("root, to run as other users");
    }
    let children: Vec<_> = (1..=8).map(with_threads).collect();
    let clock = Instant::now();
    let outcomes: Vec<_> = children
        .into_iter()
        .map(|mut child| {
            while child.try_wait().unwrap().is_none() && clock.elapsed() < PATIENCE {
                sleep(Duration::from_millis(10));
            }
            let hangs = child.try_wait().unwrap().is_none();
            if hangs {
                child.kill().unwrap();
            }
            let told = String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap();
            let outcome = ["refused", "started"].into_iter().find(|outcome| told.contains(outcome));
            if hangs { "hangs" } else { outcome.unwrap_or("failed") }
        })
        .collect();

    assert!(outcomes.is_sorted(), "{outcomes:?}");
    assert!(outcomes.iter().all(|outcome| ["refused", "started"].contains(outcome)), "{outcomes:?}");
    // It needs two for the network and one for callbacks; the test itself has one or two.
    assert_eq!((outcomes[2], outcomes[4]), ("refused", "started"), "{outcomes:?}");
}

/// This test in a process of its own, whose user may have so many threads.
fn with_threads(threads: u32) -> Child {
    let user = 54_100 + threads;
    // The file is opened here: other users may not reach the folder of the build.
    let program = File::open(std::env::current_exe().unwrap()).unwrap();
    Command::new("bash")
        .args(["-c", &format!("ulimit -u {threads} && exec /proc/self/fd/0 {TEST} --exact --nocapture")])
        .env(CHILD, "1")
        .current_dir("/")
        .uid(user)
        .gid(user)
        .stdin(program)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}
