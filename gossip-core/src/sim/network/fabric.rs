//! The network between the nodes: virtual time, future events, the quality of paths, and rules that override it.
//!
//! The rules are applied to a datagram in order, and the first result other than `Pass` decides. Otherwise the
//! quality of the path does. The same holds for the segments of streams (`tcp.rs`), but lost ones are retransmitted.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::machine::crashes::WatchTable;
use crate::sim::app::GuestEvent;
use crate::sim::network::balancer::SimBalancer;
use crate::sim::network::event_queue::{EventQueue, NodeInput, SimEvent};
use crate::sim::network::link::{Link, Quality};
use crate::sim::network::ports::{HostId, Ports};
pub use crate::sim::network::stream::{OpenConnection, StreamWrite};
use crate::sim::network::stream::{SimStream, StreamId};
use crate::sim::random::{self, Fingerprint, SeedPurpose};
use crate::swim::node::Node;
use crate::wire::keyring::Keyring;

/// A packet that takes longer than this counts as stalled.
const STALL: Duration = Duration::from_millis(100);

/// The largest send buffer that Linux gives a connection by default (`tcp_wmem`).
const SEND_BUFFER: usize = 4 << 20;

/// A datagram, or a segment of a stream, in transit.
#[derive(Debug, Clone, Copy)]
pub struct Packet<'a> {
    /// When it was sent.
    pub sent: Time,
    /// The computer that sent it, by its first node.
    pub from: HostId,
    /// The computer that will get it.
    pub to: HostId,
    /// Its protocol.
    pub carrier: Carrier,
    /// The payload, including the prefix. It is empty for a connection attempt.
    pub bytes: &'a [u8],
}

/// The transport protocol of a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Carrier {
    /// UDP.
    Datagram,
    /// TCP.
    Stream,
}

/// What a rule does to a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PacketFate {
    /// The next rule decides. After the last rule, the quality of the path does.
    Pass,
    /// It arrives after this time, whatever the quality of the path.
    Deliver(Duration),
    /// It is lost. A segment of a stream is retransmitted later.
    Drop,
}

/// Overrides the quality of the network for some packets.
pub trait Rule: Send {
    /// Decides whether and when this packet arrives.
    fn on_packet(&mut self, packet: &Packet<'_>) -> PacketFate;
}

impl<F: FnMut(&Packet<'_>) -> PacketFate + Send> Rule for F {
    fn on_packet(&mut self, packet: &Packet<'_>) -> PacketFate {
        self(packet)
    }
}

/// Keeps a rule in force; dropping it ends the rule.
#[derive(Debug)]
#[must_use = "a rule ends when its guard is dropped"]
pub struct RuleGuard(#[expect(dead_code, reason = "held, never read")] Arc<()>);

/// The traffic that a node has sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HostTraffic {
    /// Datagrams sent.
    pub datagrams: u64,
    /// Their bytes, prefixes included.
    pub datagram_bytes: u64,
    /// Datagrams among them that rules or links dropped.
    pub dropped: u64,
    /// Datagrams among them that arrived twice.
    pub doubled: u64,
    /// Datagrams among them that were damaged on the way.
    pub corrupted: u64,
    /// Datagrams among them whose destination has no node.
    pub unroutable: u64,
    /// Streams dialed.
    pub streams: u64,
    /// Bytes written on streams, in either role.
    pub stream_bytes: u64,
}

/// Replaces the bytes that a node writes to a connection.
pub(crate) type Interceptor = Box<dyn FnMut(StreamWrite) -> Bytes + Send>;

/// The state of the network.
#[derive(Default)]
pub(crate) struct Fabric {
    pub(crate) now: Time,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) events: u64,
    /// Whether a turn of a node may have several inputs.
    pub(crate) has_long_turns: bool,
    /// By computer: until when its data was last held up, by a suspension, a retransmission or a very slow link.
    stalls: Vec<Option<Time>>,
    /// The watches of each process, by its computer.
    pub(crate) watches: BTreeMap<HostId, WatchTable>,
    /// When the workers at each address have last renewed their mark, in this boot.
    pub(crate) last_host_marks: BTreeMap<IpAddr, Time>,
    /// The key file at each address that has one.
    pub(crate) key_files: BTreeMap<IpAddr, Keyring>,
    pub(crate) traffic: Vec<HostTraffic>,
    pub(crate) streams: BTreeMap<StreamId, SimStream>,
    pub(crate) streams_dialed: u64,
    /// How many bytes of frames a connection holds until the peer reads them.
    pub(crate) send_buffer: usize,
    /// The computers whose process has closed its listening socket.
    pub(crate) not_listening: BTreeSet<HostId>,
    pub(crate) interceptor: Option<Interceptor>,
    seed: u64,
    queue: EventQueue,
    pub(crate) quality: Quality,
    /// The quality of single paths, by source and destination.
    pub(crate) exceptions: BTreeMap<(HostId, HostId), Quality>,
    /// By sender.
    pub(crate) links: Vec<Link>,
    /// Each with its guard.
    rules: Vec<(Weak<()>, Box<dyn Rule>)>,
    pub(crate) ports: Ports,
    pub(crate) balancers: BTreeMap<SocketAddr, SimBalancer>,
    /// The addresses of host names.
    pub(crate) dns: BTreeMap<String, Vec<SocketAddr>>,
    /// The events that guests must handle before time advances.
    pub(crate) guest_events: VecDeque<GuestEvent>,
    /// The latest record of each member of a crowd.
    nodes: BTreeMap<NodeName, Arc<Node>>,
}

