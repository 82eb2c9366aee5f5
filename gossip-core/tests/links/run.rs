//! Carries out the plan of a seed, plays the programs on its hosts, and records the history.

mod faults;

use std::collections::BTreeMap;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gossip_core::internal::pool::api::request::OutgoingRequest;
use gossip_core::internal::pool::api::stats::Stats;
use gossip_core::internal::pool::machine::Task as Command;
use gossip_core::sim::app::{GuestEvent, Script};
use gossip_core::sim::fabric::RuleGuard;
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::report::Failure;
use gossip_core::sim::{HostId, IncomingRequest, Rejection, RequestError, RequestId, TURN_TIME_MAX, World};
use gossip_core::{Asks, ExchangeError, Notice, Outcome, Refusal, State, TaskId, Time, UserMessage};

use crate::findings::{Check, Findings};
use crate::forgery::Forger;
use crate::history::{
    Call, CallResult, Delivery, Departure, FaultKind, History, Process, ProcessId, headers_of,
};
use crate::plan::{self, Host, PlannedCall, Response, SECOND, STUCK, Setup, Step, Topic};
use crate::run::faults::Rotations;
use crate::{checks, load};

/// An idle connection is closed after 10 s. This allows for silence, and for a close that times out.
const OUTBOUND_GONE_WITHIN: Duration = Duration::from_secs(25);

/// A receiver notices a dead connection after 20 s, and then remembers its link for a minute.
const INBOUND_GONE_WITHIN: Duration = Duration::from_secs(90);

/// Runs a seed and judges it.
pub fn play(seed: u64, is_verbose: bool) -> Findings {
    let mut findings = Findings::default();
    let result = panic::catch_unwind(AssertUnwindSafe(|| {
        Failure::catch(|| {
            let mut world = World::new(seed).quiet();
            world.set_long_turns(true);
            let (setup, steps) = plan::plan(world.rng());
            let mut run = Run::new(world, setup, &mut findings, is_verbose);
            for (at, step) in steps {
                run.schedule(Time::ZERO + at, Item::Step(step));
            }
            run.finish();
            load::play(seed, &mut findings);
        })
    }));
    findings.check(Check::Simulator, matches!(result, Ok(Ok(()))), || match result {
        Ok(failure) => format!("{failure:?}"),
        Err(_) => "a panic".to_owned(),
    });
    findings
}

/// Something that is scheduled.
#[derive(Debug)]
enum Item {
    Step(Step),
    Cancel(usize),
    Respond {
        call: usize,
        process: ProcessId,
        request: RequestId,
    },
    Resume(ProcessId),
    /// Dropping the guard ends a loss of packets.
    Heal(#[expect(dead_code, reason = "only dropped")] RuleGuard),
    /// The next step of a rotation, with the interval between the steps.
    Rotate(Duration),
    /// Only lets time pass.
    Wait,
}

/// A task of a process that has not ended.
#[derive(Debug, Clone, Copy)]
enum Task {
    Call(usize),
    Join(usize),
    Leave { deadline: Time, exits: bool },
}

/// The state of the program on a host.
#[derive(Debug)]
struct Program {
    id: HostId,
    /// The latest process.
    process: ProcessId,
    tasks: BTreeMap<TaskId, Task>,
    /// The simulator's count of tasks when they were last polled.
    tasks_seen: usize,
    paused_until: Time,
}

struct Run<'a> {
    world: World,
    programs: Vec<Program>,
    agenda: BTreeMap<(Time, usize), Item>,
    scheduled: usize,
    deliveries: usize,
    rotations: Rotations,
    forger: Arc<Mutex<Forger>>,
    history: History,
    findings: &'a mut Findings,
    is_verbose: bool,
}

