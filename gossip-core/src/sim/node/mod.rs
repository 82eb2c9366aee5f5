//! A simulated node: one pool, its connections and its application.
//!
//! It follows the same contract as the runtime; `turn.rs` decides when a turn ends. A node can crash, which drops its
//! machine and connections. It can also be paused. Its inputs are then queued, and handled when it resumes: first replies
//! and connections, then packets, and timers last, as in the runtime.

mod connections;
mod disk;
mod inspect;
mod key_file;
mod outputs;
pub(crate) mod publications;
mod seeds;
pub(super) mod turn;
mod watches;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use crate::base::ids::{AskId, BroadcastId, ExchangeId, PoolId, TaskId};
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::action::Asks;
use crate::pool::api::action::kinds::EventKinds;
use crate::pool::api::check::CheckedPool;
use crate::pool::api::descriptors::USUAL_DESCRIPTORS;
use crate::pool::api::error::CommandError;
use crate::pool::api::joined::Joined;
use crate::pool::api::labels::Labels;
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::request::{IncomingRequest, RequestEnd, RequestId};
use crate::pool::exchange::Exchange;
use crate::pool::machine::{CALL_MEMORY, Descent, GeneratedKey, Identity, Machine, Received, Setup, Worker};
use crate::sim::app::{App, Program, Script};
use crate::sim::checks::map::MapObserver;
use crate::sim::checks::members::Observer;
use crate::sim::checks::summary::Summary;
use crate::sim::log;
use crate::sim::network::event_queue::{NodeInput, NodeReply, SeedAttempt};
use crate::sim::network::fabric::Fabric;
use crate::sim::network::ports::HostId;
use crate::sim::network::stream::{Piece, Side, StreamId};
pub use crate::sim::node::disk::Disk;
use crate::sim::node::disk::NodeDisk;
pub(crate) use crate::sim::node::disk::SharedRoll;
use crate::sim::node::publications::SimQueues;
use crate::sim::node::turn::Turn;
use crate::sim::random::{self, SeedPurpose};
use crate::wire::budget::Budget;
use crate::wire::keyring::Key;
use crate::wire::nonce::Nonces;

/// A simulated node.
#[derive(Debug)]
pub(crate) struct SimNode {
    pub(crate) id: HostId,
    pub(crate) identity: Identity,
    pub(crate) pool: CheckedPool,
    pub(crate) script: Script,
    pub(crate) worker: Option<Worker>,
    /// The address of a worker's host, which it may not advertise yet.
    pub(crate) worker_host: Option<IpAddr>,
    /// The user that runs it, if it follows the rules for pools without an encryption key.
    pub(crate) user: Option<u32>,
    pub(crate) generated_key: Option<GeneratedKey>,
    /// The map was withheld at the end of the last turn.
    withholds_map_events: bool,
    /// The keys with which it has encrypted since its start, and before a change of its key file.
    used_keys: Vec<Key>,
    /// The source and the destination of the datagram that a worker is handling.
    reply_route: Option<(SocketAddr, IpAddr)>,
    /// The events that its guest receives.
    pub(crate) wants: EventKinds,
    /// An application that is called directly. It replaces the script.
    pub(crate) program: Option<Box<dyn Program>>,
    /// These four apply from its next start on.
    pub(crate) has_links: bool,
    pub(crate) has_tunnels: bool,
    pub(crate) descriptors: usize,
    pub(crate) call_memory: usize,
    /// `None` while it is down.
    machine: Option<Box<Machine>>,
    turn: Turn,
    pub(crate) calls: NodeCalls,
    pub(crate) last_subscription: SubscriptionId,
    pub(crate) life: u32,
    /// When it was last started.
    pub(crate) started: Time,
    pub(crate) app: App,
    /// `None` for most nodes of [`World::spawn_crowd`](crate::sim::world::World::spawn_crowd).
    pub(crate) observer: Option<Observer>,
    pub(crate) map_observer: MapObserver,
    /// The error of its wall clock, in microseconds.
    pub(crate) clock_error: i64,
    pub(crate) has_set_clock: bool,
    pub(crate) disk: NodeDisk,
    /// The machine's version at the last check.
    pub(crate) checked_version: Option<u64>,
    /// A cached summary of the member list, with the machine's version.
    summary: Cell<Option<(u64, Summary)>>,
    /// The first violation of an invariant.
    pub(crate) violation: Option<String>,
    /// The longest datagram that the application itself sent.
    pub(crate) longest_sent: usize,
    seed: u64,
    pub(crate) connections: BTreeMap<ExchangeId, SimConnection>,
    /// The most connections at a time, since a scenario last asked.
    pub(crate) most_connections: usize,
    exchanges: u64,
    /// Commands that have not ended, and the time from which the wait for them counts.
    pub(crate) tasks: BTreeMap<TaskId, Time>,
    /// Questions that may still be answered, and until when.
    pub(crate) asks: BTreeMap<AskId, Time>,
    latest_ask: Option<AskId>,
    /// When the machine's timer is due, and when it fires.
    timer: Option<(Time, Time)>,
    lateness: Rng,
    /// The random numbers of the application.
    rng: Rng,
    /// The inputs that have arrived during a pause; `None` unless it is paused.
    held: Option<Vec<NodeInput>>,
    paused_at: Time,
}

