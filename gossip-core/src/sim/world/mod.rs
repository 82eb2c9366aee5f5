//! The world: the hosts, the network between them, and virtual time.

mod calls;
pub(crate) mod delegate;
mod faults;
mod keys;
mod map;
mod publications;
mod queries;
mod requests;
mod workers;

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
use crate::sim::host::Host;
use crate::sim::log;
use crate::sim::network::balancer::{Balancing, SimBalancer};
use crate::sim::network::event_queue::SimEvent;
use crate::sim::network::fabric::{Fabric, Rule, RuleGuard};
use crate::sim::network::link::Quality;
use crate::sim::network::ports::HostId;
use crate::sim::random::{self, SeedPurpose};
use crate::sim::report::{Failure, Report};
use crate::swim::node::State;

/// A simulated cluster. A run depends only on the seed and the scenario.
pub struct World {
    pub(crate) hosts: Vec<Host>,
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
    /// Exists once a host has a delegate.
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
            hosts: Vec::new(),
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

    /// Starts `count` hosts, named `n000` and so on, at 10.0.x.y:7946.
    pub fn spawn(&mut self, count: usize, config: &PoolConfig) -> Vec<HostId> {
        self.spawn_with(count, config, &Script::default())
    }

    /// Starts `count` hosts whose applications follow `script`.
    pub fn spawn_with(&mut self, count: usize, config: &PoolConfig, script: &Script) -> Vec<HostId> {
        let pool = self.checked(config);
        (0..count).map(|_| self.add(None, None, pool.clone(), script.clone())).collect()
    }

    /// Starts another pool in the process of `host`, on the same port. It gets its own `HostId`, but faults affect all
    /// pools of a process.
    pub fn spawn_beside(&mut self, host: HostId, config: &PoolConfig) -> HostId {
        let pool = self.checked(config);
        self.add(Some(host), None, pool, Script::default())
    }

    /// Starts thousands of hosts cheaply. Only one in a hundred is checked after every event. The others record no
    /// membership events, and share their member records.
    pub fn spawn_crowd(&mut self, count: usize, config: &PoolConfig) -> Vec<HostId> {
        let hosts = self.spawn(count, config);
        for host in hosts.iter().filter(|host| host.index() % 100 != 0) {
            self.hosts[host.index()].observer = None;
        }
        hosts
    }

    /// Starts a host with the same name as `namesake`, at another address.
    pub fn spawn_as(&mut self, namesake: HostId, config: &PoolConfig) -> HostId {
        let pool = self.checked(config);
        self.add(None, Some(self.name(namesake)), pool, Script::default())
    }

    /// Makes `name` resolve to the current addresses of `hosts`. With no hosts, it doesn't resolve.
    pub fn set_dns(&mut self, name: &str, hosts: &[HostId]) {
        let addrs = hosts.iter().map(|&host| self.addr(host)).collect();
        self.fabric.dns.insert(name.to_owned(), addrs);
    }

    /// Makes `addr` a load balancer for the current addresses of `hosts`, whether they run or not. With no hosts, it is
    /// silent.
    pub fn set_balancer(&mut self, addr: SocketAddr, balancing: Balancing, hosts: &[HostId]) {
        let backends = hosts.iter().map(|&host| self.addr(host)).collect();
        let mut rng = Rng::from_seed(self.rng.child_seed());
        let turn = rng.below(hosts.len());
        self.fabric.balancers.insert(addr, SimBalancer { balancing, backends, turn, rng });
    }

    /// Sets the latency and loss of all links.
    pub fn set_quality(&mut self, quality: Quality) {
        self.fabric.quality = quality;
    }

    /// Makes each host end its turns after a random number of inputs, as a busy process does. The calls of one turn then
    /// share frames, and a command may take effect up to 0.1 ms later. By default, each input has a turn of its own.
    pub fn set_long_turns(&mut self, are_long: bool) {
        self.fabric.has_long_turns = are_long;
    }