impl<'a> Run<'a> {
    fn new(mut world: World, setup: Setup, findings: &'a mut Findings, is_verbose: bool) -> Self {
        let config = setup.config();
        world.set_quality(Quality::lan().with_latency(Latency::Uniform(setup.latency / 2, setup.latency)));
        world.set_send_buffer(setup.send_buffer);
        let forger = Arc::<Mutex<Forger>>::default();
        let shared = Arc::clone(&forger);
        world.intercept(move |write| {
            if is_verbose && write.is_frame {
                let (from, to, len) = (write.from.index(), write.to.index(), write.bytes.len());
                println!("{:?}     frame of {len} bytes from {from} to {to} on {}", write.at, write.source);
            }
            shared.lock().unwrap().intercept(write)
        });
        let history = History {
            setup: setup.clone(),
            tcp_timeout: config.tcp_timeout,
            processes: Vec::new(),
            calls: Vec::new(),
            faults: Vec::new(),
            joins: Vec::new(),
            departures: Vec::new(),
            replays: Vec::new(),
        };
        let mut run = Self {
            world,
            programs: Vec::new(),
            agenda: BTreeMap::new(),
            scheduled: 0,
            deliveries: 0,
            rotations: Rotations::new(setup.hosts.len()),
            forger,
            history,
            findings,
            is_verbose,
        };
        run.log(|| format!("{setup:?}"));
        for (host, settings) in setup.hosts.iter().enumerate() {
            let script = Script {
                guest: Some(Asks::default()),
                takes_for: settings.callback,
                takes_none: settings.refuses_messages.then_some(Refusal::QueueFull),
                ..Script::default()
            };
            let id = run.world.spawn_with(1, &config, &script)[0];
            run.world.set_descriptors(id, settings.descriptors);
            let tasks = BTreeMap::new();
            run.programs.push(Program { id, process: host, tasks, tasks_seen: 0, paused_until: Time::ZERO });
            run.start(host, settings.has_links);
        }
        let ids: Vec<_> = run.programs.iter().map(|program| program.id).collect();
        run.world.acquaint(&ids);
        run
    }

    /// Starts a new process on `host`.
    fn start(&mut self, host: Host, has_links: bool) {
        let (id, started) = (self.id(host), self.world.now());
        self.world.set_links(id, has_links);
        self.world.restart(id);
        self.programs[host].process = self.history.processes.len();
        self.history.processes.push(Process {
            host,
            has_links,
            started,
            ended: Time::FAR,
            stopped_accepting: Time::FAR,
            began_leave: Time::FAR,
            left: None,
        });
        for topic in Topic::SERVED {
            self.world.serve(id, topic.name(), topic.limit()).unwrap();
        }
    }

    /// Runs the agenda, waits until the pool is idle, and judges the history.
    fn finish(mut self) {
        while let Some(&(at, _)) = self.agenda.keys().next() {
            if self.run_towards(at) {
                let (_, item) = self.agenda.pop_first().unwrap();
                self.perform(item);
                self.observe();
            }
            // Calls that outlast their deadlines are left to the checks.
            let is_open =
                |call: &Call| call.ended == Time::FAR && self.world.now() < call.deadline() + SECOND;
            if self.agenda.is_empty() && self.history.calls.iter().any(is_open) {
                self.schedule(self.world.now() + SECOND, Item::Wait);
            }
        }
        self.check_idle();
        let forger = self.forger.lock().unwrap();
        for forged in &forger.forged {
            let recording = &forger.connections[&forged.source];
            self.history.add_fault(
                FaultKind::Silence,
                recording.caller,
                Some(recording.receiver),
                forged.at,
                forged.at,
            );
        }
        self.history.faults.sort_by_key(|fault| fault.start);
        checks::judge(&self.history, &forger, self.findings);
    }

    /// Handles the next event of the simulator. Returns true if there is none until `end`.
    fn run_towards(&mut self, end: Time) -> bool {
        let has_arrived = self.world.run_some(end, 1);
        self.observe();
        has_arrived
    }

    fn run_for(&mut self, time: Duration) {
        let end = self.world.now() + time;
        while !self.run_towards(end) {}
    }

    fn check_idle(&mut self) {
        self.run_for(OUTBOUND_GONE_WITHIN);
        self.require_zero(|stats| [stats.links_outbound, stats.call_bytes_outbound, stats.streams_resting]);
        // A request that was in transit when its caller gave up may have arrived meanwhile.
        while let Some(((at, _), item)) = self.agenda.pop_first() {
            self.run_for(at.since(self.world.now()));
            self.perform(item);
        }
        let inbound = |stats: &Stats| {
            [stats.links_inbound, stats.call_bytes_inbound, stats.messages_open + stats.requests_open]
        };
        let end = self.world.now() + INBOUND_GONE_WITHIN + STUCK;
        while self.world.now() < end && self.stats().iter().any(|(_, stats)| inbound(stats) != [0; 3]) {
            self.run_for(SECOND * 5);
        }
        self.require_zero(inbound);
        for (host, stats) in self.stats() {
            let links = self.world.connections(self.id(host)).filter(|connection| connection.is_link).count();
            self.findings
                .require(Check::Idle, links == 0, || format!("{host} has {links} connections of links"));
            checks::counters(&self.history, self.programs[host].process, &stats, self.findings);
        }
    }

