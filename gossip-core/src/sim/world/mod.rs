//! The world: the nodes, the network between them, and virtual time.

mod calls;
pub(crate) mod delegate;
mod faults;
mod keys;
mod map;
mod publications;
mod queries;
mod requests;
pub(super) mod workers;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::panic;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::NodeAddr;
use crate::base::ids::{PoolId, TaskId};
use crate::base::lock::lock;
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::check::CheckedPool;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::error::CommandError;
use crate::pool::api::labels::Labels;
use crate::pool::api::migration::Step;
use crate::pool::machine::{Identity, Machine};
use crate::sim::app::Script;
use crate::sim::bounds;
use crate::sim::checks::members::GroundTruth;
use crate::sim::log;
use crate::sim::network::balancer::{Balancing, SimBalancer};
use crate::sim::network::event_queue::SimEvent;
use crate::sim::network::fabric::{Fabric, Rule, RuleGuard};
use crate::sim::network::link::Quality;
use crate::sim::network::ports::HostId;
use crate::sim::node::SimNode;
use crate::sim::random::{self, SeedPurpose};
use crate::sim::report::{Failure, Report};
use crate::swim::node::State;

/// A simulated cluster. A run depends only on the seed and the scenario.
pub struct World {
    pub(crate) nodes: Vec<SimNode>,
    pub(crate) fabric: Fabric,
    /// Detections, alarms, and the uptime of processes that have ended.
    pub(crate) report: Report,
    /// Whether a failure unwinds as a [`Failure`], without a report.
    pub(crate) quiet: bool,
    pub(crate) seed: u64,
    rng: Rng,
    names: BTreeMap<NodeName, HostId>,
    pub(crate) ledgers: BTreeMap<PoolId, GroundTruth>,
    scheduled: BTreeMap<u64, Scheduled>,
    cues_given: u64,
    /// The user of the nodes that are spawned next.
    user: Option<u32>,
    /// The rules that silence the computers without power.
    powered_off: BTreeMap<HostId, RuleGuard>,
    /// Exists once a node has a delegate.
    pub(crate) deferred: Option<Arc<Mutex<Deferred>>>,
    /// The command that runs this scenario.
    pub(crate) test: Option<String>,
    /// Whether a failure has already printed the command that repeats it.
    failed: Cell<bool>,
}

type Scheduled = Box<dyn FnOnce(&mut World) + Send>;

/// The state that callbacks share with the world. They can't borrow the world while it calls them.
#[derive(Default)]
pub(crate) struct Deferred {
    pub(crate) now: Time,
    pub(crate) scheduled: Vec<Scheduled>,
}

impl World {
    /// An empty world at time zero.
    pub fn new(seed: u64) -> Self {
        Self {
            nodes: Vec::new(),
            fabric: Fabric::new(seed),
            report: Report::default(),
            quiet: false,
            seed,
            rng: Rng::from_seed(random::child(seed, SeedPurpose::Scenario, 0, 0)),
            names: BTreeMap::new(),
            ledgers: BTreeMap::new(),
            scheduled: BTreeMap::new(),
            cues_given: 0,
            user: None,
            powered_off: BTreeMap::new(),
            deferred: None,
            test: None,
            failed: Cell::new(false),
        }
    }

    // Setup

    /// Starts `count` nodes, named `n000` and so on, at 10.0.x.y:7946.
    pub fn spawn(&mut self, count: usize, config: &PoolConfig) -> Vec<HostId> {
        self.spawn_with(count, config, &Script::default())
    }

    /// Starts `count` nodes whose applications follow `script`.
    pub fn spawn_with(&mut self, count: usize, config: &PoolConfig, script: &Script) -> Vec<HostId> {
        let pool = self.checked(config);
        (0..count).map(|_| self.add(None, None, pool.clone(), script.clone())).collect()
    }

    /// Starts another pool in the process of `node`, on the same port. It gets its own `HostId`, but faults affect all
    /// pools of a process.
    pub fn spawn_beside(&mut self, node: HostId, config: &PoolConfig) -> HostId {
        let pool = self.checked(config);
        self.add(Some(node), None, pool, Script::default())
    }

    /// Starts thousands of nodes cheaply. Only one in a hundred is checked after every event. The others record no
    /// membership events, and share their member records.
    pub fn spawn_crowd(&mut self, count: usize, config: &PoolConfig) -> Vec<HostId> {
        let nodes = self.spawn(count, config);
        for node in nodes.iter().filter(|node| node.index() % 100 != 0) {
            self.nodes[node.index()].observer = None;
        }
        nodes
    }