/// The state of the calls since the last start that are not commands of the machine.
#[derive(Debug, Default)]
pub(crate) struct NodeCalls {
    /// The results of broadcasts that have waited for room.
    pub(crate) broadcasts: BTreeMap<BroadcastId, Result<(), CommandError>>,
    pub(crate) seeds_tried: Vec<Joined>,
    /// The results of its requests.
    pub(crate) replies: BTreeMap<TaskId, RequestEnd>,
    /// The results of its requests to several members.
    pub(crate) gathered: BTreeMap<TaskId, Vec<RequestEnd>>,
    /// The topics that it serves, and the requests that the scenario hasn't taken.
    pub(crate) topics: BTreeSet<String>,
    pub(crate) requests: Vec<IncomingRequest>,
    /// The requests that no handler has begun, for each topic that is served with a queue.
    pub(crate) queues: BTreeMap<String, BTreeMap<RequestId, IncomingRequest>>,
    pub(crate) subscriptions: SimQueues,
    /// The attempts to join added seeds, by the task of their join.
    attempts: BTreeMap<TaskId, SeedAttempt>,
}

/// An exchange and the stream it runs on.
#[derive(Debug)]
pub(crate) struct SimConnection {
    pub(crate) exchange: Exchange,
    pub(crate) stream: StreamId,
    pub(crate) side: Side,
    /// The time from which the wait for its end counts.
    pub(crate) begun: Time,
    /// The deadline that the machine has set, for example the timeout of a reliable message.
    pub(crate) deadline: Time,
    pub(crate) timer: Option<Time>,
}

impl SimNode {
    /// Creates a node that has not been started.
    pub(crate) fn new(id: HostId, identity: Identity, pool: CheckedPool, script: Script, seed: u64) -> Self {
        Self {
            id,
            identity,
            program: None,
            worker: None,
            worker_host: None,
            user: None,
            generated_key: None,
            withholds_map_events: false,
            used_keys: Vec::new(),
            reply_route: None,
            pool,
            app: App::default(),
            script,
            wants: EventKinds::ALL,
            has_links: true,
            has_tunnels: true,
            descriptors: USUAL_DESCRIPTORS,
            call_memory: CALL_MEMORY,
            machine: None,
            turn: Turn::new(0),
            calls: NodeCalls::default(),
            last_subscription: SubscriptionId(0),
            life: 0,
            started: Time::ZERO,
            observer: Some(Observer::default()),
            map_observer: MapObserver::default(),
            clock_error: 0,
            has_set_clock: false,
            disk: NodeDisk::default(),
            checked_version: None,
            summary: Cell::default(),
            violation: None,
            longest_sent: 0,
            seed,
            connections: BTreeMap::new(),
            most_connections: 0,
            exchanges: 0,
            tasks: BTreeMap::new(),
            asks: BTreeMap::new(),
            latest_ask: None,
            timer: None,
            lateness: Rng::from_seed(0),
            rng: Rng::from_seed(0),
            held: None,
            paused_at: Time::ZERO,
        }
    }

