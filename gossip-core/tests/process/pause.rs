//! A node whose process was paused does not declare its peers dead when it resumes.
//!
//! The test starts itself again as a child process, which it stops and continues. An environment variable selects that
//! role.

#![cfg(unix)]

use std::env;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::mpsc;
use std::thread::{self, sleep};
use std::time::Duration;

use gossip_core::{Config, Gossip, Pool, PoolConfig, State};
use gossip_testing::eventually;

const PATIENCE: Duration = Duration::from_secs(30);
const TEST: &str = "a_paused_node_does_not_suspect_its_peers";
const SEED: &str = "GOSSIP_TEST_SEED";
const PAUSES: usize = 3;

fn node(name: &str) -> (Gossip, Pool) {
    let loopback = vec![[127, 0, 0, 1].into()];
    let config = Config { name: name.to_owned(), bind_addr: loopback, bind_port: 0, ..Config::default() };
    let gossip = Gossip::new(config).unwrap();
    let config = PoolConfig {
        probe_interval: Duration::from_millis(400),
        probe_timeout: Duration::from_millis(200),
        gossip_interval: Duration::from_millis(20),
        // Long enough to be continued before one is dead.
        suspicion_mult: 200,
        suspicion_max_timeout_mult: 1,
        ..PoolConfig::local(1)
    };
    let pool = gossip.register_pool(config, None).unwrap();
    gossip.start().unwrap();
    (gossip, pool)
}

/// So long a process with little cpu time runs, and so long it does not.
const RUNS: Duration = Duration::from_millis(2);
const RESTS: Duration = Duration::from_millis(100);

/// The process that is paused: reports for each line of its input.
fn paused(seed: &str) {
    let (_gossip, pool) = node("paused");
    pool.join(&[seed], PATIENCE).unwrap();
    println!("joined");

    for _ in std::io::stdin().lines() {
        let stats = pool.stats().unwrap();
        println!("stalls={} suspicions={}", stats.stalls, stats.machine.swim.suspicions);
    }
}

/// The process that is paused; it does not outlive the test.
struct Paused {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl Paused {
    /// Returns once the process has joined `seed`. The seed lists the process before that, but a node that knows no
    /// other member has no probe timer and would not notice a pause.
    fn start(seed: &Gossip) -> Self {
        let mut process = Command::new(env::current_exe().unwrap())
            .args(["--exact", TEST, "--nocapture"])
            .env(SEED, seed.local_addr().to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        let mut paused = Self { process, output };
        paused.read_after("joined");
        paused
    }

    /// Reads up to the line with `word`, and returns the rest of that line.
    fn read_after(&mut self, word: &str) -> String {
        let mut lines = (&mut self.output).lines().map(Result::unwrap);
        let rest = lines.find_map(|line| Some(line.split_once(word)?.1.to_owned()));
        rest.unwrap_or_else(|| panic!("the process ended without printing {word:?}"))
    }

    /// The counts of stalls and suspicions. The node answers only after it has finished its current turn.
    fn report(&mut self) -> (u64, u64) {
        self.process.stdin.as_ref().unwrap().write_all(b"report\n").unwrap();
        let report = self.read_after("stalls=");
        let (stalls, suspicions) = report.split_once(" suspicions=").unwrap();
        (stalls.parse().unwrap(), suspicions.parse().unwrap())
    }

    fn signal(&self, signal: &str) {
        let status = Command::new("kill").args([signal, &self.process.id().to_string()]).status().unwrap();
        assert!(status.success());
    }
}

impl Drop for Paused {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn a_process_with_little_cpu_time_receives_its_messages() {
    let (gossip, pool) = node("watcher");
    let child = Paused::start(&gossip);
    eventually("it joined", || pool.members().find(b"paused").is_some());
    let member = pool.members().find(b"paused").unwrap().clone();
    let (answered, is_answered) = mpsc::channel();

    thread::spawn(move || answered.send((0..3).all(|_| pool.ping(&member, PATIENCE).is_ok())));
    let rounds = (0..300).take_while(|_| {
        child.signal("-CONT");
        sleep(RUNS);
        child.signal("-STOP");
        is_answered.recv_timeout(RESTS) != Ok(true)
    });

    // Each ping may come while the node lets its socket be emptied, which takes two rounds.
    assert!(rounds.count() < 100);
}

#[test]
fn a_paused_node_does_not_suspect_its_peers() {
    if let Ok(seed) = env::var(SEED) {
        return paused(&seed);
    }
    let (gossip, pool) = node("watcher");
    let mut child = Paused::start(&gossip);
    let state = || pool.members().find(b"paused").map(|member| member.state);
    let failed_probes = || pool.stats().unwrap().machine.swim.probes_failed;

    eventually("it joined", || state() == Some(State::Alive));
    for _ in 0..PAUSES {
        let (stalls_before, _) = child.report();
        child.signal("-STOP");
        eventually("it is missed", || state() == Some(State::Suspect));
        // One probe can fail before the other process's next timer is late.
        let failed = failed_probes();
        eventually("another probe has failed", || failed_probes() > failed);
        child.signal("-CONT");
        eventually("it has refuted", || state() == Some(State::Alive));

        let (stalls, suspicions) = child.report();
        assert!(stalls > stalls_before, "the pause was not counted");
        assert_eq!(suspicions, 0);
    }
    // `wait` closes its input.
    assert!(child.process.wait().unwrap().success());
}