    /// Starts a node with the same name as `namesake`, at another address.
    pub fn spawn_as(&mut self, namesake: HostId, config: &PoolConfig) -> HostId {
        let pool = self.checked(config);
        self.add(None, Some(self.name(namesake)), pool, Script::default())
    }

    /// Makes `name` resolve to the current addresses of `nodes`. With no nodes, it doesn't resolve.
    pub fn set_dns(&mut self, name: &str, nodes: &[HostId]) {
        let addrs = nodes.iter().map(|&node| self.addr(node)).collect();
        self.fabric.dns.insert(name.to_owned(), addrs);
    }

    /// Makes `addr` a load balancer for the current addresses of `nodes`, whether they run or not. With no nodes, it is
    /// silent.
    pub fn set_balancer(&mut self, addr: SocketAddr, balancing: Balancing, nodes: &[HostId]) {
        let backends = nodes.iter().map(|&node| self.addr(node)).collect();
        let mut rng = Rng::from_seed(self.rng.child_seed());
        let turn = rng.below(nodes.len());
        self.fabric.balancers.insert(addr, SimBalancer { balancing, backends, turn, rng });
    }

    /// Sets the latency and loss of all links.
    pub fn set_quality(&mut self, quality: Quality) {
        self.fabric.quality = quality;
    }

    /// Makes each node end its turns after a random number of inputs, as a busy process does. The calls of one turn then
    /// share frames, and a command may take effect up to 0.1 ms later. By default, each input has a turn of its own.
    pub fn set_long_turns(&mut self, are_long: bool) {
        self.fabric.has_long_turns = are_long;
    }

    /// Overrides the quality of one direction between two nodes.
    pub fn set_quality_between(&mut self, from: HostId, to: HostId, quality: Quality) {
        let [from, to] = [from, to].map(|node| self.fabric.ports.computer(node));
        self.fabric.exceptions.insert((from, to), quality);
    }

    /// Adds a rule after the existing ones, until its guard is dropped.
    pub fn rule(&mut self, rule: impl Rule + 'static) -> RuleGuard {
        self.fabric.install(rule)
    }

    /// Runs `cue` after `delay`.
    pub fn after(&mut self, delay: Duration, cue: impl FnOnce(&mut Self) + Send + 'static) {
        self.cues_given += 1;
        self.scheduled.insert(self.cues_given, Box::new(cue));
        self.fabric.schedule(delay, SimEvent::Scheduled(self.cues_given));
    }

    /// A seeded random number generator for the scenario.
    pub fn rng(&mut self) -> &mut Rng {
        &mut self.rng
    }

    // Commands

    /// Begins a join of `node`, with `through` as its seed.
    pub fn join(&mut self, node: HostId, through: HostId) -> TaskId {
        let seeds = vec![self.target(through)];
        self.task(node, |machine, now| machine.join(now, seeds, None))
    }

    /// Begins a join of every node except the first, which is their seed.
    pub fn join_all(&mut self, nodes: &[HostId]) {
        let Some((&first, others)) = nodes.split_first() else { return };
        for &node in others {
            self.join(node, first);
        }
    }

    /// Fills the member lists of newly spawned nodes with each other, without any traffic. Use it for scenarios that
    /// begin with a pool of thousands.
    pub fn acquaint(&mut self, nodes: &[HostId]) {
        let machines = nodes.iter().filter_map(|node| self.nodes[node.index()].machine());
        let all: Vec<_> = machines.filter_map(Machine::introduction).collect();
        for &node in nodes {
            let notifies = self.nodes[node.index()].observer.is_some();
            self.command(node, |machine, now| machine.preload_members(now, &all, notifies));
        }
    }

    /// Changes the labels of a node's pool. The error is the reason for a refusal.
    pub fn set_labels(&mut self, node: HostId, labels: Labels) -> Result<(), String> {
        let result = self.nodes[node.index()].relabel(&mut self.fabric, labels);
        self.inspect(node);
        result
    }

    /// Performs one step of a label change on one node, like `accept_label` and the related functions of a real pool.
    pub fn relabel(&mut self, node: HostId, step: Step, label: Bytes) -> Result<(), String> {
        let Some(machine) = self.nodes[node.index()].machine() else { return Err("it is down".to_owned()) };
        self.set_labels(node, machine.labels().clone().after(step, label))
    }