    /// Starts the process, with a new machine and a new application.
    pub(crate) fn start(&mut self, fabric: &mut Fabric) {
        let _log = log::print(&self.identity.name, fabric.now);
        self.life += 1;
        self.started = fabric.now;
        if let Err(error) = fabric.ports.open(self.addr(), self.id, &self.pool) {
            self.fail_invariant(format!("the port refuses the pool: {error}"));
        }
        self.app = App::default();
        self.rng = Rng::from_seed(self.child(SeedPurpose::App, 0));
        self.observer = self.observer.as_ref().map(|_| Observer::new(self.pool.tuning().dead_node_reclaim));
        self.map_observer = MapObserver::default();
        self.checked_version = None;
        self.summary.take();
        self.lateness = Rng::from_seed(self.child(SeedPurpose::Lateness, 0));
        self.turn = Turn::new(self.child(SeedPurpose::Turns, 0));
        self.calls = NodeCalls::default();
        self.used_keys.clear();
        self.withholds_map_events = false;
        let asks =
            self.program.as_mut().map_or_else(|| self.script.asks(), |program| program.start(self.life));
        match Machine::new(self.setup(fabric, asks), fabric.now) {
            Ok(machine) => self.machine = Some(Box::new(machine)),
            Err(error) => self.fail_invariant(format!("the machine was not made: {error}")),
        }
        self.end_turn(fabric);
    }

    fn setup(&mut self, fabric: &Fabric, asks: Asks) -> Setup {
        Setup {
            pool: self.pool_with_stored_keys(fabric),
            identity: self.identity.clone(),
            asks,
            seed: self.child(SeedPurpose::Machine, 0),
            phase_seed: None,
            nonces: Nonces::seeded(self.child(SeedPurpose::Nonces, 0)),
            budget: Budget::default(),
            call_memory: self.call_memory,
            descriptors: self.descriptors,
            has_links: self.has_links,
            has_tunnels: self.has_tunnels,
            saves_keys: self.key_file(fabric).is_some(),
            own_addresses: self.keeps_to_host(fabric).then(|| vec![self.disk_address()]),
            generated_key: self.generated_key.clone(),
            map_file: self.stored_map(fabric).map(Box::new),
            has_journal: false,
            worker: self.worker.clone(),
            descent: Descent::Unrelated,
        }
    }

    /// Whether it follows the rules for pools without an encryption key.
    pub(crate) fn keeps_to_host(&self, fabric: &Fabric) -> bool {
        self.user.is_some() && self.pool_with_stored_keys(fabric).config().is_keyless()
    }

    /// Ends the process without a leave. The peers of its connections see a reset.
    pub(crate) fn crash(&mut self, fabric: &mut Fabric) {
        self.machine = None;
        self.disk.on_crash();
        if let Some(program) = &mut self.program {
            program.crash();
        }
        self.held = None;
        self.connections.clear();
        self.tasks.clear();
        self.asks.clear();
        self.latest_ask = None;
        self.timer = None;
        fabric.watches.remove(&fabric.ports.computer(self.id));
        fabric.abort_all(self.id);
    }

    /// Suspends the handling of inputs and timers.
    pub(crate) fn pause(&mut self, now: Time) {
        if self.held.is_none() {
            self.held = Some(Vec::new());
            self.paused_at = now;
        }
    }

    /// Handles the inputs that arrived during the pause, and then fires the timers that are due.
    pub(crate) fn resume(&mut self, fabric: &mut Fabric) {
        let _log = log::print(&self.identity.name, fabric.now);
        let Some(mut held) = self.held.take() else { return };
        self.timer = None;
        // The pause doesn't count as the time of an exchange or a command.
        let pause = fabric.now.since(self.paused_at);
        for connection in self.connections.values_mut() {
            connection.timer = None;
            connection.begun += pause;
        }
        for begun in self.tasks.values_mut() {
            *begun += pause;
        }
        held.sort_by_key(NodeInput::is_packet);
        for input in held {
            self.dispatch(fabric, input);
        }
        for id in self.connections.keys().copied().collect::<Vec<_>>() {
            self.drive_exchange(fabric, id);
        }
        self.end_turn(fabric);
    }

