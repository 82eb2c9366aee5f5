//! A member of `gossip demo`. Each has a process of its own, which the demo can kill.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::thread::sleep;
use std::time::Duration;

use gossip_core::{Config, Error, Event, Gossip, Pool, PoolConfig, Put};

use super::joining::private_node;
use crate::base::failure::{DONE, Failure, Result, reason};
use crate::base::threads;

/// The first argument of such a process.
pub(super) const COMMAND: &str = "__demo-member";
pub(super) const NAMES: [&str; 12] =
    ["ada", "ben", "cleo", "dora", "emil", "finn", "gwen", "hugo", "iris", "juri", "kaya", "lars"];
pub(super) const ROLES: [&str; 4] = ["web", "db", "cache", "queue"];
pub(super) const TOPIC: &str = "greet";

const CALL_INTERVAL: Duration = Duration::from_millis(500);
const CALL_TIMEOUT: Duration = Duration::from_millis(500);
/// A slow member misses the timeout.
const SLOW_REPLY: Duration = Duration::from_millis(700);
const TIMEOUT: Duration = Duration::from_secs(5);

/// It probes often, so that the dashboard soon has round trips.
pub(super) fn pool_of(number: usize) -> PoolConfig {
    PoolConfig {
        meta: format!("role={} zone={}", ROLES[number % 4], ["a", "b", "c"][number % 3]).into(),
        probe_interval: Duration::from_millis(500),
        probe_timeout: Duration::from_millis(300),
        map_size: 1 << 20,
        ..PoolConfig::lan(1)
    }
}

/// Serves the demo's topic, and lists the service in the map. The entry disappears when the member crashes or leaves.
///
/// The returned flag makes the service slow.
pub(super) fn offer_service(
    pool: &Pool,
    number: usize,
    address: SocketAddr,
) -> Result<Arc<AtomicBool>, Error> {
    let is_slow = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&is_slow);
    pool.put(
        &format!("services/{}", ROLES[number % 4]),
        address.to_string().as_bytes(),
        Put { own: true, ttl: None },
    )?;
    pool.serve_on_threads(TOPIC, 4, move |event| {
        let Event::Requested { message, responder, .. } = event else { return };
        if flag.load(Relaxed) {
            sleep(SLOW_REPLY);
        }
        let caller =
            if message.bytes.is_empty() { b"there" } else { &message.bytes[..message.bytes.len().min(100)] };
        let _ = responder.reply([b"hello ", caller, b", this is ", NAMES[number].as_bytes()].concat());
    })?;
    Ok(is_slow)
}

/// The words are the member's number, its port and its seed. It obeys the lines of its standard input, and leaves at their
/// end, so it never outlives the demo.
pub(super) fn run(words: &[OsString]) -> Result<u8> {
    let word = |index: usize| words.get(index).and_then(|word| word.to_str()).unwrap_or_default();
    let (Some(number), Ok(bind_port)) =
        (word(0).parse().ok().filter(|number| *number < NAMES.len()), word(1).parse())
    else {
        return Err(Failure::usage(format!("only gossip demo runs {COMMAND}")));
    };
    let node = Gossip::new(Config { bind_port, ..private_node(NAMES[number], Ipv4Addr::LOCALHOST.into()) })?;
    let pool = node.register_pool(PoolConfig { seeds: vec![word(2).to_owned()], ..pool_of(number) }, None)?;
    node.start()?;
    let is_slow = offer_service(&pool, number, node.local_addr())?;
    let caller = pool.clone();
    threads::spawn("gossip-caller", move || keep_calling(&caller))?;
    for line in io::stdin().lines().map_while(io::Result::ok) {
        match line.split_once(' ').unwrap_or((&line, "")) {
            ("broadcast", text) => pool.broadcast(text.as_bytes(), TIMEOUT)?,
            ("banner", text) => {
                pool.wait_ready(TIMEOUT).and_then(|_| pool.put("banner", text.as_bytes(), Put::default()))?
            }
            ("meta", text) => pool.update_node(text.as_bytes(), TIMEOUT)?,
            ("slow", _) => is_slow.store(true, Relaxed),
            _ => drop(writeln!(io::stdout())),
        }
    }
    // The map of the demo is meant to end with it.
    let _ = node.leave(TIMEOUT);
    let _ = node.shutdown(TIMEOUT);
    Ok(DONE)
}

/// Calls each member in turn. The failures appear in `gossip topics`.
fn keep_calling(pool: &Pool) {
    for turn in 0..usize::MAX {
        sleep(CALL_INTERVAL);
        let members = pool.members();
        if let Some(member) = members.members().get(turn % members.len().max(1)) {
            let _ = pool.request(member, TOPIC, "", CALL_TIMEOUT);
        }
    }
}

/// Dropping it kills the process.
pub(super) struct MemberProcess {
    child: Child,
    /// The answers to the order `ping`.
    answers: mpsc::Receiver<()>,
}

impl MemberProcess {
    pub(super) fn start(relaunch: &[OsString], number: usize, port: u16, seed: SocketAddr) -> Result<Self> {
        let (program, arguments) =
            relaunch.split_first().ok_or_else(|| Failure::failed("the program's path is unknown"))?;
        let mut command = Command::new(program);
        command.args(arguments).args([COMMAND, &number.to_string(), &port.to_string(), &seed.to_string()]);
        // Ctrl-C in the terminal must reach only the demo.
        let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0).spawn();
        let mut child = started
            .map_err(|error| Failure::failed(format!("a member cannot be started: {}", reason(&error))))?;
        let ((sender, answers), output) = (mpsc::channel(), child.stdout.take());
        let process = Self { child, answers };
        threads::spawn("gossip-answers", move || {
            let lines = output
                .into_iter()
                .flat_map(|output| BufReader::new(output).lines().map_while(io::Result::ok));
            let _ = lines.into_iter().try_for_each(|_| sender.send(()));
        })?;
        Ok(process)
    }

    pub(super) fn id(&self) -> u32 {
        self.child.id()
    }

    /// The order is `broadcast`, `banner` or `meta` with a text, or `slow`. The user may have killed the process.
    pub(super) fn tell(&mut self, order: &str, text: &str) {
        let _ =
            self.child.stdin.as_mut().map(|input| input.write_all(format!("{order} {text}\n").as_bytes()));
    }

    /// Asks for a sign of life, which [`has_answered`](Self::has_answered) reports.
    pub(super) fn ping(&mut self) {
        self.tell("ping", "");
    }

    pub(super) fn has_answered(&self) -> bool {
        self.answers.try_recv().is_ok()
    }

    pub(super) fn has_ended(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    /// Whether a signal has ended the process.
    pub(super) fn was_killed(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(Some(status)) if status.signal().is_some())
    }

    /// Makes it leave and exit.
    pub(super) fn dismiss(&mut self) {
        self.child.stdin = None;
    }
}

impl Drop for MemberProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
