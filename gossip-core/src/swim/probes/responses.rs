//! Answers pings, and pings nodes for other members and for the application.
//!
//! Go: `handlePing`, `handleIndirectPing`, `Ping`.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::{NodeAddr, WireIp};
use crate::base::ids::TaskId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::arrivals::address_check::PENDING_PINGS;
use crate::swim::effect::{Body, Way};
use crate::swim::node::State;
use crate::swim::pings::PingFor;
use crate::swim::roster::Record;
use crate::swim::swim::Swim;
use crate::swim::updates::alive::NAME_ACCEPTED;
use crate::wire::message::{ASKS_IF_LISTED, IndirectPing, Ping, PingSource, blob_bytes};

/// Pings for other members at a time.
const RELAYS_MAX: usize = 1024;

impl Swim {
    /// Handles a ping. `payload` goes into the ack.
    pub(crate) fn handle_ping(
        &mut self,
        now: Time,
        from: SocketAddr,
        way: Way,
        ping: &Ping<'_>,
        payload: Option<Bytes>,
    ) {
        if !self.is_first_ping() {
            return;
        }
        self.note_probe();
        let state = self.heard_from(now, &ping.source.node, from, way);
        if !ping.node.is_empty() && *ping.node != *self.name.as_bytes() {
            self.counters.pings_misdirected += 1;
            return;
        }
        if *ping.source.node == *self.name.as_bytes() && self.has_come_back(now, ping.seq) {
            return;
        }
        // A ping without a name may have been sent to the source of a datagram, and not to the advertised address.
        if !ping.node.is_empty() {
            self.note_reached();
        }
        let to = self.reply_address(from, &ping.source);
        let boot_id = if state.is_some() || ping.node.is_empty() || ping.source.node.is_empty() {
            0
        } else {
            self.boot_id
        };
        let seq = ping.seq;
        let ack = if ping.alive.is_empty() {
            Body::Ack { seq, payload, boot_id }
        } else if *ping.alive == *ASKS_IF_LISTED {
            Body::Confirmation { seq, boot_id }
        } else {
            Body::Welcome { seq, boot_id }
        };
        self.post_for_ping(to, way, ack);
        if state == Some(State::Suspect) {
            self.remind_suspect(&ping.source.node, from);
        }
    }

    /// Another node has reached this one on its own initiative.
    pub(crate) fn note_reached(&mut self) {
        self.alarms.is_reached = true;
    }

    /// Whether this node has received a ping that it sent itself. Such a ping doesn't count as a response.
    fn has_come_back(&mut self, now: Time, seq: u32) -> bool {
        self.own_address_asked(now, seq)
            || matches!(self.pings.get(seq), Some(PingFor::Contact | PingFor::Report(_)))
    }

    /// Whether this is the first ping in the datagram. Nodes send one in each. If hundreds were answered, a forged
    /// source address could be used to flood another host.
    fn is_first_ping(&mut self) -> bool {
        let is_first = !std::mem::replace(&mut self.probes.has_ping, true);
        self.counters.datagrams_overflowed += u64::from(!is_first);
        is_first
    }

    /// Where an answer goes: to the source that the message names, if that is the sender or a member
    /// of that name; else to the sender. Go answers any named address, so that third parties can be
    /// flooded. A node with IPv4 and IPv6 names one address only; its sender address may be the only
    /// one that this node can reach.
    fn reply_address(&self, from: SocketAddr, source: &PingSource<'_>) -> SocketAddr {
        let Some(ip) = WireIp::from_bytes(blob_bytes(&source.addr)).filter(|_| source.port != 0) else {
            return from;
        };
        let named = NodeAddr { ip, port: source.port }.socket_addr();
        let is_member = || {
            let member = self.roster.get(&source.node);
            member.is_some_and(|record| record.node.addr.socket_addr() == named)
        };
        let same_family = named.is_ipv4() == from.is_ipv4();
        if named.ip() == from.ip() || same_family && is_member() { named } else { from }
    }

    /// Handles another member's request to ping a node.
    pub(crate) fn handle_indirect_ping(
        &mut self,
        now: Time,
        from: SocketAddr,
        way: Way,
        ping: &IndirectPing<'_>,
    ) {
        if !self.is_first_ping() {
            return;
        }
        // The ping repeats the name: a long one would make this node send more than it received.
        let ip = WireIp::from_bytes(blob_bytes(&ping.target));
        let Some(ip) = ip.filter(|_| ping.node.len() <= NAME_ACCEPTED) else {
            self.counters.facts_invalid += 1;
            return;
        };
        self.heard_from(now, &ping.source.node, from, way);
        if self.pings.for_members() >= RELAYS_MAX {
            self.counters.relays_refused += 1;
            return;
        }
        let target = NodeAddr { ip, port: self.port_or_own(ping.port) };
        let requester = self.reply_address(from, &ping.source);
        // Requests of probes ask for a nack. A new member sends the others for nodes that it doesn't list yet.
        let is_new = |record: &Record| now.since(record.since) <= self.tuning.probe_timeout * PENDING_PINGS;
        let is_for_new_member = !ping.nack && self.roster.live_at(from).is_some_and(is_new);
        let listed = self.roster.live_at(target.socket_addr()).filter(|_| is_for_new_member);
        let unlisted =
            listed.map(|record| record.node.name.clone()).filter(|name| *name.as_bytes() == *ping.node);
        let purpose = PingFor::Member { requester, seq: ping.seq, nack: ping.nack, unlisted };
        let seq = self.expect_ack(purpose, Some(now + self.tuning.probe_timeout));
        // A request may name any address, and a node that has left still acknowledges pings. The requester gets a nack,
        // which shows that this node is reachable.
        let target = target.socket_addr();
        let member = self.roster.get(&ping.node).filter(|record| record.state != State::Left);
        let member = member.map(|record| &record.node);
        if let Some(node) = member.filter(|node| node.addr.socket_addr() == target).cloned() {
            self.post_for_ping(target, way, Body::Ping { seq, node: node.name.clone() });
        }
    }

    /// Pings `to` over UDP for the application; `Effect::PingDone` reports the result.
    pub fn ping(&mut self, now: Time, task: TaskId, to: SocketAddr, node: NodeName, timeout: Duration) {
        let seq = self.expect_ack(PingFor::Application { task, sent: now }, Some(now + timeout));
        self.post_over_udp(to, false, Body::Ping { seq, node });
    }

    /// The caller of the application's ping has given up.
    pub(crate) fn cancel_ping(&mut self, task: TaskId) {
        self.pings.remove_task(task);
    }

    /// A new input begins, such as a datagram. `silence` is the time since the previous one.
    pub(crate) fn begin_input(&mut self, now: Time, silence: Duration) {
        self.note_silence(now, silence);
        self.probes.has_ping = false;
        self.review_pool_size(now);
        self.note_delay(now);
    }
}