    /// Runs a command that is complete when it returns.
    pub(crate) fn command<T>(&mut self, fabric: &mut Fabric, run: impl FnOnce(&mut Machine, Time) -> T) -> T {
        let _log = log::print(&self.identity.name, fabric.now);
        let Some(machine) = &mut self.machine else { panic!("{} is down", self.identity.name) };
        let result = run(machine, fabric.now);
        self.end_input(fabric);
        result
    }

    /// Begins a command that completes later, and may take `timeout`.
    pub(crate) fn begin<E>(
        &mut self,
        fabric: &mut Fabric,
        timeout: Option<Duration>,
        run: impl FnOnce(&mut Machine, Time) -> Result<TaskId, E>,
    ) -> Result<TaskId, E> {
        let _log = log::print(&self.identity.name, fabric.now);
        let Some(machine) = &mut self.machine else { panic!("{} is down", self.identity.name) };
        let begun = run(machine, fabric.now);
        if let Ok(task) = begun
            && self.tasks.insert(task, fabric.now + timeout.unwrap_or_default()).is_some()
        {
            self.fail_invariant(format!("{task:?} was given twice"));
        }
        self.end_input(fabric);
        begun
    }

    /// Handles an input, or queues it if the node is paused.
    pub(crate) fn handle(&mut self, fabric: &mut Fabric, input: NodeInput) {
        let _log = log::print(&self.identity.name, fabric.now);
        if let NodeInput::Piece { stream, piece: Piece::Open, .. } = input {
            // The kernel accepts connections even while the process is paused.
            return if self.is_up() { fabric.accept(stream, self.life) } else { fabric.refuse(stream) };
        }
        let depth = self.pool.config().handoff_queue_depth;
        let Some(held) = &mut self.held else { return self.dispatch(fabric, input) };
        let waits = match input {
            // As in a socket's receive buffer, packets that don't fit are dropped.
            NodeInput::Packet { .. } => held.iter().filter(|held| held.is_packet()).count() < depth,
            // When the node resumes, it ends its turn and sets its timers again.
            NodeInput::Timer | NodeInput::ExchangeTimer(_) | NodeInput::EndOfTurn => false,
            NodeInput::Piece { .. } | NodeInput::Answer { .. } => true,
        };
        if waits {
            held.push(input);
        }
    }

    /// Summarises the live members of `machine`, which must be this node's.
    pub(crate) fn summary(&self, machine: &Machine) -> Summary {
        if let Some((version, summary)) = self.summary.get()
            && version == machine.version()
        {
            return summary;
        }
        let summary = Summary::of(machine.members());
        self.summary.set(Some((machine.version(), summary)));
        summary
    }

    pub(crate) fn is_up(&self) -> bool {
        self.machine.is_some()
    }

    pub(crate) fn machine(&self) -> Option<&Machine> {
        self.machine.as_deref()
    }

    pub(crate) fn machine_mut(&mut self) -> Option<&mut Machine> {
        self.machine.as_deref_mut()
    }

    pub(crate) fn pool_id(&self) -> PoolId {
        self.pool.config().id
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.held.is_some()
    }

    pub(crate) fn addr(&self) -> SocketAddr {
        self.identity.addr.socket_addr()
    }

    fn dispatch(&mut self, fabric: &mut Fabric, input: NodeInput) {
        match input {
            NodeInput::Packet { from, to, mut bytes } => {
                self.reply_route = self.worker.is_some().then_some((from, to.ip()));
                if let Some(machine) = self.machine_mut() {
                    machine.handle_packet(fabric.now, Received { from, at: fabric.now, bytes: &mut bytes });
                }
            }
            NodeInput::Piece { stream, at, piece } => {
                let is_frame = matches!(piece, Piece::Bytes(_)) && self.is_link(fabric, stream, at);
                self.handle_piece(fabric, stream, at, piece);
                // As in the runtime, frames share the drain at the end of the turn.
                if is_frame && self.prolong_turn(fabric) {
                    self.turn.is_drained = false;
                    return;
                }
            }
            NodeInput::Timer => self.handle_timer(fabric),
            NodeInput::EndOfTurn => return self.end_open_turn(fabric),
            NodeInput::ExchangeTimer(id) => self.handle_exchange_timer(fabric, id),
            NodeInput::Answer { life, answer } => {
                if life == self.life {
                    self.handle_answer(fabric.now, answer);
                }
            }
        }
        self.end_input(fabric);
        self.reply_route = None;
    }