impl Fabric {
    pub(crate) fn new(seed: u64) -> Self {
        Self { seed, send_buffer: SEND_BUFFER, ..Self::default() }
    }

    /// Adds the next node, on a computer of its own or beside another.
    pub(crate) fn add_node(&mut self, beside: Option<HostId>) {
        let number = self.links.len() as u64;
        self.links.push(Link::new(random::child(self.seed, SeedPurpose::Link, number, 0)));
        self.traffic.push(HostTraffic::default());
        self.stalls.push(None);
        self.ports.add_node(beside);
    }

    /// Adds a rule after the existing ones.
    pub(crate) fn install(&mut self, rule: impl Rule + 'static) -> RuleGuard {
        let guard = Arc::new(());
        self.rules.push((Arc::downgrade(&guard), Box::new(rule)));
        RuleGuard(guard)
    }

    /// Schedules `event` after `delay`.
    pub(crate) fn schedule(&mut self, delay: Duration, event: SimEvent) {
        self.queue.push(self.now + delay, event);
    }

    /// Schedules an input of `node`. A time in the past means now.
    pub(crate) fn schedule_at(&mut self, at: Time, node: HostId, input: NodeInput) {
        self.queue.push(at.max(self.now), SimEvent::Input(node, input));
    }

    /// Advances the time to the next event, unless that is after `limit`.
    pub(crate) fn next(&mut self, limit: Time) -> Option<SimEvent> {
        let (at, event) = self.queue.pop(limit)?;
        self.now = at;
        self.events += 1;
        self.fingerprint.word(at.as_nanos());
        event.add_to_fingerprint(&mut self.fingerprint);
        Some(event)
    }

    /// The copy of `node` that the nodes of a crowd share.
    pub(crate) fn shared(&mut self, node: &Arc<Node>) -> &Arc<Node> {
        let known = self.nodes.entry(node.name.clone()).or_insert_with(|| Arc::clone(node));
        if known != node {
            *known = Arc::clone(node);
        }
        known
    }

    pub(crate) fn send(&mut self, node: HostId, from: SocketAddr, to: SocketAddr, mut bytes: Vec<u8>) {
        let traffic = &mut self.traffic[node.index()];
        traffic.datagrams += 1;
        traffic.datagram_bytes += bytes.len() as u64;
        let Some(receiver) = self.ports.at(to) else {
            traffic.unroutable += 1;
            return;
        };
        let sender = self.ports.computer(node);
        let packet =
            Packet { sent: self.now, from: sender, to: receiver, carrier: Carrier::Datagram, bytes: &bytes };
        let Some(delay) = self.fate(&packet) else {
            self.traffic[node.index()].dropped += 1;
            return;
        };
        let (link, quality) = self.link(sender, receiver);
        let double = link.double(quality).map(|later| (later, bytes.clone()));
        let is_corrupted = link.corrupt(quality, &mut bytes);
        let traffic = &mut self.traffic[node.index()];
        traffic.doubled += u64::from(double.is_some());
        traffic.corrupted += u64::from(is_corrupted);
        for (delay, bytes) in double.into_iter().chain([(delay, bytes)]) {
            self.schedule(delay, SimEvent::Input(receiver, NodeInput::Packet { from, to, bytes }));
        }
    }

    /// How long a packet takes, or `None` if it is lost.
    pub(crate) fn fate(&mut self, packet: &Packet<'_>) -> Option<Duration> {
        let delay = self.delay(packet)?;
        if delay > STALL {
            self.note_stall([packet.from, packet.to], delay);
        }
        Some(delay)
    }

    /// Data of these nodes is held up for `time` from now.
    pub(crate) fn note_stall(&mut self, nodes: impl IntoIterator<Item = HostId>, time: Duration) {
        for node in nodes {
            let until = &mut self.stalls[self.ports.computer(node).index()];
            *until = Some(self.now + time).max(*until);
        }
    }

