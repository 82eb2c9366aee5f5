//! `gossip demo` runs a cluster on loopback, with a process for each member.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::thread::sleep;
use std::time::Duration;
use std::{fs, io};

use gossip_core::{Error, Pool, Put};
use tempfile::TempDir;

use super::arguments::Demo;
use super::demo_member::{MemberProcess, NAMES, ROLES, TOPIC, offer_service, pool_of};
use crate::base::failure::{FAILED, Failure, Result};
use crate::base::signals::BeforeExit;
use crate::base::threads;
use crate::base::time::Instant;
use crate::config::control_socket::open_control;
use crate::config::load::node_config;
use crate::config::settings::{ControlSocket, Settings};
use crate::daemon::agent::{self, Agent, Launch};
use crate::daemon::stop;
use crate::output::events::MessageText;
use crate::output::terminal::{Style, has_colour, note};

const PATIENCE: Duration = Duration::from_secs(20);
/// The time in which a member must show that it runs, and in which a message or a write usually arrives.
const ANSWER_WAIT: Duration = Duration::from_secs(5);
const ARRIVAL_WAIT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(2500);
/// For so many pauses a member is slow, so that there is time to look at it.
const SLOW_PAUSES: u32 = 6;
/// The number of members to which a node keeps a watch.
const WATCHES: usize = 4;

/// Plays until Ctrl-C, or once.
pub(super) fn run(options: &Demo, relaunch: &[OsString]) -> Result<u8> {
    let port = options.port.as_deref().unwrap_or("0");
    let node = node_config(&[("name", NAMES[0]), ("bind_addr", "127.0.0.1"), ("bind_port", port)])?;
    let (folder, control) = control_socket().unzip();
    let folder_path = folder.as_ref().map(|folder| folder.path().to_owned());
    let _remove_at_signal = BeforeExit::new(move || drop(folder_path.as_ref().map(fs::remove_dir_all)));
    let settings = Settings {
        control: control.clone().map_or(ControlSocket::Off, ControlSocket::At),
        json: options.json,
        // The demo's own messages aren't secret.
        message_text: MessageText::Always,
        ..Settings::new(node, vec![pool_of(0)])
    };
    let same = settings.clone();
    let (report, outcome) = mpsc::channel();
    let status =
        agent::run(Launch { settings, load: Arc::new(move || Ok(same.clone())), is_demo: true }, |agent| {
            let cluster = Cluster::new(agent, options, relaunch, control)?;
            threads::spawn("gossip-demo", move || _ = report.send(cluster.play()))
        })?;
    Ok(if outcome.recv() == Ok(true) { status } else { FAILED })
}

/// A path in a temporary folder. `None` if there is no folder that can hold a socket.
///
/// In the usual folder, the commands that are meant for a real agent on this machine would find the demo.
fn control_socket() -> Option<(TempDir, PathBuf)> {
    let folder = TempDir::with_prefix("gossip-").ok()?;
    let path = folder.path().join("demo.sock");
    open_control(&path).ok().map(|_| (folder, path))
}

/// Why a round, or the whole demo, ends early.
enum Interruption {
    /// Ctrl-C, or `gossip leave`.
    Stop,
    /// The member whose turn it is has ended or hangs, and the demo has said so.
    MemberLost,
    Failed(String),
}

impl From<Error> for Interruption {
    fn from(error: Error) -> Self {
        Failure::from(error).into()
    }
}

impl From<Failure> for Interruption {
    fn from(failure: Failure) -> Self {
        Self::Failed(format!("the demo failed: {failure}"))
    }
}

type Step<T = ()> = Result<T, Interruption>;

/// The other members, and what they do.
struct Cluster {
    pool: Pool,
    address: SocketAddr,
    url: String,
    control: Option<PathBuf>,
    relaunch: Vec<OsString>,
    size: usize,
    plays_once: bool,
    is_quiet: bool,
    /// The texts of the messages that the first member receives.
    heard: mpsc::Receiver<String>,
    members: BTreeMap<usize, MemberProcess>,
    ports: BTreeMap<usize, u16>,
}