    /// Overrides the quality of one direction between two hosts.
    pub fn set_quality_between(&mut self, from: HostId, to: HostId, quality: Quality) {
        let [from, to] = [from, to].map(|host| self.fabric.ports.computer(host));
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

    /// Begins a join of `host`, with `through` as its seed.
    pub fn join(&mut self, host: HostId, through: HostId) -> TaskId {
        let seeds = vec![self.target(through)];
        self.task(host, |machine, now| machine.join(now, seeds, None))
    }

    /// Begins a join of every host except the first, which is their seed.
    pub fn join_all(&mut self, hosts: &[HostId]) {
        let Some((&first, others)) = hosts.split_first() else { return };
        for &host in others {
            self.join(host, first);
        }
    }

    /// Fills the member lists of newly spawned hosts with each other, without any traffic. Use it for scenarios that
    /// begin with a pool of thousands.
    pub fn acquaint(&mut self, hosts: &[HostId]) {
        let machines = hosts.iter().filter_map(|host| self.hosts[host.index()].machine());
        let all: Vec<_> = machines.filter_map(Machine::introduction).collect();
        for &host in hosts {
            let notifies = self.hosts[host.index()].observer.is_some();
            self.command(host, |machine, now| machine.preload_members(now, &all, notifies));
        }
    }

    /// Changes the labels of a host's pool. The error is the reason for a refusal.
    pub fn set_labels(&mut self, host: HostId, labels: Labels) -> Result<(), String> {
        let result = self.hosts[host.index()].relabel(&mut self.fabric, labels);
        self.inspect(host);
        result
    }

    /// Performs one step of a label change on one host, like `accept_label` and the related functions of a real pool.
    pub fn relabel(&mut self, host: HostId, step: Step, label: Bytes) -> Result<(), String> {
        let Some(machine) = self.hosts[host.index()].machine() else { return Err("it is down".to_owned()) };
        self.set_labels(host, machine.labels().clone().after(step, label))
    }

    /// Announces new metadata.
    pub fn update(&mut self, host: HostId, meta: impl Into<Bytes>) -> TaskId {
        let meta = meta.into();
        self.task(host, |machine, now| machine.update(now, meta, None))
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

    /// Pings a host as the application would.
    pub fn ping(&mut self, from: HostId, to: HostId) -> TaskId {
        let to = self.target(to);
        self.task(from, |machine, now| machine.ping(now, to, None))
    }

    /// Runs any command that is complete when it returns.
    pub fn command<T>(&mut self, host: HostId, run: impl FnOnce(&mut Machine, Time) -> T) -> T {
        let result = self.hosts[host.index()].command(&mut self.fabric, run);
        self.inspect(host);
        result
    }

    /// Runs any command that completes later. A refused one fails the scenario.
    pub fn task(
        &mut self,
        host: HostId,
        run: impl FnOnce(&mut Machine, Time) -> Result<TaskId, CommandError>,
    ) -> TaskId {
        match self.begin(host, run) {
            Ok(task) => task,
            Err(error) => self.fail(&format!("{} refused a command: {error}", self.name(host))),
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
        let limit = self.hosts.first().map(|host| bounds::agreement(host.pool.tuning(), self.hosts.len()));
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

    /// Checks the invariants of a host after an event.
    pub(crate) fn inspect(&mut self, id: HostId) {
        let now = self.fabric.now;
        let host = &mut self.hosts[id.index()];
        let truth = self.ledgers.entry(host.pool_id()).or_default();
        if let Err(what) = host.check(now, self.fabric.stalled_until(id), truth) {
            let what = format!("{}: {what}", host.identity.name);
            self.fail(&what);
        }
        let changes = host.observer.as_mut().map(|observer| std::mem::take(&mut observer.changes));
        for (name, state) in changes.into_iter().flatten() {
            let Some(&subject) = self.names.get(&name) else { continue };
            let subject = &self.hosts[subject.index()];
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

    /// Starts a host on a new computer, or in the process of `beside`. By default it gets a unique name.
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
        let index = self.hosts.len();
        let id = HostId::new(index);
        let name = name.unwrap_or_else(|| format!("n{index:03}").as_str().into());
        let [high, low] = u16::try_from(index + 1).unwrap_or_default().to_be_bytes();
        let own = SocketAddr::from(([10, 0, high, low], 7946));
        let addr = beside.map_or(own, |host| self.addr(host));
        let identity = Identity { name: name.clone(), addr: NodeAddr::from(addr) };
        self.names.entry(name).or_insert(id);
        let mut host = Host::new(id, identity, pool, script, self.seed);
        host.user = self.user;
        // The pools of one process restart together, so they share the start count.
        host.life = beside.map_or(0, |host| self.life(host) - 1);
        self.hosts.push(host);
        self.fabric.add_host(beside);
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
                    self.hosts[id.index()].handle(&mut self.fabric, input);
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
        let overdue = self.hosts.iter_mut().find_map(|host| Some((host.id, host.overdue(now)?)));
        if let Some((host, what)) = overdue {
            self.fail(&format!("{}: {what}", self.name(host)));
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
