//! A simulated host: one pool, its exchanges, its application.
//!
//! It does for the machines what the runtime's tasks do, by the same law: after each
//! input everything is drained, then the timers are set. A host can crash (machine
//! and streams are gone) and pause: what reaches it then is held back and handled on
//! resuming, replies and streams first, packets next, timers last, as in the runtime.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::ids::{AskId, ExchangeId, PoolId, TaskId};
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::action::kinds::EventKinds;
use crate::pool::api::action::{Action, JoinReport, Notice, Outcome, Question};
use crate::pool::api::check::CheckedPool;
use crate::pool::api::error::CommandError;
use crate::pool::api::joined::Joined;
use crate::pool::api::labels::Labels;
use crate::pool::exchange::Exchange;
use crate::pool::hosted::{BroadcastId, HostedPool, Task};
use crate::pool::machine::{Identity, Machine, Received};
use crate::sim::app::{App, GuestEvent, Program, Script};
use crate::sim::checks::Observer;
use crate::sim::dns::{self, LOOKUP};
use crate::sim::fabric::Fabric;
use crate::sim::map_observer::MapObserver;
pub use crate::sim::ports::HostId;
use crate::sim::queue::{HostInput, HostReply, SeedAttempt};
use crate::sim::random::{self, SeedPurpose};
use crate::sim::stream::{Piece, Side, StreamId};
use crate::sim::summary::Summary;
use crate::wire::nonce::Nonces;

/// A simulated host.
#[derive(Debug)]
pub(super) struct Host {
    pub(super) id: HostId,
    pub(super) identity: Identity,
    pub(super) pool: CheckedPool,
    pub(super) script: Script,
    /// The events that its guest receives.
    pub(super) wants: EventKinds,
    /// An application that is called directly. It replaces the script.
    pub(super) program: Option<Box<dyn Program>>,
    /// `None` while it is down.
    pub(super) hosted: Option<HostedPool>,
    pub(super) calls: HostCalls,
    pub(super) life: u32,
    /// When this life began.
    pub(super) started: Time,
    pub(super) app: App,
    /// Of a host in a crowd, none: see [`World::spawn_crowd`](crate::sim::world::World::spawn_crowd).
    pub(super) observer: Option<Observer>,
    pub(super) map_observer: MapObserver,
    /// Microseconds by which its time of day is wrong.
    pub(super) clock_error: i64,
    /// The machine's version when it was last looked at.
    pub(super) looked_at: Option<u64>,
    /// What the machine holds, at the version that it was asked for.
    summary: Cell<Option<(u64, Summary)>>,
    /// The first promise that a machine broke, in words.
    pub(super) broken: Option<String>,
    /// The longest datagram that the application itself sent.
    pub(super) longest_sent: usize,
    seed: u64,
    pub(super) conversations: BTreeMap<ExchangeId, SimConversation>,
    exchanges: u64,
    /// Commands that have not ended, and the time from which the wait for them counts.
    pub(super) tasks: BTreeMap<TaskId, Time>,
    /// Questions that may still be answered, and until when.
    pub(super) asks: BTreeMap<AskId, Time>,
    latest_ask: Option<AskId>,
    /// When the machine's timer is due, and when it fires.
    timer: Option<(Time, Time)>,
    lateness: Rng,
    /// Of the application's choices.
    rng: Rng,
    /// What reached it while it is paused.
    held: Option<Vec<HostInput>>,
    paused_at: Time,
}

/// The calls of one life that are not commands of the machine.
#[derive(Debug, Default)]
pub(super) struct HostCalls {
    /// The results of broadcasts that have waited for room.
    pub(super) broadcasts: BTreeMap<BroadcastId, Result<(), CommandError>>,
    pub(super) seeds_tried: Vec<Joined>,
    /// By the task of their join.
    attempts: BTreeMap<TaskId, SeedAttempt>,
}