    fn handle_answer(&mut self, now: Time, answer: NodeReply) {
        let Some(machine) = &mut self.machine else { return };
        match answer {
            NodeReply::Seeds { targets, by_seed } => {
                let unresolved = by_seed.iter().filter(|(_, ips)| ips.is_empty()).count();
                machine.note_seed_names(by_seed);
                machine.set_seeds(now, targets, unresolved);
            }
            NodeReply::RollStored => self.end_store(now),
            NodeReply::AddedSeeds(attempt, targets) => self.begin_attempt(now, *attempt, targets),
            NodeReply::MapSaved => self.end_save(now),
            NodeReply::KeysSaved => machine.handle_keys_saved(now, true),
            NodeReply::KeysRead(stored) => self.take_newer_keys(now, &stored),
            NodeReply::Watch(signal) => machine.handle_watch_signal(now, signal),
            NodeReply::Verdict(id, verdict) => machine.handle_verdict(now, id, verdict),
            NodeReply::Reply(id, reply) => {
                self.asks.remove(&id);
                machine.handle_reply(now, id, reply);
            }
            NodeReply::Refusal(id, reason) => {
                self.asks.remove(&id);
                machine.handle_refusal(now, id, &reason);
            }
        }
    }

    fn handle_timer(&mut self, fabric: &mut Fabric) {
        let Some(machine) = &mut self.machine else { return };
        if self.timer.take_if(|(_, fires)| *fires == fabric.now).is_none() {
            return;
        }
        machine.handle_timeout(fabric.now);
        let seeds_tried = self.calls.seeds_tried.len();
        self.end_turn(fabric);
        // The end of `add_seeds` is a new command, which may set a timer for this very moment.
        if self.calls.seeds_tried.len() > seeds_tried {
            return;
        }
        let due = self.machine().and_then(Machine::poll_timeout);
        if let Some(due) = due
            && due <= fabric.now
        {
            self.fail_invariant(format!(
                "after handle_timeout and the end of its turn, poll_timeout is {due:?}, not later"
            ));
        }
    }

    /// Changes the labels. The caller drains the pool afterwards.
    fn set_labels(&mut self, fabric: &mut Fabric, labels: Labels) -> Result<(), String> {
        let addr = self.addr();
        let Some(machine) = &mut self.machine else { return Err("it is down".to_owned()) };
        let route = |pool: &CheckedPool| Ok(fabric.ports.open(addr, self.id, pool)?);
        machine.change_labels(labels, route).map_err(|error: Box<dyn Error>| error.to_string())
    }

    /// Changes the labels for the application. The error is the reason for a refusal.
    pub(crate) fn relabel(&mut self, fabric: &mut Fabric, labels: Labels) -> Result<(), String> {
        let _log = log::print(&self.identity.name, fabric.now);
        let result = self.set_labels(fabric, labels);
        self.end_input(fabric);
        result
    }

    /// Passes an answer to the machine after `wait`, unless the node has restarted by then.
    fn answer(&self, fabric: &mut Fabric, wait: Duration, answer: NodeReply) {
        fabric.schedule_at(fabric.now + wait, self.id, NodeInput::Answer { life: self.life, answer });
    }

    pub(crate) fn fail_invariant(&mut self, what: String) {
        self.violation.get_or_insert(what);
    }

    /// Nonces for one more exchange.
    pub(crate) fn next_nonces(&mut self) -> Nonces {
        self.exchanges += 1;
        Nonces::seeded(self.child(SeedPurpose::Nonces, self.exchanges))
    }

    fn child(&self, purpose: SeedPurpose, number: u64) -> u64 {
        let first = (self.id.index() as u64) << 32 | u64::from(self.life);
        random::child(self.seed, purpose, first, number)
    }
}

/// Timers fire up to this late, as those of a runtime do.
pub(crate) const LATENESS: Duration = Duration::from_millis(1);