impl Cluster {
    fn new(agent: &Agent, options: &Demo, relaunch: &[OsString], control: Option<PathBuf>) -> Result<Self> {
        let (sender, heard) = mpsc::sync_channel(64);
        agent.view.bus.listen(move |event| {
            if event.get("event") == Some("message") {
                let _ = sender.try_send(event.shown("text"));
            }
        });
        Ok(Self {
            pool: agent.view.node.pools().pop().ok_or(Error::Closed)?,
            address: agent.view.node.local_addr(),
            url: agent.link.as_ref().map(|link| link.with_token()).unwrap_or_default(),
            control,
            relaunch: relaunch.to_vec(),
            size: options.nodes.unwrap_or(5).into(),
            plays_once: options.once,
            is_quiet: options.json,
            heard,
            members: BTreeMap::new(),
            ports: BTreeMap::new(),
        })
    }

    /// Returns false if an expected change did not happen in time. It ends the agent and all members.
    fn play(mut self) -> bool {
        // Errors are expected after Ctrl-C, because the first node's calls begin to fail long before the agent has ended.
        let has_failed = match self.play_rounds() {
            Err(Interruption::Failed(text)) if !stop::is_stopping() => {
                self.say(&text);
                true
            }
            _ => false,
        };
        stop::request();
        // The first member leaves while the others can still confirm that.
        let begun = Instant::now();
        while self.pool.stats().is_ok() && begun.elapsed() < PATIENCE {
            sleep(Duration::from_millis(20));
        }
        !has_failed
    }

    fn play_rounds(&mut self) -> Step {
        self.say(&format!("dashboard: {} (press Ctrl-C to stop)", self.url));
        self.pool.put("flags/dark-mode", b"on", Put::default())?;
        self.pool.put("limits/requests-per-second", b"500", Put::default())?;
        offer_service(&self.pool, 0, self.address)?;
        (1..self.size).try_for_each(|number| self.start(number))?;
        if let Some(control) = self.control.as_ref().and_then(|path| shlex::try_quote(path.to_str()?).ok()) {
            let commands = [
                "members",
                "map",
                "topics",
                &format!("request {} {TOPIC} you", NAMES[1]),
                &format!("explain {}", NAMES[1]),
            ];
            let commands = commands.map(|command| format!("\n     gossip {command}")).concat();
            self.say(&format!(
                "try these in another terminal:\n     export GOSSIP_AGENT={control}{commands}"
            ));
        }
        for round in 0.. {
            match self.play_round(round) {
                Ok(()) | Err(Interruption::MemberLost) if self.plays_once => break,
                Ok(()) | Err(Interruption::MemberLost) => self.restart_ended()?,
                Err(interruption) => return Err(interruption),
            }
        }
        Ok(())
    }

    /// Starts the member that has left, and those that the user has killed.
    fn restart_ended(&mut self) -> Step {
        for (number, name) in NAMES.iter().enumerate().take(self.size).skip(1) {
            if self.members.get_mut(&number).is_none_or(MemberProcess::has_ended) {
                self.rest(number, 1, |_| false)?;
                self.say(&format!("{name} comes back"));
                self.start(number)?;
            }
        }
        Ok(())
    }

    /// One member broadcasts, slows down, crashes, returns, writes to the map, changes its metadata and leaves.
    fn play_round(&mut self, round: usize) -> Step {
        let number = 1 + round % (self.size - 1);
        let (name, text) = (NAMES[number], format!("hello from {}, round {}", NAMES[number], round + 1));
        self.announce(number, 1, "sends a message to all members")?.tell("broadcast", &text);
        self.wait(ARRIVAL_WAIT, |cluster| cluster.heard.try_iter().any(|heard| heard == text))?;
        self.announce(number, 1, "becomes slow, and answers its requests too late: see gossip topics")?
            .tell("slow", "");
        // A crash is noticed at once only through a watch, which opens a moment after the join.
        let watches = WATCHES.min(self.size - 1) as u64;
        self.wait(ANSWER_WAIT, |cluster| {
            cluster.pool.stats().is_ok_and(|stats| stats.machine.watches >= watches)
        })?;

        let id = self.members.get(&number).map_or(0, MemberProcess::id);
        self.announce(number, SLOW_PAUSES, &format!("crashes: kill -9 {id}"))?;
        let killed = Instant::now();
        self.end(number)?;
        self.say(&format!("{} has declared {name} dead after {} ms", NAMES[0], killed.elapsed().as_millis()));
        self.rest(number, 1, |_| false)?;
        self.say(&format!("{name} comes back"));
        self.start(number)?;

        self.announce(number, 1, "writes to the shared map")?.tell("banner", &text);
        let has_banner = |pool: &Pool| {
            pool.get("banner").is_ok_and(|it| it.is_some_and(|it| it.value() == text.as_bytes()))
        };
        self.wait(ARRIVAL_WAIT, |cluster| has_banner(&cluster.pool))?;
        self.announce(number, 1, "has new metadata")?
            .tell("meta", &format!("role={} round={}", ROLES[round % 4], round + 1));
        self.announce(number, 1, "leaves")?.dismiss();
        self.wait(PATIENCE, |cluster| cluster.members.get_mut(&number).is_none_or(MemberProcess::has_ended))?;
        self.end(number)
    }

