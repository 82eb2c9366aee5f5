//! Queries of a world: member lists, events of applications, and statistics.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::base::addr::Target;
use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::Outcome;
use crate::pool::machine::Machine;
use crate::sim::app::App;
use crate::sim::checks::members;
use crate::sim::checks::summary::Summary;
use crate::sim::host::Host;
use crate::sim::network::fabric::HostTraffic;
use crate::sim::network::ports::HostId;
use crate::sim::report::Report;
use crate::sim::world::World;
use crate::swim::node::{Member, State};
use crate::swim::tuning::Tuning;

impl World {
    /// The virtual time.
    pub fn now(&self) -> Time {
        self.fabric.now
    }

    /// The node name of a host.
    pub fn name(&self, host: HostId) -> NodeName {
        self.hosts[host.index()].identity.name.clone()
    }

    /// The current address of a host.
    pub fn addr(&self, host: HostId) -> SocketAddr {
        self.hosts[host.index()].addr()
    }

    /// A host as a target, by name and address.
    pub fn target(&self, host: HostId) -> Target {
        Target { name: Some(self.name(host)), addr: self.addr(host) }
    }

    /// Whether the process of a host is running. It may be paused.
    pub fn is_up(&self, host: HostId) -> bool {
        self.hosts[host.index()].is_up()
    }

    /// Whether a host is paused.
    pub fn is_paused(&self, host: HostId) -> bool {
        self.hosts[host.index()].is_paused()
    }

    /// How often a host has been started.
    pub fn life(&self, host: HostId) -> u32 {
        self.hosts[host.index()].life
    }

    /// The machine of a running host.
    pub fn machine(&self, host: HostId) -> &Machine {
        match self.hosts[host.index()].machine() {
            Some(machine) => machine,
            None => self.fail(&format!("{} is down", self.name(host))),
        }
    }

    /// The events that the application of a host has received.
    pub fn app(&self, host: HostId) -> &App {
        &self.hosts[host.index()].app
    }

    /// How a command ended, if it has.
    pub fn outcome(&self, host: HostId, task: TaskId) -> Option<&Outcome> {
        self.app(host).outcomes.get(&task)
    }

    /// The record of `subject` in the member list of `observer`.
    pub fn belief(&self, observer: HostId, subject: HostId) -> Option<Member> {
        let machine = self.hosts[observer.index()].machine()?;
        machine.member(self.hosts[subject.index()].identity.name.as_bytes())
    }

    /// The state of `subject` in the member list of `observer`.
    pub fn state(&self, observer: HostId, subject: HostId) -> Option<State> {
        self.belief(observer, subject).map(|member| member.state)
    }

    /// Whether all other running hosts of its pool list `subject` with this state.
    pub fn all_see(&self, subject: HostId, state: State) -> bool {
        self.others(subject).all(|host| self.state(host.id, subject) == Some(state))
    }

    /// Whether all other running hosts of its pool have forgotten `subject`.
    pub fn all_forgot(&self, subject: HostId) -> bool {
        self.others(subject).all(|host| self.state(host.id, subject).is_none())
    }

    /// Whether a running host is ready, or has been reported alone.
    pub fn is_ready(&self, host: HostId) -> bool {
        self.machine(host).may_serve()
    }

    /// Whether each host lists as live exactly the hosts of its pool that are running and have not left.
    pub fn converged(&self) -> bool {
        self.compare(Summary::names_as)
    }

    /// Like [`converged`](Self::converged), and all records are up to date and no member is suspect.
    pub fn agreed(&self) -> bool {
        self.compare(Summary::eq)
    }

    /// Compares each host's member list with the actual state of its pool.
    fn compare(&self, is_equal: impl Fn(&Summary, &Summary) -> bool) -> bool {
        let mut truth = BTreeMap::<_, Summary>::new();
        for (host, machine) in self.running_members() {
            if let Some(local) = &machine.local() {
                truth.entry(host.pool_id()).or_default().add(local);
            }
        }
        self.running_members().all(|(host, machine)| {
            truth.get(&host.pool_id()).is_some_and(|truth| is_equal(&host.summary(machine), truth))
        })
    }

    /// The effective protocol settings of a host.
    pub fn tuning(&self, host: HostId) -> &Tuning {
        self.hosts[host.index()].pool.tuning()
    }

    /// The traffic that a host has sent.
    pub fn traffic(&self, host: HostId) -> HostTraffic {
        self.fabric.traffic[host.index()]
    }

    /// How often a running node was declared dead, counted once for each observer.
    pub fn false_alarms(&self) -> u64 {
        self.report.false_alarms
    }

    /// The statistics of the run so far.
    pub fn report(&self) -> Report {
        let now = self.fabric.now;
        let running = self.hosts.iter().filter(|host| host.is_up());
        Report {
            seed: self.seed,
            hosts: self.hosts.len(),
            elapsed: now.since(Time::ZERO),
            uptime: self.report.uptime + running.map(|host| now.since(host.started)).sum::<Duration>(),
            events: self.fabric.events,
            fingerprint: self.fabric.fingerprint.value(),
            traffic: self.fabric.traffic.iter().fold(HostTraffic::default(), HostTraffic::plus),
            ..self.report.clone()
        }
    }

    /// Describes the first few differences between the member lists and the actual state.
    pub fn describe(&self) -> String {
        let mut lines = Vec::new();
        for (host, machine) in self.running_members() {
            let name = &host.identity.name;
            let pool = self.running_members().filter(|(other, _)| other.pool_id() == host.pool_id());
            let truth: Vec<_> = pool.filter_map(|(_, other)| other.local()).collect();
            for truth in &truth {
                let held = machine.member(truth.name().as_bytes());
                if held.as_ref() != Some(truth) {
                    let held = held.as_ref().map_or_else(|| "nothing".to_owned(), members::show);
                    lines.push(format!("  {name} holds {held}, true is {}", members::show(truth)));
                }
            }
            let is_gone = |held: &Member| !truth.iter().any(|truth| truth.name() == held.name());
            for held in machine.members().filter(|held| held.state.is_live() && is_gone(held)) {
                lines.push(format!("  {name} holds {}, which is gone", members::show(&held)));
            }
            if lines.len() >= 10 {
                break;
            }
        }
        match lines.len() {
            0 => "all views agree".to_owned(),
            count => format!("beliefs are wrong:\n{}", lines[..count.min(10)].join("\n")),
        }
    }

    /// The other running hosts in the pool of `subject`.
    fn others(&self, subject: HostId) -> impl Iterator<Item = &Host> {
        let pool = self.hosts[subject.index()].pool_id();
        let running = self.hosts.iter().filter(|host| host.is_up());
        running.filter(move |host| host.id != subject && host.pool_id() == pool)
    }

    /// The hosts that are running and have not left.
    fn running_members(&self) -> impl Iterator<Item = (&Host, &Machine)> {
        let running = self.hosts.iter().filter_map(|host| Some((host, host.machine()?)));
        running.filter(|(_, machine)| !machine.has_left())
    }
}
