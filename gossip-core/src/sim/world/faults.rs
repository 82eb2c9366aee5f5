//! Faults: network partitions, and processes that crash, restart or freeze.
//!
//! The nodes on one computer are the pools of one process, so a fault affects all of them.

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
    /// Cuts the network between the groups until the guard is dropped. Nodes in no group
    /// reach all others.
    pub fn partition(&mut self, groups: &[&[HostId]]) -> RuleGuard {
        let ports = &self.fabric.ports;
        let sides = groups.iter().enumerate();
        let side =
            sides.flat_map(|(side, nodes)| nodes.iter().map(move |&node| (ports.computer(node), side)));
        let side: BTreeMap<_, _> = side.collect();
        self.rule(move |packet: &Packet<'_>| match (side.get(&packet.from), side.get(&packet.to)) {
            (Some(from), Some(to)) => drop_if(from != to),
            _ => PacketFate::Pass,
        })
    }

    /// Drops the packets from one node to another, but not those back, until the guard is dropped.
    pub fn cut(&mut self, from: HostId, to: HostId) -> RuleGuard {
        let [from, to] = [from, to].map(|node| self.fabric.ports.computer(node));
        self.rule(move |packet: &Packet<'_>| drop_if(packet.from == from && packet.to == to))
    }

    /// Drops the packets from one group to another, but not those back, until the guard is dropped.
    pub fn cut_one_way(&mut self, from: &[HostId], to: &[HostId]) -> RuleGuard {
        let [from, to] = [from, to].map(|nodes| self.computers(nodes));
        self.rule(move |packet: &Packet<'_>| drop_if(from.contains(&packet.from) && to.contains(&packet.to)))
    }

    /// Drops all datagrams from and to these nodes until the guard is dropped, like a firewall that only allows TCP.
    pub fn block_datagrams(&mut self, nodes: &[HostId]) -> RuleGuard {
        self.limit_datagrams(nodes, 0)
    }

    /// Drops the datagrams from and to these nodes that have more than `size` bytes, until the guard is dropped. A
    /// tunnel with a small MTU does that, while TCP adapts to it.
    pub fn limit_datagrams(&mut self, nodes: &[HostId], size: usize) -> RuleGuard {
        let nodes = self.computers(nodes);
        self.rule(move |packet: &Packet<'_>| {
            let is_affected = nodes.contains(&packet.from) || nodes.contains(&packet.to);
            drop_if(is_affected && packet.carrier == Carrier::Datagram && packet.bytes.len() > size)
        })
    }

    fn computers(&self, nodes: &[HostId]) -> BTreeSet<HostId> {
        nodes.iter().map(|&node| self.fabric.ports.computer(node)).collect()
    }

    /// Takes a node off the network until the guard is dropped. Unlike after a crash,
    /// connections to it time out.
    pub fn isolate(&mut self, node: HostId) -> RuleGuard {
        let node = self.fabric.ports.computer(node);
        self.rule(move |packet: &Packet<'_>| drop_if((packet.from == node) != (packet.to == node)))
    }

    /// The nodes of one process: `node` and those beside it.
    fn process(&self, node: HostId) -> Vec<HostId> {
        let ports = &self.fabric.ports;
        let all = self.nodes.iter().map(|other| other.id);
        all.filter(|&other| ports.computer(other) == ports.computer(node)).collect()
    }

    /// Ends a node's process abruptly. Datagrams to it are lost, new connections are refused, and existing ones are
    /// reset.
    pub fn crash(&mut self, node: HostId) {
        let now = self.fabric.now;
        for id in self.process(node) {
            let node = &mut self.nodes[id.index()];
            if node.is_up() {
                self.report.uptime += now.since(node.started);
            }
            node.crash(&mut self.fabric);
            self.settle(id, false);
            self.report.detections.push(Detection { host: id, at: now, after: Vec::new() });
        }
        self.offer_seed_port(node);
        self.offer_real_key(node);
    }

    /// Like [`crash`](Self::crash), but its pools first try to save their maps, as in a shutdown.
    pub fn shut_down(&mut self, node: HostId) {
        for id in self.process(node) {
            self.nodes[id.index()].save_at_end(self.fabric.now);
        }
        self.crash(node);
    }

    /// Ends a node's process as `SIGKILL` does. Unlike after a [`crash`](Self::crash), its kernel closes the idle
    /// connections normally, so the other members notice it at once.
    pub fn kill(&mut self, node: HostId) {
        for id in self.process(node) {
            self.nodes[id.index()].hang_up(&mut self.fabric);
        }
        self.crash(node);
    }

    /// Ends a node's process as a power cut does. Until its restart, the node is silent: it neither resets nor refuses
    /// a connection, so calls to it wait.
    pub fn power_off(&mut self, node: HostId) {
        let silence = self.isolate(node);
        self.powered_off.insert(self.fabric.ports.computer(node), silence);
        self.fabric.last_host_marks.remove(&self.nodes[node.index()].disk_address());
        self.crash(node);
    }

    /// Starts a new process with the node's name and address. If the node is running, it crashes first.
    pub fn restart(&mut self, node: HostId) {
        if self.is_up(node) {
            self.crash(node);
        }
        self.process(node).into_iter().for_each(|node| self.start(node));
    }

    /// Restarts a node with other settings, as an update does. It keeps its pool id and its `map_file`.
    pub fn restart_with(&mut self, node: HostId, config: &PoolConfig) {
        let pool = self.checked(&PoolConfig { id: self.nodes[node.index()].pool_id(), ..config.clone() });
        if self.is_up(node) {
            self.crash(node);
        }
        self.nodes[node.index()].pool = pool;
        self.restart(node);
    }

    pub(crate) fn start(&mut self, node: HostId) {
        self.powered_off.remove(&self.fabric.ports.computer(node));
        self.settle(node, true);
        self.fabric.not_listening.remove(&node);
        self.obtain_key(node);
        let started = &mut self.nodes[node.index()];
        started.start(&mut self.fabric);
        if started.disk.file.is_some() {
            // A clock that has gone back prolongs the times to live in the file, as a stall does.
            let expiries = &mut self.ledgers.entry(started.pool_id()).or_default().expiries;
            expiries.note_unobserved(started.has_set_clock.then_some(self.fabric.now));
        }
        self.inspect(node);
    }

    /// Restarts a node at a new address.
    pub fn restart_elsewhere(&mut self, node: HostId) {
        let old = self.addr(node);
        let IpAddr::V4(ip) = old.ip() else { panic!("{old} is no simulated address") };
        let [_, net, high, low] = ip.octets();
        self.restart_at(node, SocketAddr::from(([10, net + 1, high, low], old.port())));
    }

    /// Restarts a node at `addr`, which must be unused or belong to a crashed node.
    pub fn restart_at(&mut self, node: HostId, addr: SocketAddr) {
        if self.is_up(node) {
            self.crash(node);
        }
        self.fabric.ports.close(self.addr(node), node);
        for node in self.process(node) {
            self.nodes[node.index()].identity.addr = addr.into();
        }
        self.restart(node);
    }

    /// Lets a node receive at a further address: a former one, or another that leads to it. It still sends from its own.
    pub fn also_reach_at(&mut self, node: HostId, addr: SocketAddr) {
        let pool = &self.nodes[node.index()].pool;
        self.fabric.ports.open(addr, node, pool).expect("the address is free");
    }

    pub(super) fn settle(&mut self, node: HostId, runs: bool) {
        let node = &self.nodes[node.index()];
        let truth = self.ledgers.entry(node.pool_id()).or_default();
        truth.settle(&node.identity.name, node.identity.addr, runs);
    }

    /// Freezes a node as `SIGSTOP` does: its inputs are queued, and no timer fires. Its kernel still accepts connections.
    pub fn pause(&mut self, node: HostId) {
        for node in self.process(node) {
            self.nodes[node.index()].pause(self.fabric.now);
        }
    }

    /// Resumes a frozen node. It handles the queued inputs, and then the timers that are due.
    pub fn resume(&mut self, node: HostId) {
        if self.is_paused(node) {
            self.fabric.note_suspension(node);
            self.offer_seed_port(node);
            self.offer_real_key(node);
        }
        for node in self.process(node) {
            self.nodes[node.index()].resume(&mut self.fabric);
            self.inspect(node);
        }
    }

    /// Overloads nodes periodically, until the guard is dropped. For the time `stuck`, packets to them are delayed and
    /// their own datagrams are lost. For the time `free`, they work normally. Their timers keep running.
    pub fn congest(&mut self, nodes: &[HostId], stuck: Duration, free: Duration) -> RuleGuard {
        let nodes = self.computers(nodes);
        let since = self.now();
        let round = (stuck + free).as_nanos().max(1);
        self.rule(move |packet: &Packet<'_>| {
            // The kernel accepts a connection whatever the process does.
            let is_opening = packet.carrier == Carrier::Stream && packet.bytes.is_empty();
            let is_lost = packet.carrier == Carrier::Datagram && nodes.contains(&packet.from);
            let is_held = nodes.contains(&packet.from) || nodes.contains(&packet.to);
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