    /// Starts a member, and waits until it has joined.
    fn start(&mut self, number: usize) -> Step {
        self.members.remove(&number);
        // A name that returns at another address is checked first, so the member reuses its port.
        let port = self.ports.get(&number).copied().unwrap_or(0);
        self.members.insert(number, MemberProcess::start(&self.relaunch, number, port, self.address)?);
        let has_joined = |it: &mut Self| {
            it.port_of(number).is_some() || it.members.get_mut(&number).is_some_and(MemberProcess::was_killed)
        };
        if !self.wait(PATIENCE, has_joined)? {
            return Err(Interruption::Failed(format!(
                "{} has not joined after {} s",
                NAMES[number],
                PATIENCE.as_secs()
            )));
        }
        self.ports.extend(self.port_of(number).map(|port| (number, port)));
        Ok(())
    }

    /// Kills a member if it still runs, and waits until it is gone from the pool.
    fn end(&mut self, number: usize) -> Step {
        self.members.remove(&number);
        if self.wait(PATIENCE, |cluster| cluster.port_of(number).is_none())? {
            return Ok(());
        }
        Err(Interruption::Failed(format!(
            "{} is still a member after {} s",
            NAMES[number],
            PATIENCE.as_secs()
        )))
    }

    /// `None` unless it is a member.
    fn port_of(&self, number: usize) -> Option<u16> {
        self.pool.members().find(NAMES[number].as_bytes()).map(|member| member.addr().port())
    }

    /// Pauses, and then says what the member does next, but only if it can do that.
    fn announce(&mut self, number: usize, pauses: u32, step: &str) -> Step<&mut MemberProcess> {
        let name = NAMES[number];
        self.rest(number, pauses, MemberProcess::has_ended)?;
        if let Some(member) = self.members.get_mut(&number) {
            member.ping();
        }
        let mut has_ended = false;
        let reacts = self.wait(ANSWER_WAIT, |cluster| {
            let Some(member) = cluster.members.get_mut(&number) else { return true };
            has_ended = member.has_ended();
            has_ended || member.has_answered()
        })?;
        if has_ended {
            self.say(&format!("{name} was ended from outside the demo"));
            return Err(Interruption::MemberLost);
        }
        if !reacts || self.port_of(number).is_none() {
            self.say(&format!("{name} does not respond, so the demo ends it"));
            self.end(number)?;
            return Err(Interruption::MemberLost);
        }
        self.say(&format!("{name} {step}"));
        self.members.get_mut(&number).ok_or(Interruption::MemberLost)
    }

    /// Lets people read, unless the member meets the condition.
    fn rest(&mut self, number: usize, pauses: u32, ends_pause: fn(&mut MemberProcess) -> bool) -> Step {
        let length = if self.plays_once { Duration::ZERO } else { PAUSE * pauses };
        self.wait(length, |cluster| cluster.members.get_mut(&number).is_some_and(ends_pause)).map(drop)
    }

    /// Returns whether the condition was met in time.
    fn wait(&mut self, limit: Duration, mut condition: impl FnMut(&mut Self) -> bool) -> Step<bool> {
        let begun = Instant::now();
        while !stop::is_stopping() {
            let is_met = condition(self);
            if is_met || begun.elapsed() >= limit {
                return Ok(is_met);
            }
            sleep((begun.elapsed() / 20).clamp(Duration::from_millis(2), Duration::from_millis(100)));
        }
        Err(Interruption::Stop)
    }

    fn say(&self, text: &str) {
        if !self.is_quiet {
            // The events of the previous step come first.
            sleep(Duration::from_millis(50));
            note(&Style::Strong.paint(&format!("-- {text}"), has_colour(&io::stderr())));
        }
    }
}
