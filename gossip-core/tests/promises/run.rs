//! One seed: the simulated world, the agenda of the programs and checks, and the loop that plays it.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use gossip_core::internal::base::rng::Rng;
use gossip_core::sim::fabric::RuleGuard;
use gossip_core::sim::guest::{Failure, GuestEvent};
use gossip_core::sim::{HostId, World};
use gossip_core::{Delivery, ExchangeError, NodeName, Notice, Outcome, TaskId, Time};

use crate::checks;
use crate::checks::broadcasts::Broadcasts;
use crate::checks::reliable::Reliable;
use crate::checks::writes::Writes;
use crate::findings::Findings;
use crate::manual::{Limits, millis, secs};
use crate::mix::Mix;
use crate::network::Network;
use crate::process::{Pid, Process};
use crate::services;
use crate::table::Promise;

pub struct Run {
    pub world: World,
    pub mix: Mix,
    pub limits: Limits,
    pub rng: Rng,
    pub network: Network,
    /// Exists if packets are lost all the time.
    pub steady_loss: Option<RuleGuard>,
    /// By the index of their `HostId`.
    pub hosts: Vec<Host>,
    pub names: BTreeMap<NodeName, HostId>,
    pub processes: Vec<Process>,
    pub broadcasts: Broadcasts,
    pub reliable: Vec<Reliable>,
    pub writes: Writes,
    /// When a process last started, joined, left or ended.
    pub last_change: Time,
    agenda: BTreeMap<(Time, u64), Job>,
    jobs_planned: u64,
    calls: Vec<Call>,
    pub overdue: Vec<Overdue>,
    pub findings: Findings,
    is_replay: bool,
}

pub struct Host {
    pub id: HostId,
    /// Its latest process.
    pub process: Option<Pid>,
    pub is_seed: bool,
    /// Exists while the host doesn't respond.
    pub silence: Option<RuleGuard>,
}

type Job = Box<dyn FnOnce(&mut Run)>;
type Continuation = Box<dyn FnOnce(&mut Run, Returned)>;
type Query<T> = Box<dyn Fn(&Run) -> T>;

/// A promise that wasn't kept at its deadline.
pub struct Overdue {
    pub promise: Promise,
    pub due: Time,
    /// Trouble in the network has excused the delay.
    pub is_excused: bool,
    pub is_kept: Query<Option<bool>>,
    pub describe: Query<String>,
}

/// A call that hasn't returned yet.
struct Call {
    caller: Pid,
    task: TaskId,
    begun: Time,
    then: Continuation,
}

/// The result of a call.
#[derive(Debug)]
pub enum Returned {
    Joined { reached: Vec<SocketAddr>, failed: Vec<SocketAddr> },
    Left,
    Acknowledged,
    Failed(ExchangeError),
    TimedOut,
    Other,
}

/// The timeout of every call.
pub const TIMEOUT: Duration = secs(10);

/// Plays what `script` does and puts on the agenda.
pub fn play(seed: u64, is_replay: bool, script: fn(&mut Run)) -> Findings {
    let mut run = Run::new(seed, is_replay);
    let result = Failure::catch(|| {
        script(&mut run);
        run.finish_agenda();
        checks::ending::wait_for_agreement(&mut run);
        if let Some(members) = checks::replacement::calm_members(&run) {
            if run.mix.has_services {
                checks::replacement::replace_a_server(&mut run, members.clone());
            }
            checks::succession::play(&mut run, members);
        }
    });
    run.check(Promise::SimulatorInvariants, result.is_ok(), |_| result.unwrap_err().what);
    let report = run.world.report();
    run.findings.events = report.events;
    run.findings.fingerprint = report.fingerprint;
    run.findings
}

impl Run {
    fn new(seed: u64, is_replay: bool) -> Self {
        let mut world = World::new(seed).quiet();
        world.set_long_turns(true);
        let mut rng = Rng::from_seed(world.rng().child_seed());
        Self {
            world,
            mix: Mix::choose(seed, &mut rng),
            limits: Limits::default(),
            rng,
            steady_loss: None,
            network: Network::default(),
            hosts: Vec::new(),
            names: BTreeMap::new(),
            processes: Vec::new(),
            broadcasts: Broadcasts::default(),
            reliable: Vec::new(),
            writes: Writes::default(),
            last_change: Time::ZERO,
            agenda: BTreeMap::new(),
            jobs_planned: 0,
            calls: Vec::new(),
            overdue: Vec::new(),
            findings: Findings { seed, ..Findings::default() },
            is_replay,
        }
    }

    pub fn now(&self) -> Time {
        self.world.now()
    }

    pub fn after(&mut self, delay: Duration, job: impl FnOnce(&mut Self) + 'static) {
        self.jobs_planned += 1;
        self.agenda.insert((self.now() + delay, self.jobs_planned), Box::new(job));
    }

    /// Runs `then` at the moment when the call returns, unless its process ends first.
    pub fn on_return(&mut self, caller: Pid, task: TaskId, then: impl FnOnce(&mut Self, Returned) + 'static) {
        self.calls.push(Call { caller, task, begun: self.now(), then: Box::new(then) });
    }