    fn require_zero(&mut self, gauges: impl Fn(&Stats) -> [u64; 3]) {
        for (host, stats) in self.stats() {
            let (gauges, now) = (gauges(&stats), self.world.now());
            self.findings
                .check(Check::Idle, gauges == [0; 3], || format!("at {now:?}, {host} has {gauges:?}"));
        }
    }

    fn stats(&self) -> Vec<(Host, Stats)> {
        let running = self.programs.iter().enumerate().filter(|(_, program)| self.world.is_up(program.id));
        running.map(|(host, program)| (host, self.world.machine(program.id).stats())).collect()
    }

    // The programs

    fn perform(&mut self, item: Item) {
        match item {
            Item::Step(Step::Call(plan)) => self.call(plan),
            Item::Step(step) => self.inject(step),
            Item::Cancel(call) => self.cancel(call),
            Item::Respond { call, process, request } => self.respond(call, process, request),
            Item::Resume(process) => self.resume(process),
            Item::Heal(_) => self.log(|| "packets pass again".to_owned()),
            Item::Rotate(interval) => self.rotate(interval),
            Item::Wait => {}
        }
    }

    fn call(&mut self, plan: PlannedCall) {
        if !self.is_running(plan.from) || (plan.topic.is_some() && !self.process(plan.from).has_links) {
            return;
        }
        let (from, to, begun) = (self.id(plan.from), self.world.target(self.id(plan.to)), self.world.now());
        let call = Call {
            id: self.history.calls.len(),
            plan,
            caller: self.programs[plan.from].process,
            begun,
            is_listed: self.lists(plan.from, plan.to),
            is_cancelled: false,
            deliveries: Vec::new(),
            result: None,
            ended: Time::FAR,
        };
        self.log(|| format!("{call} begins"));
        let data = call.data();
        let task = match plan.topic {
            Some(topic) => {
                let request = OutgoingRequest::new(to.into(), topic.name(), data).unwrap();
                self.world.begin_request(from, request.with_headers(headers_of(call.id)), plan.timeout)
            }
            None => self.world.begin_task(from, Command::Send(to, data), Some(plan.timeout)).unwrap(),
        };
        self.add_task(plan.from, task, Task::Call(call.id));
        if let Some(delay) = plan.cancel_after {
            self.schedule(begun + delay, Item::Cancel(call.id));
        }
        self.history.calls.push(call);
    }

    fn cancel(&mut self, id: usize) {
        let host = self.history.calls[id].plan.from;
        let task = self.programs[host]
            .tasks
            .iter()
            .find(|(_, task)| matches!(task, Task::Call(call) if *call == id));
        if let Some((&task, _)) = task.filter(|_| self.is_running(host)) {
            self.history.calls[id].is_cancelled = true;
            self.world.cancel_call(self.id(host), task);
        }
    }

    fn respond(&mut self, id: usize, process: ProcessId, request: RequestId) {
        let Process { host, ended, .. } = self.history.processes[process];
        if ended != Time::FAR {
            return;
        }
        if !self.is_running(host) {
            return self
                .schedule(self.programs[host].paused_until, Item::Respond { call: id, process, request });
        }
        self.log(|| format!("the handler of call {id} returns"));
        let call = &mut self.history.calls[id];
        call.deliveries.last_mut().unwrap().finished = self.world.now();
        let response = match call.plan.response {
            Response::Reply(len) => Ok(call.reply(len)),
            Response::Fail => Err(Rejection::Failed(call.failure())),
            Response::Refuse => Err(Rejection::NotTaken(Refusal::QueueFull)),
        };
        self.world.respond(self.id(host), request, response);
    }

