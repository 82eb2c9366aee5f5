//! Faults: network partitions, and processes that crash, restart or freeze.
//!
//! The hosts on one computer are the pools of one process, so a fault affects all of them.

mod connections;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use crate::pool::api::config::PoolConfig;
use crate::sim::network::fabric::{Carrier, Packet, PacketFate, RuleGuard};
use crate::sim::network::ports::HostId;
use crate::sim::report::Detection;
use crate::sim::world::World;

impl World {
    /// Cuts the network between the groups until the guard is dropped. Hosts in no group
    /// reach all others.
    pub fn partition(&mut self, groups: &[&[HostId]]) -> RuleGuard {
        let ports = &self.fabric.ports;
        let sides = groups.iter().enumerate();
        let side =
            sides.flat_map(|(side, hosts)| hosts.iter().map(move |&host| (ports.computer(host), side)));
        let side: BTreeMap<_, _> = side.collect();
        self.rule(move |packet: &Packet<'_>| match (side.get(&packet.from), side.get(&packet.to)) {
            (Some(from), Some(to)) => drop_if(from != to),
            _ => PacketFate::Pass,
        })
    }

    /// Drops the packets from one host to another, but not those back, until the guard is dropped.
    pub fn cut(&mut self, from: HostId, to: HostId) -> RuleGuard {
        let [from, to] = [from, to].map(|host| self.fabric.ports.computer(host));
        self.rule(move |packet: &Packet<'_>| drop_if(packet.from == from && packet.to == to))
    }

    /// Drops the packets from one group to another, but not those back, until the guard is dropped.
    pub fn cut_one_way(&mut self, from: &[HostId], to: &[HostId]) -> RuleGuard {
        let [from, to] = [from, to].map(|hosts| self.computers(hosts));
        self.rule(move |packet: &Packet<'_>| drop_if(from.contains(&packet.from) && to.contains(&packet.to)))
    }

    /// Drops all datagrams from and to these hosts until the guard is dropped, like a firewall that only allows TCP.
    pub fn block_datagrams(&mut self, hosts: &[HostId]) -> RuleGuard {
        self.limit_datagrams(hosts, 0)
    }

    /// Drops the datagrams from and to these hosts that have more than `size` bytes, until the guard is dropped. A
    /// tunnel with a small MTU does that, while TCP adapts to it.
    pub fn limit_datagrams(&mut self, hosts: &[HostId], size: usize) -> RuleGuard {
        let hosts = self.computers(hosts);
        self.rule(move |packet: &Packet<'_>| {
            let is_affected = hosts.contains(&packet.from) || hosts.contains(&packet.to);
            drop_if(is_affected && packet.carrier == Carrier::Datagram && packet.bytes.len() > size)
        })
    }

    fn computers(&self, hosts: &[HostId]) -> BTreeSet<HostId> {
        hosts.iter().map(|&host| self.fabric.ports.computer(host)).collect()
    }

    /// Takes a host off the network until the guard is dropped. Unlike after a crash,
    /// connections to it time out.
    pub fn isolate(&mut self, host: HostId) -> RuleGuard {
        let host = self.fabric.ports.computer(host);
        self.rule(move |packet: &Packet<'_>| drop_if((packet.from == host) != (packet.to == host)))
    }

    /// The hosts of one process: `host` and those beside it.
    fn process(&self, host: HostId) -> Vec<HostId> {
        let ports = &self.fabric.ports;
        let all = self.hosts.iter().map(|other| other.id);
        all.filter(|&other| ports.computer(other) == ports.computer(host)).collect()
    }

    /// Ends a host's process abruptly. Datagrams to it are lost, new connections are refused, and existing ones are
    /// reset.
    pub fn crash(&mut self, host: HostId) {
        let now = self.fabric.now;
        for id in self.process(host) {
            let host = &mut self.hosts[id.index()];
            if host.is_up() {
                self.report.uptime += now.since(host.started);
            }
            host.crash(&mut self.fabric);
            self.settle(id, false);
            self.report.detections.push(Detection { host: id, at: now, after: Vec::new() });
        }
        self.offer_seed_port(host);
        self.offer_real_key(host);
    }

    /// Like [`crash`](Self::crash), but its pools first try to save their maps, as in a shutdown.
    pub fn shut_down(&mut self, host: HostId) {
        for id in self.process(host) {
            self.hosts[id.index()].save_at_end(self.fabric.now);
        }
        self.crash(host);
    }

    /// Ends a host's process as `SIGKILL` does. Unlike after a [`crash`](Self::crash), its kernel closes the idle
    /// connections normally, so the other members notice it at once.
    pub fn kill(&mut self, host: HostId) {
        for id in self.process(host) {
            self.hosts[id.index()].hang_up(&mut self.fabric);
        }
        self.crash(host);
    }

    /// Ends a host's process as a power cut does. Until its restart, the host is silent: it neither resets nor refuses
    /// a connection, so calls to it wait.
    pub fn power_off(&mut self, host: HostId) {
        let silence = self.isolate(host);
        self.powered_off.insert(self.fabric.ports.computer(host), silence);
        self.fabric.last_host_marks.remove(&self.hosts[host.index()].disk_address());
        self.crash(host);
    }

    /// Starts a new process with the host's name and address. If the host is running, it crashes first.
    pub fn restart(&mut self, host: HostId) {
        if self.is_up(host) {
            self.crash(host);
        }
        self.process(host).into_iter().for_each(|host| self.start(host));
    }

    /// Restarts a host with other settings, as an update does. It keeps its pool id and its `map_file`.
    pub fn restart_with(&mut self, host: HostId, config: &PoolConfig) {
        let pool = self.checked(&PoolConfig { id: self.hosts[host.index()].pool_id(), ..config.clone() });
        if self.is_up(host) {
            self.crash(host);
        }
        self.hosts[host.index()].pool = pool;
        self.restart(host);
    }

    pub(crate) fn start(&mut self, host: HostId) {
        self.powered_off.remove(&self.fabric.ports.computer(host));
        self.settle(host, true);
        self.fabric.not_listening.remove(&host);
        let started = &mut self.hosts[host.index()];
        started.start(&mut self.fabric);
        if started.disk.file.is_some() {
            // A clock that has gone back prolongs the times to live in the file, as a stall does.
            let expiries = &mut self.ledgers.entry(started.pool_id()).or_default().expiries;
            expiries.note_unobserved(started.has_set_clock.then_some(self.fabric.now));
        }
        self.inspect(host);
    }

    /// Restarts a host at a new address.
    pub fn restart_elsewhere(&mut self, host: HostId) {
        let old = self.addr(host);
        let IpAddr::V4(ip) = old.ip() else { panic!("{old} is no simulated address") };
        let [_, net, high, low] = ip.octets();
        self.restart_at(host, SocketAddr::from(([10, net + 1, high, low], old.port())));
    }

    /// Restarts a host at `addr`, which must be unused or belong to a crashed host.
    pub fn restart_at(&mut self, host: HostId, addr: SocketAddr) {
        if self.is_up(host) {
            self.crash(host);
        }
        self.fabric.ports.close(self.addr(host), host);
        for host in self.process(host) {
            self.hosts[host.index()].identity.addr = addr.into();
        }
        self.restart(host);
    }

    /// Lets a host receive at a further address: a former one, or another that leads to it. It still sends from its own.
    pub fn also_reach_at(&mut self, host: HostId, addr: SocketAddr) {
        let pool = &self.hosts[host.index()].pool;
        self.fabric.ports.open(addr, host, pool).expect("the address is free");
    }

    pub(super) fn settle(&mut self, host: HostId, runs: bool) {
        let host = &self.hosts[host.index()];
        let truth = self.ledgers.entry(host.pool_id()).or_default();
        truth.settle(&host.identity.name, host.identity.addr, runs);
    }

    /// Freezes a host as `SIGSTOP` does: its inputs are queued, and no timer fires. Its kernel still accepts connections.
    pub fn pause(&mut self, host: HostId) {
        for host in self.process(host) {
            self.hosts[host.index()].pause(self.fabric.now);
        }
    }

    /// Resumes a frozen host. It handles the queued inputs, and then the timers that are due.
    pub fn resume(&mut self, host: HostId) {
        if self.is_paused(host) {
            self.fabric.note_suspension(host);
            self.offer_seed_port(host);
            self.offer_real_key(host);
        }
        for host in self.process(host) {
            self.hosts[host.index()].resume(&mut self.fabric);
            self.inspect(host);
        }
    }

    /// Overloads hosts periodically, until the guard is dropped. For the time `stuck`, packets to them are delayed and
    /// their own datagrams are lost. For the time `free`, they work normally. Their timers keep running.
    pub fn congest(&mut self, hosts: &[HostId], stuck: Duration, free: Duration) -> RuleGuard {
        let hosts = self.computers(hosts);
        let since = self.now();
        let round = (stuck + free).as_nanos().max(1);
        self.rule(move |packet: &Packet<'_>| {
            // The kernel accepts a connection whatever the process does.
            let is_opening = packet.carrier == Carrier::Stream && packet.bytes.is_empty();
            let is_lost = packet.carrier == Carrier::Datagram && hosts.contains(&packet.from);
            let is_held = hosts.contains(&packet.from) || hosts.contains(&packet.to);
            let into = packet.sent.since(since).as_nanos() % round;
            match stuck.as_nanos().checked_sub(into) {
                Some(rest) if rest > 0 && is_lost => PacketFate::Drop,
                Some(rest) if rest > 0 && is_held && !is_opening => {
                    PacketFate::Deliver(Duration::from_nanos(u64::try_from(rest).unwrap_or(u64::MAX)))
                }
                _ => PacketFate::Pass,
            }
        })
    }
}

fn drop_if(cut: bool) -> PacketFate {
    if cut { PacketFate::Drop } else { PacketFate::Pass }
}