    /// Announces new metadata.
    pub fn update(&mut self, node: HostId, meta: impl Into<Bytes>) -> TaskId {
        let meta = meta.into();
        self.task(node, |machine, now| machine.update(now, meta, None))
    }

    /// Sends a message on a stream.
    pub fn send_reliable(&mut self, from: HostId, to: HostId, message: impl Into<Bytes>) -> TaskId {
        let to = self.target(to);
        let message = message.into();
        self.task(from, |machine, now| machine.send_reliable(now, to, message, None))
    }

    /// Sends a message in a datagram.
    pub fn send(&mut self, from: HostId, to: HostId, message: &[u8]) -> Result<(), CommandError> {
        let to = self.target(to);
        self.send_to(from, &to, message)
    }

    /// Broadcasts a message.
    pub fn broadcast(&mut self, from: HostId, message: &[u8]) -> Result<(), CommandError> {
        self.broadcast_named(from, b"", message)
    }

    /// Broadcasts a message that replaces older ones with this name.
    pub fn broadcast_named(&mut self, from: HostId, name: &[u8], message: &[u8]) -> Result<(), CommandError> {
        let name = Bytes::copy_from_slice(name);
        let message = Bytes::copy_from_slice(message);
        self.command(from, |machine, now| machine.broadcast_or_wait(now, name, message, Duration::ZERO))
            .map(drop)
    }

    /// Pings a node as the application would.
    pub fn ping(&mut self, from: HostId, to: HostId) -> TaskId {
        let to = self.target(to);
        self.task(from, |machine, now| machine.ping(now, to, None))
    }

    /// Runs any command that is complete when it returns.
    pub fn command<T>(&mut self, node: HostId, run: impl FnOnce(&mut Machine, Time) -> T) -> T {
        let result = self.nodes[node.index()].command(&mut self.fabric, run);
        self.inspect(node);
        result
    }

    /// Runs any command that completes later. A refused one fails the scenario.
    pub fn task(
        &mut self,
        node: HostId,
        run: impl FnOnce(&mut Machine, Time) -> Result<TaskId, CommandError>,
    ) -> TaskId {
        match self.begin(node, run) {
            Ok(task) => task,
            Err(error) => self.fail(&format!("{} refused a command: {error}", self.name(node))),
        }
    }

    // Time

    /// Runs the simulation for `span` of virtual time.
    pub fn run_for(&mut self, span: Duration) {
        let end = self.fabric.now + span;
        while self.step(end) {}
        self.fabric.now = end;
        self.check_endings();
    }

    /// Runs until `condition` holds, checking every 20 ms, and returns how long that took. The scenario fails after
    /// `limit`.
    pub fn run_until(&mut self, limit: Duration, condition: impl Fn(&Self) -> bool) -> Duration {
        let start = self.fabric.now;
        while !condition(self) {
            if self.fabric.now.since(start) >= limit {
                self.fail(&format!("condition not met after {limit:?}; {}", self.describe()));
            }
            let end = self.fabric.now + CHECK_INTERVAL;
            while self.step(end) {}
            self.fabric.now = end;
        }
        self.check_endings();
        self.fabric.now.since(start)
    }

    /// Runs until all member lists agree. The scenario fails if that takes longer than the configuration allows.
    pub fn run_until_agreed(&mut self) -> Duration {
        let limit = self.nodes.first().map(|node| bounds::agreement(node.pool.tuning(), self.nodes.len()));
        self.run_until(limit.unwrap_or_default(), Self::agreed)
    }

    /// Fails the scenario, and prints the command that repeats it.
    pub fn fail(&self, what: &str) -> ! {
        self.failed.set(true);
        let seed = self.seed;
        let now = self.fabric.now;
        if self.quiet {
            panic::resume_unwind(Box::new(Failure { seed, at: now, what: what.to_owned() }));
        }
        panic!("seed {seed}, at {now:?}: {what}\nrepeat with: {}", self.repeat());
    }

    // Internals

    /// The command that repeats the scenario.
    pub(crate) fn repeat(&self) -> String {
        match &self.test {
            Some(test) => format!("GOSSIP_SEED={} {test}", self.seed),
            None => format!("World::new({})", self.seed),
        }
    }