    /// Records the events and the results that the programs have got.
    fn observe(&mut self) {
        let mut deaths = Vec::new();
        while let Some(event) = self.world.hear() {
            match event {
                GuestEvent::Told { host, notice: Notice::Message(message), .. } => {
                    self.deliver(host.index(), &message, None);
                }
                GuestEvent::Requested { host, request, .. } => {
                    self.deliver(host.index(), &request.message, Some(&request));
                }
                GuestEvent::Told {
                    host, notice: Notice::Left(member) | Notice::Restarted(member), ..
                } => {
                    let (host, now) = (host.index(), self.world.now());
                    let peer = self
                        .programs
                        .iter()
                        .position(|peer| self.world.name(peer.id) == *member.name())
                        .unwrap();
                    self.log(|| format!("{host} sees the end of a process on {peer}: {}", member.state));
                    self.history.add_fault(FaultKind::Rotation, host, Some(peer), now, now);
                    let (observer, is_death) = (self.programs[host].process, member.state == State::Dead);
                    self.history.departures.push(Departure { observer, member: peer, at: now, is_death });
                    if is_death {
                        deaths.push((host, peer));
                    }
                }
                _ => {}
            }
        }
        for host in 0..self.programs.len() {
            if self.world.tasks_in_progress(self.id(host)) != self.programs[host].tasks_seen {
                self.poll_tasks(host);
            }
            self.check_descriptors(host);
        }
        for (host, peer) in deaths {
            self.check_death(host, peer);
        }
    }

    fn deliver(&mut self, host: Host, message: &UserMessage, request: Option<&IncomingRequest>) {
        let (at, process) = (self.world.now(), self.programs[host].process);
        let id = u64::from_be_bytes(*message.bytes.first_chunk().unwrap()) as usize;
        self.log(|| format!("call {id} is delivered at {host}"));
        // The node accepts a request when it arrives, but hands it over at the end of that turn.
        let began_leave = self.process(host).began_leave;
        let is_leaving = began_leave != Time::FAR && at > began_leave + TURN_TIME_MAX;
        let call = &mut self.history.calls[id];
        let caller = self.world.name(self.programs[call.plan.from].id);
        let is_intact = message.bytes == call.data()
            && host == call.plan.to
            && request.map(|request| &*request.topic) == call.plan.topic.map(Topic::name)
            && message.sender.as_ref().is_none_or(|sender| *sender == caller)
            && message.encrypted == self.history.setup.has_key;
        self.findings.check(Check::Contents, is_intact, || format!("{call} has changed on the way"));
        if let Some(request) = request {
            let is_exact = request.headers == headers_of(id);
            self.findings.check(Check::Headers, is_exact, || format!("{call} has {:?}", request.headers));
        }
        let is_refused = is_leaving && request.is_some() && call.plan.from != host;
        self.findings.require(Check::Leave, !is_refused, || format!("{call} was taken during a leave"));
        let finished =
            if request.is_some() { Time::FAR } else { at + self.history.setup.hosts[host].callback };
        self.deliveries += 1;
        call.deliveries.push(Delivery {
            at,
            position: self.deliveries,
            process,
            source: message.from,
            is_from_member: message.sender.is_some(),
            finished,
        });
        if let Some(request) = request {
            let due = at + call.plan.handling;
            self.schedule(due, Item::Respond { call: id, process, request: request.id });
        }
    }

    fn poll_tasks(&mut self, host: Host) {
        let (id, now) = (self.id(host), self.world.now());
        self.programs[host].tasks_seen = self.world.tasks_in_progress(id);
        let world = &self.world;
        let has_ended = |task| world.outcome(id, task).is_some() || world.request_result(id, task).is_some();
        let ended: Vec<_> = self.programs[host].tasks.extract_if(.., |task, _| has_ended(*task)).collect();
        let mut exits_now = false;
        for (task, kind) in ended {
            match kind {
                Task::Call(call) => self.end_call(task, call),
                Task::Join(join) => {
                    if matches!(self.world.outcome(id, task), Some(Outcome::Join(report)) if report.failed.is_empty())
                    {
                        self.history.joins[join].joined = now;
                    }
                }
                Task::Leave { deadline, exits } => {
                    self.log(|| format!("the leave of {host} ends: {:?}", self.world.outcome(id, task)));

                    self.history.processes[self.programs[host].process].left =
                        (now < deadline).then_some(now);
                    exits_now = exits;
                }
            }
        }
        if exits_now {
            self.kill(host);
        }
    }