/// An exchange and the stream it runs on.
#[derive(Debug)]
pub(super) struct SimConversation {
    pub(super) exchange: Exchange,
    pub(super) stream: StreamId,
    pub(super) side: Side,
    /// The time from which the wait for its end counts.
    pub(super) begun: Time,
    /// The machine allows it to take until then, for example because of the timeout of a reliable message.
    pub(super) deadline: Time,
    pub(super) timer: Option<Time>,
}

impl Host {
    /// A host that is down.
    pub(super) fn new(id: HostId, identity: Identity, pool: CheckedPool, script: Script, seed: u64) -> Self {
        Self {
            id,
            identity,
            program: None,
            pool,
            app: App::default(),
            script,
            wants: EventKinds::ALL,
            hosted: None,
            calls: HostCalls::default(),
            life: 0,
            started: Time::ZERO,
            observer: Some(Observer::default()),
            map_observer: MapObserver::default(),
            clock_error: 0,
            looked_at: None,
            summary: Cell::default(),
            broken: None,
            longest_sent: 0,
            seed,
            conversations: BTreeMap::new(),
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

    /// Begins a new life: a fresh machine and a fresh application.
    pub(super) fn start(&mut self, fabric: &mut Fabric) {
        self.life += 1;
        self.started = fabric.now;
        if let Err(error) = fabric.ports.open(self.addr(), self.id, &self.pool) {
            self.break_promise(format!("the port refuses the pool: {error}"));
        }
        self.app = App::default();
        self.rng = Rng::from_seed(self.child(SeedPurpose::App, 0));
        self.observer = self.observer.as_ref().map(|_| Observer::new(self.pool.tuning().dead_node_reclaim));
        self.map_observer = MapObserver::default();
        self.looked_at = None;
        self.summary.take();
        self.lateness = Rng::from_seed(self.child(SeedPurpose::Lateness, 0));
        self.calls = HostCalls::default();
        let asks =
            self.program.as_mut().map_or_else(|| self.script.asks(), |program| program.start(self.life));
        let machine = Machine::new(
            self.pool.clone(),
            self.identity.clone(),
            asks,
            self.child(SeedPurpose::Machine, 0),
            Nonces::seeded(self.child(SeedPurpose::Nonces, 0)),
            fabric.now,
        );
        match machine {
            Ok(mut machine) => {
                machine.report_details();
                machine.detect_crashes(self.watcher());
                self.hosted = Some(HostedPool::new(Box::new(machine)));
            }
            Err(error) => self.break_promise(format!("the machine was not made: {error}")),
        }
        self.drain(fabric);
    }

    /// Ends this life without a word; peers of its streams see a reset.
    pub(super) fn crash(&mut self, fabric: &mut Fabric) {
        self.hosted = None;
        if let Some(program) = &mut self.program {
            program.crash();
        }
        self.held = None;
        self.conversations.clear();
        self.tasks.clear();
        self.asks.clear();
        self.latest_ask = None;
        self.timer = None;
        fabric.watches.remove(&fabric.ports.computer(self.id));
        fabric.abort_all(self.id);
    }

    /// Freezes inbox and timers.
    pub(super) fn pause(&mut self, now: Time) {
        if self.held.is_none() {
            self.held = Some(Vec::new());
            self.paused_at = now;
        }
    }

    /// Handles what was held back, then lets timers that are due fire.
    pub(super) fn resume(&mut self, fabric: &mut Fabric) {
        let Some(mut held) = self.held.take() else { return };
        self.timer = None;
        // The pause doesn't count as the time of an exchange or a command.
        let pause = fabric.now.since(self.paused_at);
        for talk in self.conversations.values_mut() {
            talk.timer = None;
            talk.begun += pause;
        }
        for begun in self.tasks.values_mut() {
            *begun += pause;
        }
        held.sort_by_key(HostInput::is_packet);
        for input in held {
            self.take(fabric, input);
        }
        for id in self.conversations.keys().copied().collect::<Vec<_>>() {
            self.converse(fabric, id);
        }
        self.drain(fabric);
    }

    /// Hands the pool to a command, then does what it wants done.
    pub(super) fn command<T>(
        &mut self,
        fabric: &mut Fabric,
        run: impl FnOnce(&mut HostedPool, Time) -> T,
    ) -> T {
        let Some(hosted) = &mut self.hosted else { panic!("{} is down", self.identity.name) };
        let result = run(hosted, fabric.now);
        self.drain(fabric);
        result
    }

    /// Begins a command that completes later, and may take `timeout`.
    pub(super) fn begin<E>(
        &mut self,
        fabric: &mut Fabric,
        timeout: Option<Duration>,
        run: impl FnOnce(&mut HostedPool, Time) -> Result<TaskId, E>,
    ) -> Result<TaskId, E> {
        let Some(hosted) = &mut self.hosted else { panic!("{} is down", self.identity.name) };
        let begun = run(hosted, fabric.now);
        if let Ok(task) = begun
            && self.tasks.insert(task, fabric.now + timeout.unwrap_or_default()).is_some()
        {
            self.break_promise(format!("{task:?} was given twice"));
        }
        self.drain(fabric);
        begun
    }

    /// Takes something that has arrived.
    pub(super) fn handle(&mut self, fabric: &mut Fabric, input: HostInput) {
        if let HostInput::Piece { stream, piece: Piece::Open, .. } = input {
            // The kernel answers, whether the process is awake or not.
            return if self.is_up() { fabric.accept(stream, self.life) } else { fabric.refuse(stream) };
        }
        let depth = self.pool.config().handoff_queue_depth;
        let Some(held) = &mut self.held else { return self.take(fabric, input) };
        let waits = match input {
            // As in a kernel's buffer, those that no longer fit are lost.
            HostInput::Packet { .. } => held.iter().filter(|held| held.is_packet()).count() < depth,
            // They are set anew on resuming.
            HostInput::Timer | HostInput::ExchangeTimer(_) => false,
            HostInput::Piece { .. } | HostInput::Answer { .. } => true,
        };
        if waits {
            held.push(input);
        }
    }

    /// The live members that `machine`, which is its own, holds now.
    pub(super) fn summary(&self, machine: &Machine) -> Summary {
        if let Some((version, summary)) = self.summary.get()
            && version == machine.version()
        {
            return summary;
        }
        let summary = Summary::of(machine.members());
        self.summary.set(Some((machine.version(), summary)));
        summary
    }

    pub(super) fn is_up(&self) -> bool {
        self.hosted.is_some()
    }

    pub(super) fn machine(&self) -> Option<&Machine> {
        self.hosted.as_ref().map(HostedPool::machine)
    }

    pub(super) fn machine_mut(&mut self) -> Option<&mut Machine> {
        self.hosted.as_mut().map(|hosted| &mut *hosted.machine)
    }

    pub(super) fn pool_id(&self) -> PoolId {
        self.pool.config().id
    }

    pub(super) fn is_paused(&self) -> bool {
        self.held.is_some()
    }

    pub(super) fn addr(&self) -> SocketAddr {
        self.identity.addr.socket_addr()
    }

    fn take(&mut self, fabric: &mut Fabric, input: HostInput) {
        match input {
            HostInput::Packet { from, mut bytes, .. } => {
                if let Some(machine) = self.machine_mut() {
                    machine.handle_packet(fabric.now, Received { from, at: fabric.now, bytes: &mut bytes });
                }
            }
            HostInput::Piece { stream, at, piece } => self.take_piece(fabric, stream, at, piece),
            HostInput::Timer => self.take_timer(fabric),
            HostInput::ExchangeTimer(id) => self.take_exchange_timer(fabric, id),
            HostInput::Answer { life, answer } => {
                if life == self.life {
                    self.take_answer(fabric.now, answer);
                }
            }
        }
        self.drain(fabric);
    }

    fn take_answer(&mut self, now: Time, answer: HostReply) {
        let Some(HostedPool { machine, .. }) = &mut self.hosted else { return };
        match answer {
            HostReply::Seeds { targets, unresolved } => machine.set_seeds(now, targets, unresolved),
            HostReply::AddedSeeds(attempt, targets) => self.begin_attempt(now, *attempt, targets),
            HostReply::Watch(signal) => machine.handle_watch_signal(now, signal),
            HostReply::Verdict(id, verdict) => machine.handle_verdict(now, id, verdict),
            HostReply::Reply(id, reply) => {
                self.asks.remove(&id);
                machine.handle_reply(now, id, reply);
            }
            HostReply::Refusal(id, reason) => {
                self.asks.remove(&id);
                machine.handle_refusal(now, id, &reason);
            }
        }
    }

    fn take_timer(&mut self, fabric: &mut Fabric) {
        let Some(hosted) = &mut self.hosted else { return };
        if self.timer.take_if(|(_, fires)| *fires == fabric.now).is_none() {
            return;
        }
        hosted.machine.handle_timeout(fabric.now);
        let seeds_tried = self.calls.seeds_tried.len();
        self.drain(fabric);
        // The end of `add_seeds` is a new command, which may set a timer for this very moment.
        if self.calls.seeds_tried.len() > seeds_tried {
            return;
        }
        let due = self.hosted.as_ref().and_then(HostedPool::poll_timeout);
        if let Some(due) = due
            && due <= fabric.now
        {
            self.break_promise(format!(
                "after handle_timeout and a drain, poll_timeout is {due:?}, not later"
            ));
        }
    }

    /// Drains the pool by its contract, then sets the timer.
    fn drain(&mut self, fabric: &mut Fabric) {
        loop {
            self.transmit(fabric);
            let Some(hosted) = &mut self.hosted else { return };
            if let Some(action) = hosted.poll_action() {
                self.act(fabric, action);
            } else if let Some((id, result)) = hosted.poll_broadcast() {
                self.calls.broadcasts.insert(id, result);
            } else if !hosted.retry_broadcasts(fabric.now) && !self.serve_crashes(fabric) {
                break;
            }
        }
        let due = self.hosted.as_ref().and_then(HostedPool::poll_timeout);
        if due != self.timer.map(|(due, _)| due) && !self.is_paused() {
            self.timer = due.map(|due| (due, fabric.now.max(due + self.lateness.up_to(LATENESS))));
            if let Some((_, fires)) = self.timer {
                fabric.schedule_at(fires, self.id, HostInput::Timer);
            }
        }
    }

    fn transmit(&mut self, fabric: &mut Fabric) {
        let Some(HostedPool { machine, .. }) = &mut self.hosted else { return };
        let limit = self.pool.config().udp_buffer_size + PREFIX_MAX;
        let from = self.identity.addr.socket_addr();
        let mut bytes = Vec::new();
        while let Some(to) = machine.poll_transmit(fabric.now, &mut bytes) {
            if bytes.len() > limit.max(self.longest_sent + LAYERS_MAX) {
                let length = bytes.len();
                self.broken.get_or_insert_with(|| format!("datagram of {length} bytes, at most {limit} fit"));
            }
            fabric.send(self.id, from, to, std::mem::take(&mut bytes));
        }
    }

    fn act(&mut self, fabric: &mut Fabric, action: Action) {
        match action {
            Action::Open { id, to, opening, deadline } => self.dial(fabric, id, &to, opening, deadline),
            Action::Answer { .. }
            | Action::Say { .. }
            | Action::Settle { .. }
            | Action::Reply { .. }
            | Action::Finish { .. } => {
                if let Some((id, input)) = action.into_exchange() {
                    self.instruct(fabric, id, input);
                }
            }
            Action::Drop { id } => {
                let Some(talk) = self.conversations.remove(&id) else { return };
                fabric.abort(talk.stream, talk.side);
                if let Some(machine) = self.machine_mut() {
                    machine.handle_traffic(talk.exchange.traffic());
                }
            }
            Action::Resolve => self.look_up_seeds(fabric),
            Action::Tell(notice) => {
                if let (Notice::Entry(change), Some(_)) = (&notice, &self.observer) {
                    self.map_observer.hear(change);
                }
                if let Notice::SeedsTried(tried) = &notice {
                    self.calls.seeds_tried.push(tried.clone());
                }
                if let Some(program) = &self.program {
                    program.tell(&notice);
                }
                self.record(fabric, notice);
            }
            Action::Deliver { id, message } => {
                let verdict = match &self.program {
                    Some(program) => program.take(&message),
                    None => self.script.takes_none.map_or(Ok(()), Err),
                };
                if verdict.is_ok() {
                    self.record(fabric, Notice::Message(message));
                }
                self.answer(fabric, self.script.takes_for, HostReply::Verdict(id, verdict));
            }
            Action::Relabel { labels } => {
                let changed = self.set_labels(fabric, labels).is_ok();
                if let Some(machine) = self.machine_mut() {
                    machine.handle_relabelled(fabric.now, changed);
                }
            }
            Action::Progress { progress, .. } => self.app.progress.push(progress),
            Action::Ask { id, question, deadline } => self.ask(fabric, id, question, deadline),
            Action::Done { id, outcome } => {
                if self.tasks.remove(&id).is_none() {
                    self.break_promise(format!("{id:?} is done ({outcome:?}), but was not under way"));
                }
                match self.calls.attempts.remove(&id) {
                    Some(attempt) => self.end_attempt(fabric.now, attempt, &outcome),
                    None => _ = self.app.outcomes.insert(id, outcome),
                }
            }
        }
    }

    /// Checks a notice and keeps it for the scenario and for a guest.
    fn record(&mut self, fabric: &mut Fabric, notice: Notice) {
        match self.observer.as_mut().map(|observer| observer.hear(&notice)) {
            Some(Ok(())) => {}
            Some(Err(what)) => self.break_promise(what),
            None if self.share(fabric, &notice) => return,
            None => {}
        }
        if self.script.guest.is_some() && self.wants.want(&notice) {
            fabric.heard.push_back(GuestEvent::Told {
                host: self.id,
                life: self.life,
                notice: self.wants.adapt(notice.clone()),
            });
        }
        self.app.hear(fabric.now, notice);
    }

    /// Changes the labels. The caller drains the pool afterwards.
    fn set_labels(&mut self, fabric: &mut Fabric, labels: Labels) -> Result<(), String> {
        let addr = self.addr();
        let Some(hosted) = &mut self.hosted else { return Err("it is down".to_owned()) };
        let route = |pool: &CheckedPool| Ok(fabric.ports.open(addr, self.id, pool)?);
        hosted.set_labels(labels, route).map_err(|error: Box<dyn Error>| error.to_string())
    }

    /// Changes the labels for the application. The error is the reason for a refusal.
    pub(super) fn relabel(&mut self, fabric: &mut Fabric, labels: Labels) -> Result<(), String> {
        let result = self.set_labels(fabric, labels);
        self.drain(fabric);
        result
    }

    /// Lets the machine hold members as those of the rest of the crowd do, in the same memory. Whether the
    /// notice is of a member.
    fn share(&mut self, fabric: &mut Fabric, notice: &Notice) -> bool {
        if let (Notice::Joined(member) | Notice::Updated(member), Some(machine)) =
            (notice, self.machine_mut())
        {
            let shared = fabric.shared(&member.node);
            if !Arc::ptr_eq(shared, &member.node) {
                machine.share(shared);
            }
        }
        matches!(
            notice,
            Notice::Joined(_)
                | Notice::Updated(_)
                | Notice::Left(_)
                | Notice::Suspected(_)
                | Notice::Conflict { .. }
        )
    }

    /// Asks the name servers for the seeds; the answer takes a moment.
    fn look_up_seeds(&mut self, fabric: &mut Fabric) {
        let Some(machine) = self.machine() else { return };
        let (targets, unresolved) = dns::resolve(fabric, &machine.config().seeds, self.identity.addr.port);
        self.answer(fabric, LOOKUP, HostReply::Seeds { targets, unresolved: unresolved.len() });
    }

    pub(super) fn look_up_added_seeds(&mut self, fabric: &mut Fabric, seeds: Vec<String>, leaves: usize) {
        let (targets, unresolved) = dns::resolve(fabric, &seeds, self.identity.addr.port);
        let attempt = Box::new(SeedAttempt { seeds, leaves, unresolved });
        self.answer(fabric, LOOKUP, HostReply::AddedSeeds(attempt, targets));
    }

    /// Joins added seeds, now that they are resolved.
    fn begin_attempt(&mut self, now: Time, attempt: SeedAttempt, targets: Vec<Target>) {
        let Some(hosted) = &mut self.hosted else { return };
        if targets.is_empty() {
            return self.end_attempt(now, attempt, &Outcome::Join(JoinReport::default()));
        }
        let timeout = HostedPool::added_seeds_timeout(hosted.machine.config().tcp_timeout);
        match hosted.begin(now, Task::Join { seeds: targets, leaves: attempt.leaves }, Some(timeout)) {
            Ok(task) => {
                self.tasks.insert(task, now);
                self.calls.attempts.insert(task, attempt);
            }
            Err(error) => self.break_promise(format!("the join of checked seeds was refused: {error}")),
        }
    }

    fn end_attempt(&mut self, now: Time, attempt: SeedAttempt, outcome: &Outcome) {
        let Some(hosted) = &mut self.hosted else { return };
        let SeedAttempt { seeds, leaves, mut unresolved } = attempt;
        let tried = match outcome {
            Outcome::Join(report) => {
                let mut joined = Joined::of(&report.reached, &report.failed);
                unresolved.append(&mut joined.failed);
                Joined { failed: unresolved, ..joined }
            }
            Outcome::Cancelled => Joined::untried(&seeds, "cancelled by a later leave"),
            _ => Joined::untried(&seeds, "timed out"),
        };
        hosted.handle_seeds_tried(now, seeds, leaves, tried);
    }

    fn ask(&mut self, fabric: &mut Fabric, id: AskId, question: Question, deadline: Time) {
        if self.latest_ask >= Some(id) {
            self.break_promise(format!("{id:?} was asked after {:?}", self.latest_ask));
        }
        if deadline < fabric.now {
            self.break_promise(format!("{id:?} could be answered until {deadline:?} only"));
        }
        self.latest_ask = Some(id);
        self.asks.insert(id, deadline);
        self.app.questions += 1;
        if let Some(program) = &self.program {
            program.ask(id, question, deadline);
        } else if self.script.guest.is_some() {
            fabric.heard.push_back(GuestEvent::Asked { host: self.id, life: self.life, ask: id, question });
        } else if let Some((wait, reply)) = self.script.consider(&mut self.rng, &question) {
            self.answer(fabric, wait, HostReply::Reply(id, reply));
        }
    }

    /// Lets the machine hear an answer after `wait`, if it still runs then.
    fn answer(&self, fabric: &mut Fabric, wait: Duration, answer: HostReply) {
        fabric.schedule_at(fabric.now + wait, self.id, HostInput::Answer { life: self.life, answer });
    }

    pub(super) fn break_promise(&mut self, what: String) {
        self.broken.get_or_insert(what);
    }

    /// Nonces for one more exchange.
    pub(super) fn next_nonces(&mut self) -> Nonces {
        self.exchanges += 1;
        Nonces::seeded(self.child(SeedPurpose::Nonces, self.exchanges))
    }

    fn child(&self, purpose: SeedPurpose, number: u64) -> u64 {
        let first = (self.id.index() as u64) << 32 | u64::from(self.life);
        random::child(self.seed, purpose, first, number)
    }
}

/// Timers fire up to this late, as those of a runtime do.
pub(super) const LATENESS: Duration = Duration::from_millis(1);
/// What label, encryption and message types can add to a datagram of the application.
const LAYERS_MAX: usize = 320;
/// What names the pool in front of a datagram, if anything does.
const PREFIX_MAX: usize = 2;
