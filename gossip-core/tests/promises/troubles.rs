//! Trouble in the network. Each kind records which hosts it concerns, and ends by itself.

use std::time::Duration;

use gossip_core::internal::base::rng::Rng;
use gossip_core::sim::HostId;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate, RuleGuard};

use crate::checks::reunions;
use crate::network::{Scope, Trouble};
use crate::process::Pid;
use crate::run::Run;

/// What is left for UDP on a link with IPv6's smallest MTU.
pub const SMALL_DATAGRAM: usize = 1232;

impl Run {
    pub fn partition(&mut self, one: &[Pid], other: &[Pid], time: Duration) {
        let (one, other) = (self.hosts_of(one), self.hosts_of(other));
        let guard = self.world.partition(&[&one, &other]);
        self.trouble("partition", Trouble::Cut, Scope::Between(one, other), guard, time);
    }

    pub fn cut_one_way(&mut self, from: &[Pid], to: &[Pid], time: Duration) {
        let (from, to) = (self.hosts_of(from), self.hosts_of(to));
        let guard = self.world.cut_one_way(&from, &to);
        self.trouble("one-way cut", Trouble::Broken, Scope::Between(from, to), guard, time);
    }

    pub fn outage(&mut self, pid: Pid, time: Duration) {
        let host = self.processes[pid].host;
        let guard = self.world.isolate(host);
        self.trouble("outage", Trouble::Cut, Scope::Host(host), guard, time);
    }

    /// Drops the datagrams of more than `size` bytes: those of one process, or all.
    pub fn limit_datagrams(&mut self, pid: Option<Pid>, size: usize, time: Duration) {
        let (hosts, scope): (Vec<HostId>, _) = match pid.map(|pid| self.processes[pid].host) {
            Some(host) => (vec![host], Scope::Host(host)),
            None => (self.hosts.iter().map(|host| host.id).collect(), Scope::All),
        };
        let guard = self.world.limit_datagrams(&hosts, size);
        self.trouble(&format!("no datagrams above {size} bytes"), Trouble::NoDatagrams, scope, guard, time);
    }

    pub fn heavy_loss(&mut self, time: Duration) {
        let mut rng = Rng::from_seed(self.rng.child_seed());
        let rule = move |_: &Packet<'_>| if rng.chance(0.3) { PacketFate::Drop } else { PacketFate::Pass };
        let guard = self.world.rule(rule);
        self.trouble("heavy loss", Trouble::Broken, Scope::All, guard, time);
    }

    /// Loses a few packets in a hundred until the guard is dropped.
    pub fn light_loss(&mut self, share: f64) -> RuleGuard {
        self.step(|_| format!("a share of {share} of the packets is lost"));
        let rule = self.network.light_loss(share, Rng::from_seed(self.rng.child_seed()));
        self.world.rule(rule)
    }

    /// Loses the datagrams from one process to another for a moment, as light loss may.
    pub fn lose_datagrams(&mut self, from: Pid, to: Pid, time: Duration) {
        let way = [from, to].map(|pid| self.processes[pid].host);
        let is_lost =
            move |packet: &Packet<'_>| packet.carrier == Carrier::Datagram && [packet.from, packet.to] == way;
        let guard = self.world.rule(self.network.losing(is_lost));
        self.after(time, move |_| drop(guard));
    }

    /// Keeps a rule of the network in force for some time.
    fn trouble(&mut self, name: &str, trouble: Trouble, scope: Scope, guard: RuleGuard, time: Duration) {
        let what = format!("{name}, {scope:?}");
        self.step(|_| format!("{what}, for {time:?}"));
        self.network.begin(trouble, scope, self.now(), self.now() + time);
        self.after(time, move |run| {
            run.step(|_| format!("ended: {what}"));
            drop(guard);
            reunions::on_repair(run);
        });
    }
}