    /// A suspension ends. It has held up the node's input, and the first message of each connection that it has opened.
    pub(crate) fn note_suspension(&mut self, node: HostId) {
        let computer = self.ports.computer(node);
        let ends = self.streams.values().map(|stream| stream.ends.each_ref().map(|end| end.node));
        let opened = ends.filter(|[dialer, _]| self.ports.computer(*dialer) == computer);
        let nodes: Vec<_> = opened.map(|[_, acceptor]| acceptor).chain([node]).collect();
        self.note_stall(nodes, Duration::ZERO);
    }

    /// Until when data from or to this node was last held up.
    pub(crate) fn stalled_until(&self, node: HostId) -> Option<Time> {
        self.stalls[self.ports.computer(node).index()]
    }

    fn delay(&mut self, packet: &Packet<'_>) -> Option<Duration> {
        self.rules.retain(|(guard, _)| guard.strong_count() > 0);
        for (_, rule) in &mut self.rules {
            match rule.on_packet(packet) {
                PacketFate::Pass => {}
                PacketFate::Deliver(after) => return Some(after),
                PacketFate::Drop => return None,
            }
        }
        let (link, quality) = self.link(packet.from, packet.to);
        link.carry(quality)
    }

    fn link(&mut self, from: HostId, to: HostId) -> (&mut Link, &Quality) {
        (&mut self.links[from.index()], self.exceptions.get(&(from, to)).unwrap_or(&self.quality))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::config::PoolConfig;

    impl Fabric {
        /// Two computers with a pool each.
        pub(crate) fn of_two() -> (Self, [HostId; 2], [SocketAddr; 2]) {
            let mut fabric = Self::new(5);
            let nodes = [HostId::new(0), HostId::new(1)];
            let addrs = [1, 2].map(|last| SocketAddr::from(([10, 0, 0, last], 7946)));
            for (node, addr) in nodes.into_iter().zip(addrs) {
                fabric.add_node(None);
                fabric.ports.open(addr, node, &PoolConfig::lan(1).check().unwrap()).unwrap();
            }
            (fabric, nodes, addrs)
        }
    }

    fn arrivals(fabric: &mut Fabric) -> usize {
        std::iter::from_fn(|| fabric.next(Time::FAR)).count()
    }

    #[test]
    fn the_first_rule_with_a_verdict_decides() {
        let (mut fabric, [a, _], [from, to]) = Fabric::of_two();
        let _first = fabric.install(|packet: &Packet<'_>| match packet.bytes {
            [1] => PacketFate::Drop,
            _ => PacketFate::Pass,
        });
        let _second = fabric.install(|_: &Packet<'_>| PacketFate::Deliver(Duration::from_secs(3)));

        fabric.send(a, from, to, vec![1]);
        fabric.send(a, from, to, vec![2]);

        assert_eq!(arrivals(&mut fabric), 1);
        assert_eq!(fabric.now, Time::ZERO + Duration::from_secs(3));
        assert_eq!(fabric.traffic[0].dropped, 1);
    }

    #[test]
    fn a_slow_packet_stalls_only_its_two_nodes() {
        let (mut fabric, [a, b], [from, to]) = Fabric::of_two();
        fabric.add_node(None);
        let _slow = fabric.install(|_: &Packet<'_>| PacketFate::Deliver(STALL * 2));

        fabric.send(a, from, to, vec![1]);

        let until = Some(Time::ZERO + STALL * 2);
        assert_eq!([a, b, HostId::new(2)].map(|node| fabric.stalled_until(node)), [until, until, None]);
    }

    #[test]
    fn a_rule_ends_with_its_guard() {
        let (mut fabric, [a, _], [from, to]) = Fabric::of_two();
        let guard = fabric.install(|_: &Packet<'_>| PacketFate::Drop);
        fabric.send(a, from, to, vec![1]);
        assert_eq!(arrivals(&mut fabric), 0);

        drop(guard);
        fabric.send(a, from, to, vec![1]);

        assert_eq!(arrivals(&mut fabric), 1);
    }

    #[test]
    fn datagrams_without_a_receiver_and_doubled_ones_are_counted() {
        let (mut fabric, [a, b], [from, to]) = Fabric::of_two();
        fabric.exceptions.insert((a, b), Quality::lan().with_duplication(1.0));

        fabric.send(a, from, to, vec![1]);
        fabric.ports.close(to, b);
        fabric.send(a, from, to, vec![1]);

        assert_eq!(arrivals(&mut fabric), 2);
        assert_eq!((fabric.traffic[0].doubled, fabric.traffic[0].unroutable), (1, 1));
    }
}
