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
use crate::sim::network::fabric::HostTraffic;
use crate::sim::network::ports::HostId;
use crate::sim::node::SimNode;
use crate::sim::report::Report;
use crate::sim::world::World;
use crate::swim::node::{Member, State};
use crate::swim::tuning::Tuning;

impl World {
    /// The virtual time.
    pub fn now(&self) -> Time {
        self.fabric.now
    }

    /// The node name of a node.
    pub fn name(&self, node: HostId) -> NodeName {
        self.nodes[node.index()].identity.name.clone()
    }

    /// The current address of a node.
    pub fn addr(&self, node: HostId) -> SocketAddr {
        self.nodes[node.index()].addr()
    }

    /// A node as a target, by name and address.
    pub fn target(&self, node: HostId) -> Target {
        Target { name: Some(self.name(node)), addr: self.addr(node) }
    }

    /// Whether the process of a node is running. It may be paused.
    pub fn is_up(&self, node: HostId) -> bool {
        self.nodes[node.index()].is_up()
    }

    /// Whether a node is paused.
    pub fn is_paused(&self, node: HostId) -> bool {
        self.nodes[node.index()].is_paused()
    }

    /// How often a node has been started.
    pub fn life(&self, node: HostId) -> u32 {
        self.nodes[node.index()].life
    }

    /// The machine of a running node.
    pub fn machine(&self, node: HostId) -> &Machine {
        match self.nodes[node.index()].machine() {
            Some(machine) => machine,
            None => self.fail(&format!("{} is down", self.name(node))),
        }
    }

    /// The events that the application of a node has received.
    pub fn app(&self, node: HostId) -> &App {
        &self.nodes[node.index()].app
    }

    /// How a command ended, if it has.
    pub fn outcome(&self, node: HostId, task: TaskId) -> Option<&Outcome> {
        self.app(node).outcomes.get(&task)
    }

    /// The record of `subject` in the member list of `observer`.
    pub fn belief(&self, observer: HostId, subject: HostId) -> Option<Member> {
        let machine = self.nodes[observer.index()].machine()?;
        machine.member(self.nodes[subject.index()].identity.name.as_bytes())
    }

    /// The state of `subject` in the member list of `observer`.
    pub fn state(&self, observer: HostId, subject: HostId) -> Option<State> {
        self.belief(observer, subject).map(|member| member.state)
    }

    /// Whether all other running nodes of its pool list `subject` with this state.
    pub fn all_see(&self, subject: HostId, state: State) -> bool {
        self.others(subject).all(|node| self.state(node.id, subject) == Some(state))
    }

    /// Whether all other running nodes of its pool have forgotten `subject`.
    pub fn all_forgot(&self, subject: HostId) -> bool {
        self.others(subject).all(|node| self.state(node.id, subject).is_none())
    }

    /// Whether a running node is ready, or has been reported alone.
    pub fn is_ready(&self, node: HostId) -> bool {
        self.machine(node).may_serve()
    }

    /// Whether each node lists as live exactly the nodes of its pool that are running and have not left.
    pub fn converged(&self) -> bool {
        self.compare(Summary::names_as)
    }

    /// Like [`converged`](Self::converged), and all records are up to date and no member is suspect.
    pub fn agreed(&self) -> bool {
        self.compare(Summary::eq)
    }

    /// Compares each node's member list with the actual state of its pool.
    fn compare(&self, is_equal: impl Fn(&Summary, &Summary) -> bool) -> bool {
        let mut truth = BTreeMap::<_, Summary>::new();
        for (node, machine) in self.running_members() {
            if let Some(local) = &machine.local() {
                truth.entry(node.pool_id()).or_default().add(local);
            }
        }
        self.running_members().all(|(node, machine)| {
            truth.get(&node.pool_id()).is_some_and(|truth| is_equal(&node.summary(machine), truth))
        })
    }

    /// The effective protocol settings of a node.
    pub fn tuning(&self, node: HostId) -> &Tuning {
        self.nodes[node.index()].pool.tuning()
    }

    /// The traffic that a node has sent.
    pub fn traffic(&self, node: HostId) -> HostTraffic {
        self.fabric.traffic[node.index()]
    }

    /// How often a running node was declared dead, counted once for each observer.
    pub fn false_alarms(&self) -> u64 {
        self.report.false_alarms
    }

    /// The statistics of the run so far.
    pub fn report(&self) -> Report {
        let now = self.fabric.now;
        let running = self.nodes.iter().filter(|node| node.is_up());
        Report {
            seed: self.seed,
            hosts: self.nodes.len(),
            elapsed: now.since(Time::ZERO),
            uptime: self.report.uptime + running.map(|node| now.since(node.started)).sum::<Duration>(),
            events: self.fabric.events,
            fingerprint: self.fabric.fingerprint.value(),
            traffic: self.fabric.traffic.iter().fold(HostTraffic::default(), HostTraffic::plus),
            ..self.report.clone()
        }
    }

    /// Describes the first few differences between the member lists and the actual state.
    pub fn describe(&self) -> String {
        let mut lines = Vec::new();
        for (node, machine) in self.running_members() {
            let name = &node.identity.name;
            let pool = self.running_members().filter(|(other, _)| other.pool_id() == node.pool_id());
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

    /// The other running nodes in the pool of `subject`.
    fn others(&self, subject: HostId) -> impl Iterator<Item = &SimNode> {
        let pool = self.nodes[subject.index()].pool_id();
        let running = self.nodes.iter().filter(|node| node.is_up());
        running.filter(move |node| node.id != subject && node.pool_id() == pool)
    }

    /// The nodes that are running and have not left.
    fn running_members(&self) -> impl Iterator<Item = (&SimNode, &Machine)> {
        let running = self.nodes.iter().filter_map(|node| Some((node, node.machine()?)));
        running.filter(|(_, machine)| !machine.has_left())
    }
}