    /// Records something that a program or a fault does.
    pub fn step(&mut self, what: impl FnOnce(&Self) -> String) {
        self.findings.steps += 1;
        if self.is_replay {
            self.log(format_args!("{}", what(self)));
        }
    }

    pub fn log(&self, line: fmt::Arguments<'_>) {
        if self.is_replay {
            println!("{:?} {line}", self.now());
        }
    }

    /// The processes that run and haven't left.
    pub fn staying(&self) -> Vec<Pid> {
        let latest = self.hosts.iter().filter_map(|host| host.process);
        latest.filter(|&pid| self.processes[pid].is_staying()).collect()
    }

    /// The latest process of that name.
    pub fn named(&self, name: &NodeName) -> Pid {
        self.hosts[self.names[name].index()].process.unwrap()
    }

    pub fn running_at(&self, addr: SocketAddr) -> Option<Pid> {
        self.processes.iter().rposition(|process| process.addr == addr && process.is_running())
    }

    fn finish_agenda(&mut self) {
        while !self.agenda.is_empty() || !self.calls.is_empty() {
            self.pass(secs(1));
        }
    }

    /// Lets time pass, and runs the jobs that become due.
    pub fn pass(&mut self, time: Duration) {
        let end = self.now() + time;
        loop {
            self.take_events();
            self.take_results();
            let next_job = self.agenda.first_key_value().map_or(Time::FAR, |(&(at, _), _)| at);
            // The simulator stops for events, but not for results.
            let events = if self.calls.is_empty() { usize::MAX } else { 1 };
            if !self.world.run_some(next_job.min(end), events) {
                continue;
            }
            if next_job > end {
                break;
            }
            let (_, job) = self.agenda.pop_first().unwrap();
            job(self);
        }
        checks::losses::look_at_missing(self);
        self.look_at_overdue();
    }

    fn take_events(&mut self) {
        while let Some(event) = self.world.hear() {
            match event {
                GuestEvent::Told { host, life, notice } => {
                    let Some(pid) = self.running_on(host, life) else { continue };
                    if self.is_replay {
                        self.log(format_args!("    {}: {}", self.processes[pid], describe(&notice)));
                    }
                    checks::on_event(self, pid, &notice);
                }
                GuestEvent::Requested { host, life, request } => {
                    let Some(pid) = self.running_on(host, life) else { continue };
                    services::on_request(self, pid, &request);
                }
                _ => {}
            }
        }
    }

    fn running_on(&self, host: HostId, life: u32) -> Option<Pid> {
        let is_meant = |&pid: &Pid| self.processes[pid].life == life && self.processes[pid].is_running();
        self.hosts[host.index()].process.filter(is_meant)
    }

    fn take_results(&mut self) {
        let mut index = 0;
        while let Some(call) = self.calls.get(index) {
            let caller = &self.processes[call.caller];
            if !caller.is_running() {
                self.calls.remove(index);
                continue;
            }
            let Some(outcome) = self.world.outcome(caller.host, call.task) else {
                index += 1;
                continue;
            };
            let returned = Returned::from(outcome);
            let took = self.now().since(call.begun);
            let is_in_time = took <= TIMEOUT + millis(5) || caller.was_paused_since(call.begun);
            self.log(format_args!("{caller}: after {took:?}, a call returns {returned:?}"));
            let call = self.calls.remove(index);
            if took >= TIMEOUT {
                self.check(Promise::CallsKeepTimeouts, is_in_time, |_| {
                    format!("{returned:?} after {took:?}")
                });
            }
            (call.then)(self, returned);
            self.take_events();
        }
    }
}

impl From<&Outcome> for Returned {
    fn from(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Join(report) => Self::Joined {
                reached: report.reached.clone(),
                failed: report.failed.iter().map(|(addr, _)| *addr).collect(),
            },
            Outcome::Left => Self::Left,
            Outcome::Sent(Delivery::Acknowledged) => Self::Acknowledged,
            Outcome::Failed(error) => Self::Failed(error.clone()),
            Outcome::TimedOut => Self::TimedOut,
            _ => Self::Other,
        }
    }
}

/// An event on one short line.
fn describe(notice: &Notice) -> String {
    match notice {
        Notice::Joined(member) => format!("joined {} at {}", member.name(), member.addr()),
        Notice::Left(member) => format!("{} is {}", member.name(), member.state),
        Notice::Updated(member) => format!("updated {}", member.name()),
        Notice::Restarted(member) => format!("restarted {}", member.name()),
        Notice::Conflict { existing, other } => {
            format!("conflict of {} with {}", existing.name(), other.addr)
        }
        Notice::Message(message) => {
            format!("message {} from {}", String::from_utf8_lossy(&message.bytes).trim_end(), message.from)
        }
        Notice::RemoteState(peer) => format!("state {:?}", peer.state),
        Notice::Entry(change) => checks::writes::describe(change),
        other => format!("{other:?}"),
    }
}