    fn end_call(&mut self, task: TaskId, id: usize) {
        let call = &self.history.calls[id];
        let host = self.id(call.plan.from);
        let mut is_matching = true;
        let result = match (self.world.take_request_result(host, task), self.world.outcome(host, task)) {
            (Some(Ok(reply)), _) => {
                is_matching = matches!(call.plan.response, Response::Reply(len) if reply == call.reply(len));
                CallResult::Done
            }
            (Some(Err(RequestError::Failed(text))), _) => {
                is_matching = call.plan.response == Response::Fail && text == call.failure();
                CallResult::Failed
            }
            (Some(Err(error)), _) => request_failure(&error),
            (None, outcome) => message_result(outcome.unwrap()),
        };
        self.findings.require(Check::Contents, is_matching, || format!("{call} has got another result"));
        self.log(|| format!("call {id} ends: {result:?}"));
        let call = &mut self.history.calls[id];
        (call.result, call.ended) = (Some(result), self.world.now());
    }

    fn check_descriptors(&mut self, host: Host) {
        let settings = self.history.setup.hosts[host];
        if settings.has_few_descriptors() {
            let connections = self.world.connections(self.id(host));
            let open = connections.filter(|connection| connection.is_link && connection.is_outbound).count();
            let limit = settings.descriptors / 2;
            self.findings.arm(Check::Descriptors, open == limit);
            self.findings
                .require(Check::Descriptors, open <= limit, || format!("{host} has {open} connections"));
        }
    }

    /// `host` has just been told that `peer` has died.
    fn check_death(&mut self, host: Host, peer: Host) {
        let (process, now) = (self.programs[host].process, self.world.now());
        for call in &self.history.calls {
            if call.caller == process && call.plan.to == peer && call.is_request() && call.ended >= now {
                self.findings.check(Check::Death, call.ended == now, || format!("{call} is open at {now:?}"));
            }
        }
    }

    // Helpers

    fn schedule(&mut self, at: Time, item: Item) {
        self.scheduled += 1;
        self.agenda.insert((at, self.scheduled), item);
    }

    fn add_task(&mut self, host: Host, id: TaskId, task: Task) {
        self.programs[host].tasks.insert(id, task);
        self.programs[host].tasks_seen += 1;
    }

    fn id(&self, host: Host) -> HostId {
        self.programs[host].id
    }

    fn process(&self, host: Host) -> &Process {
        &self.history.processes[self.programs[host].process]
    }

    fn is_running(&self, host: Host) -> bool {
        self.world.is_up(self.id(host)) && !self.world.is_paused(self.id(host))
    }

    fn lists(&self, host: Host, peer: Host) -> bool {
        self.world.state(self.id(host), self.id(peer)).is_some_and(State::is_live)
    }

    fn log(&self, line: impl FnOnce() -> String) {
        if self.is_verbose {
            println!("{:?} {}", self.world.now(), line());
        }
    }
}

fn request_failure(error: &RequestError) -> CallResult {
    match error {
        RequestError::NotTaken(Refusal::Unreachable) => CallResult::Unreachable,
        RequestError::NotTaken(Refusal::Expired) => CallResult::TimedOut { is_in_doubt: false },
        RequestError::NotTaken(refusal) => CallResult::NotTaken(*refusal),
        RequestError::TimedOut => CallResult::TimedOut { is_in_doubt: true },
        RequestError::Lost(_) => CallResult::Lost,
        RequestError::Cancelled => CallResult::Cancelled,
        other => panic!("a request has ended with {other:?}"),
    }
}

fn message_result(outcome: &Outcome) -> CallResult {
    match outcome {
        Outcome::Sent(_) => CallResult::Done,
        Outcome::Cancelled => CallResult::Cancelled,
        Outcome::Failed(ExchangeError::Connect(_)) => CallResult::Unreachable,
        Outcome::Failed(ExchangeError::ConnectTimeout | ExchangeError::NotTaken(Refusal::Expired)) => {
            CallResult::TimedOut { is_in_doubt: false }
        }
        Outcome::Failed(ExchangeError::NotTaken(refusal)) => CallResult::NotTaken(*refusal),
        Outcome::Failed(ExchangeError::Timeout) | Outcome::TimedOut => {
            CallResult::TimedOut { is_in_doubt: true }
        }
        Outcome::Failed(_) => CallResult::Lost,
        other => panic!("a message has ended with {other:?}"),
    }
}
