//! Runs a pool and its programs, and does to them what a story asks for.

use std::time::Duration;

use gossip_core::sim::fabric::RuleGuard;
use gossip_core::sim::link::Quality;
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Subjects, Time};

use crate::process::{Fate, Process, ROOM};

const FILTERS: [Subjects<'_>; 4] =
    [Subjects::Prefix(""), Subjects::Prefix(""), Subjects::Prefix("a/"), Subjects::Exact("b/1")];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Act {
    Nothing,
    /// A new process publishes a little, and leaves at once.
    Client,
    Join,
    JoinAndClient,
    Burst,
    Subscribe,
    Unsubscribe,
    Restart,
    /// A restart directly after some publications.
    LastWords,
    /// A client comes and goes while a member is paused for less than a second.
    HiccupAndClient,
    Loss,
    Partition,
    Isolate,
    Freeze,
    Kill,
    PowerOff,
}

/// Something that happens later.
enum Cue {
    Act(Act),
    Start(HostId),
    Resume(HostId),
    Crash(usize, Act, Duration),
    Heal(Option<RuleGuard>),
}

pub struct Run {
    pub world: World,
    pub processes: Vec<Process>,
    /// The hosts that are restarted, and whether they subscribe and publish. The first two are the seeds.
    servers: Vec<(HostId, bool, bool)>,
    pub config: PoolConfig,
    pub batch: usize,
    /// What may happen as soon as a `subscribe` has returned.
    pub reactions: &'static [Act],
    cues: Vec<(Time, Cue)>,
    order: u64,
    is_quiet: bool,
    is_replay: bool,
}

impl Run {
    pub fn new(seed: u64, is_replay: bool) -> Self {
        let mut sample = World::new(seed);
        let seeds = sample.spawn(2, &PoolConfig::lan(1));
        let seeds = seeds.into_iter().map(|host| sample.addr(host).to_string()).collect();
        let mut world = World::new(seed).quiet();
        world.set_long_turns(true);
        Self {
            world,
            processes: Vec::new(),
            servers: Vec::new(),
            config: PoolConfig { seeds, ..PoolConfig::lan(1) },
            batch: 8 << 10,
            reactions: &[Act::Client, Act::Burst, Act::LastWords, Act::Nothing, Act::Nothing],
            cues: Vec::new(),
            order: 0,
            is_quiet: false,
            is_replay,
        }
    }

    pub fn choose<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.world.rng().below(choices.len())]
    }

    pub fn millis(&mut self, choices: &[u64]) -> Duration {
        Duration::from_millis(self.choose(choices))
    }

    fn note(&self, what: std::fmt::Arguments<'_>) {
        if self.is_replay {
            println!("{:?} {what}", self.world.now());
        }
    }

    /// Starts a process that does nothing yet, on a new host. Returns its index.
    pub fn spawn(&mut self) -> usize {
        let host = self.world.spawn(1, &self.config)[0];
        self.begin_process(host)
    }

    fn begin_process(&mut self, host: HostId) -> usize {
        let number = self.processes.len();
        self.note(format_args!("process {number} starts on {}", self.world.name(host)));
        self.world.set_publication_limits(host, ROOM, self.batch);
        self.processes.push(Process::new(host, number, self.world.now()));
        number
    }

    pub fn add_server(&mut self) {
        let number = self.spawn();
        let (subscribes, publishes) = (self.world.rng().chance(0.75), self.world.rng().chance(0.6));
        self.servers.push((self.processes[number].host, subscribes, publishes));
        self.serve(number);
    }

    fn serve(&mut self, number: usize) {
        let host = self.processes[number].host;
        let &(_, subscribes, publishes) = self.servers.iter().find(|server| server.0 == host).unwrap();
        if subscribes {
            self.subscribe(number);
        }
        if publishes && !self.is_quiet {
            self.processes[number].steady = (self.world.now(), &[2, 20, 300, 2000]);
        }
    }

    /// Half of the readers are slower than the network.
    fn subscribe(&mut self, number: usize) {
        let (subjects, pause) = (self.choose(&FILTERS), self.millis(&[0, 10]));
        self.processes[number].subscribe(&mut self.world, subjects, (pause, 8));
    }

    fn later(&mut self, delay: Duration, cue: Cue) {
        self.cues.push((self.world.now() + delay, cue));
    }

    pub fn pause(&mut self, host: HostId, span: Duration) {
        self.world.pause(host);
        self.later(span, Cue::Resume(host));
    }

    /// Ends a process at once, and starts the next one on its host after `span`.
    pub fn crash(&mut self, number: usize, how: Act, span: Duration) {
        let host = self.processes[number].host;
        if self.processes[number].fate.is_none() {
            self.note(format_args!("process {number} ends by {how:?}"));
            self.processes[number].end(self.world.now(), Fate::Crashed);
            if how == Act::Kill {
                self.world.kill(host)
            } else {
                self.world.power_off(host)
            }
            if self.is_seed(host) || self.world.rng().chance(0.7) {
                self.later(span, Cue::Start(host));
            }
        }
    }

    fn is_seed(&self, host: HostId) -> bool {
        self.servers.iter().take(2).any(|server| server.0 == host)
    }

    fn running_servers(&self) -> Vec<usize> {
        let runs = |process: &Process| {
            process.fate.is_none()
                && !process.will_leave
                && !self.world.is_paused(process.host)
                && self.servers.iter().any(|server| server.0 == process.host)
        };
        (0..self.processes.len()).filter(|number| runs(&self.processes[*number])).collect()
    }

    pub fn act(&mut self, act: Act) {
        let running = self.running_servers();
        if self.is_quiet || running.is_empty() {
            return;
        }
        let (number, span) = (self.choose(&running), self.millis(&[500, 3000, 8000, 20_000, 45_000]));
        let host = self.processes[number].host;
        self.note(format_args!("{act:?}: process {number}, {span:?}"));
        match act {
            Act::Nothing => {}
            Act::Client => {
                let (client, burst) = (self.spawn(), self.choose(&[1, 1, 3, 3, 70]));
                (self.processes[client].burst, self.processes[client].will_leave) = (burst, true);
            }
            Act::Join => self.add_server(),
            Act::JoinAndClient => {
                self.add_server();
                let delay = self.world.rng().up_to(Duration::from_millis(10));
                self.later(delay, Cue::Act(Act::Client));
            }
            Act::Burst => self.processes[number].burst += 150,
            Act::Subscribe => self.subscribe(number),
            // The first subscription stays, so that the checks see each loss that its node reports.
            Act::Unsubscribe if self.processes[number].readings.len() < 2 => {}
            Act::Unsubscribe => {
                let index = 1 + self.world.rng().below(self.processes[number].readings.len() - 1);
                self.processes[number].unsubscribe(&mut self.world, index);
            }
            Act::Restart | Act::LastWords => {
                // Like a rolling update, it never stops both seeds.
                let is_other_seed = |other: &Process| other.host != host && self.is_seed(other.host);
                let is_settled = |other: &Process| self.world.now() > other.started + Duration::from_secs(1);
                let mut others = running.iter().map(|number| &self.processes[*number]);
                let may_stop = !self.is_seed(host) || others.any(|it| is_other_seed(it) && is_settled(it));
                self.processes[number].burst += if act == Act::LastWords { 3 } else { 0 };
                self.processes[number].will_leave = may_stop;
            }
            Act::HiccupAndClient if self.is_seed(host) => {}
            Act::HiccupAndClient => {
                self.pause(host, Duration::from_millis(700));
                self.act(Act::Client);
            }
            _ => self.inject(act, number, span),
        }
    }

    fn inject(&mut self, fault: Act, number: usize, span: Duration) {
        let host = self.processes[number].host;
        match fault {
            Act::Loss => {
                let loss = self.choose(&[0.05, 0.2, 0.4]);
                self.world.set_quality(Quality::lan().with_loss(loss));
                self.later(span, Cue::Heal(None));
            }
            Act::Partition => {
                let mut hosts: Vec<_> = self.processes.iter().map(|process| process.host).collect();
                hosts.sort();
                hosts.dedup();
                let (side, rest): (Vec<_>, Vec<_>) =
                    hosts.into_iter().partition(|other| *other == host || self.world.rng().chance(0.3));
                let rule = self.world.partition(&[&side, &rest]);
                self.later(span, Cue::Heal(Some(rule)));
            }
            Act::Isolate => {
                let rule = self.world.isolate(host);
                self.later(span, Cue::Heal(Some(rule)));
            }
            Act::Freeze => self.pause(host, span),
            _ => {
                self.processes[number].burst += self.choose(&[0, 3]);
                let (delay, is_brief) = (self.choose(&[100, 2000, 50_000]), self.world.rng().chance(0.5));
                let down = if is_brief { Duration::from_millis(10) } else { span };
                self.later(Duration::from_micros(delay), Cue::Crash(number, fault, down));
            }
        }
    }

    fn perform(&mut self, cue: Cue) {
        match cue {
            Cue::Act(act) => self.act(act),
            Cue::Start(host) => {
                if !self.is_seed(host) && self.world.rng().chance(0.3) {
                    self.world.restart_elsewhere(host);
                } else {
                    self.world.restart(host);
                }
                let number = self.begin_process(host);
                self.serve(number);
            }
            Cue::Resume(host) if self.world.is_paused(host) => self.world.resume(host),
            Cue::Resume(_) => {}
            Cue::Crash(number, how, span) => self.crash(number, how, span),
            Cue::Heal(Some(rule)) => drop(rule),
            Cue::Heal(None) => self.world.set_quality(Quality::lan()),
        }
    }

    /// No program publishes steadily any more, and nothing new happens.
    pub fn calm_down(&mut self) {
        self.is_quiet = true;
        for process in &mut self.processes {
            process.steady.0 = Time::FAR;
        }
    }

    /// Lets the programs react after each event of the simulator.
    pub fn run_for(&mut self, span: Duration) {
        let end = self.world.now() + span;
        loop {
            let now = self.world.now();
            while let Some(index) = self.cues.iter().position(|(at, _)| *at <= now) {
                let (_, cue) = self.cues.remove(index);
                self.perform(cue);
            }
            let mut due = end;
            let mut number = 0;
            while number < self.processes.len() {
                due = due.min(self.advance(number));
                number += 1;
            }
            if now >= end {
                return;
            }
            self.world.run_some(self.cues.iter().map(|(at, _)| *at).fold(due, Time::min), 1);
        }
    }

    /// Returns when the process has more to do.
    fn advance(&mut self, number: usize) -> Time {
        let (now, process) = (self.world.now(), &mut self.processes[number]);
        let host = process.host;
        if process.fate.is_some() || self.world.is_paused(host) {
            return Time::FAR;
        }
        let progress = process.advance(&mut self.world, &mut self.order);
        if progress.has_ended {
            self.note(format_args!("process {number} has ended: {:?}", self.processes[number].fate));
            self.world.kill(host);
            if self.servers.iter().any(|server| server.0 == host) {
                let delay = self.millis(&[1, 300]);
                self.later(delay, Cue::Start(host));
            }
        }
        for _ in 0..progress.subscribed {
            self.note(format_args!("process {number} has subscribed"));
            let reaction = self.choose(self.reactions);
            self.later(Duration::ZERO, Cue::Act(reaction));
        }
        self.processes[number].due(now)
    }
}