    /// Checks the invariants of a node after an event.
    pub(crate) fn inspect(&mut self, id: HostId) {
        let now = self.fabric.now;
        let node = &mut self.nodes[id.index()];
        let truth = self.ledgers.entry(node.pool_id()).or_default();
        if let Err(what) = node.check(now, self.fabric.stalled_until(id), truth) {
            let what = format!("{}: {what}", node.identity.name);
            self.fail(&what);
        }
        let changes = node.observer.as_mut().map(|observer| std::mem::take(&mut observer.changes));
        for (name, state) in changes.into_iter().flatten() {
            let Some(&subject) = self.names.get(&name) else { continue };
            let subject = &self.nodes[subject.index()];
            let is_up = subject.is_up();
            match state {
                State::Alive | State::Left => {}
                _ if subject.is_paused() => {}
                State::Suspect => self.report.suspicions += u64::from(is_up),
                State::Dead if is_up => self.report.false_alarms += 1,
                State::Dead => {
                    let crash = self.report.detections.iter_mut().rfind(|crash| crash.host == subject.id);
                    if let Some(crash) = crash {
                        crash.after.push(now.since(crash.at));
                    }
                }
            }
        }
    }

    pub(crate) fn checked(&self, config: &PoolConfig) -> CheckedPool {
        config.clone().check().unwrap_or_else(|error| self.fail(&error.to_string()))
    }

    /// Starts a node on a new computer, or in the process of `beside`. By default it gets a unique name.
    pub(crate) fn add(
        &mut self,
        beside: Option<HostId>,
        name: Option<NodeName>,
        pool: CheckedPool,
        script: Script,
    ) -> HostId {
        let id = self.add_stopped(beside, name, pool, script);
        self.start(id);
        id
    }

    pub(crate) fn add_stopped(
        &mut self,
        beside: Option<HostId>,
        name: Option<NodeName>,
        pool: CheckedPool,
        script: Script,
    ) -> HostId {
        let index = self.nodes.len();
        let id = HostId::new(index);
        let name = name.unwrap_or_else(|| format!("n{index:03}").as_str().into());
        let [high, low] = u16::try_from(index + 1).unwrap_or_default().to_be_bytes();
        let own = SocketAddr::from(([10, 0, high, low], 7946));
        let addr = beside.map_or(own, |node| self.addr(node));
        let identity = Identity { name: name.clone(), addr: NodeAddr::from(addr) };
        self.names.entry(name).or_insert(id);
        let mut node = SimNode::new(id, identity, pool, script, self.seed);
        node.user = self.user;
        // The pools of one process restart together, so they share the start count.
        node.life = beside.map_or(0, |node| self.life(node) - 1);
        self.nodes.push(node);
        self.fabric.add_node(beside);
        id
    }

    /// Runs the next event, if it is due by `end`.
    pub(crate) fn step(&mut self, end: Time) -> bool {
        if let Some(deferred) = &self.deferred {
            let scheduled = std::mem::take(&mut lock(deferred).scheduled);
            for cue in scheduled {
                self.after(Duration::ZERO, cue);
            }
        }
        let event = self.fabric.next(end);
        if let Some(deferred) = &self.deferred {
            lock(deferred).now = if event.is_some() { self.fabric.now } else { end.max(self.fabric.now) };
        }
        let Some(event) = event else { return false };
        match event {
            SimEvent::Input(id, input) => {
                if let Some((id, input)) = self.fabric.arrive(id, input) {
                    self.nodes[id.index()].handle(&mut self.fabric, input);
                    self.inspect(id);
                }
            }
            SimEvent::Resend { stream, from } => self.fabric.resend(stream, from),
            SimEvent::Scheduled(number) => {
                if let Some(cue) = self.scheduled.remove(&number) {
                    cue(self);
                }
            }
        }
        true
    }

    /// Checks that no task or exchange is overdue.
    pub(crate) fn check_endings(&mut self) {
        let now = self.fabric.now;
        let overdue = self.nodes.iter_mut().find_map(|node| Some((node.id, node.overdue(now)?)));
        if let Some((node, what)) = overdue {
            self.fail(&format!("{}: {what}", self.name(node)));
        }
    }
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("World")
            .field("seed", &self.seed)
            .field("now", &self.fabric.now)
            .finish_non_exhaustive()
    }
}

impl Drop for World {
    /// Prints the command that repeats the scenario if one of its own assertions has failed.
    fn drop(&mut self) {
        log::print_fingerprint(self.seed, self.fabric.events, self.fabric.fingerprint.value());
        if std::thread::panicking() && !self.failed.get() {
            let seed = self.seed;
            let now = self.fabric.now;
            eprintln!("seed {seed}, at {now:?}; repeat with: {}", self.repeat());
        }
    }
}

/// How often `run_until` checks its condition.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
