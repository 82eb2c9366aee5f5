//! One seed: the simulated world, the agenda of the programs and checks, and the loop that plays it.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use gossip_core::base::rng::Rng;
use gossip_core::sim::fabric::RuleGuard;
use gossip_core::sim::guest::{Failure, GuestEvent};
use gossip_core::sim::{HostId, World};
use gossip_core::{Delivery, ExchangeError, NodeName, Notice, Outcome, TaskId, Time};

use crate::checks;
use crate::checks::broadcasts::Broadcasts;
use crate::checks::reliable::Reliable;
use crate::checks::writes::Writes;
use crate::episodes;
use crate::findings::Findings;
use crate::mix::Mix;
use crate::network::Network;
use crate::process::{Pid, Process};
use crate::table::Promise;

pub struct Run {
    pub world: World,
    pub mix: Mix,
    pub rng: Rng,
    pub network: Network,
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
    findings: Findings,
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

pub const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

pub fn play(seed: u64, is_replay: bool) -> Findings {
    let mut run = Run::new(seed, is_replay);
    run.log(format_args!("{:?}", run.mix));
    let result = Failure::catch(|| {
        episodes::plan(&mut run);
        while !run.agenda.is_empty() || !run.calls.is_empty() {
            run.pass(secs(1));
        }
        checks::ending::wait_for_agreement(&mut run);
    });
    run.check(Promise::SimulatorInvariants, result.is_ok(), |_| result.unwrap_err().what);
    run.findings.events = run.world.report().events;
    run.findings
}

impl Run {
    fn new(seed: u64, is_replay: bool) -> Self {
        let mut world = World::new(seed).quiet();
        let mut rng = Rng::from_seed(world.rng().child_seed());
        Self {
            world,
            mix: Mix::choose(seed, &mut rng),
            rng,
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

    /// Records that a promise applies now, and whether it is kept.
    pub fn check(&mut self, promise: Promise, is_kept: bool, describe: impl FnOnce(&Self) -> String) {
        *self.findings.checked.entry(promise).or_default() += 1;
        if !is_kept && !self.findings.broken.contains_key(&promise) {
            let what = describe(self);
            self.log(format_args!("BROKEN {promise:?}: {what}"));
            self.findings.broken.insert(promise, format!("at {:?}: {what}", self.now()));
        }
    }

    /// Records something that a program or a fault does.
    pub fn step(&mut self, what: impl FnOnce(&Self) -> String) {
        self.findings.steps += 1;
        if self.is_replay {
            self.log(format_args!("{}", what(self)));
        }
    }

    fn log(&self, line: fmt::Arguments<'_>) {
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

    /// The time for a few round trips between any two hosts.
    pub fn round_trips(&self) -> Duration {
        if self.mix.has_far_hosts { millis(1500) } else { millis(100) }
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
        checks::broadcasts::look_at_missing(self);
    }

    fn take_events(&mut self) {
        while let Some(event) = self.world.hear() {
            let GuestEvent::Told { host, life, notice } = event else { continue };
            let Some(pid) = self.hosts[host.index()].process else { continue };
            if self.processes[pid].life == life && self.processes[pid].is_running() {
                if self.is_replay {
                    self.log(format_args!("    {}: {}", self.processes[pid], describe(&notice)));
                }
                checks::on_event(self, pid, &notice);
            }
        }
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
            self.check(Promise::CallsKeepTimeouts, is_in_time, |_| format!("{returned:?} after {took:?}"));
            let call = self.calls.remove(index);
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
        Notice::Message(message) => format!("message {:?} from {}", message.bytes, message.from),
        Notice::RemoteState { state, .. } => format!("state {state:?}"),
        Notice::Entry(change) => checks::writes::describe(change),
        other => format!("{other:?}"),
    }
}
