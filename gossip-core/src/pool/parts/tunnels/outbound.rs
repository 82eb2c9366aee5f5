//! The tunnels that this node opens, and the datagrams that wait for them: rules 5 and 6 of `design/TUNNELS.md`.
//!
//! ```text
//!   Queued --a descriptor is free--> Opening --welcome--> Open --idle, silent, or needed for another--> closed
//! ```

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::base::ids::{AskId, ExchangeId};
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::Question;
use crate::pool::context::{Context, Descriptors, Purpose};
use crate::pool::exchange::Opening;
use crate::pool::exchange::link::{LinkInput, TUNNEL_IDLE_MAX};
use crate::pool::parts::tunnels::timing::{CONSENT_FOR, OPENING_TIMEOUTS, probe_timeout};
use crate::wire::headers::Headers;
use crate::wire::link::{Batch, Head, Hello, LinkRecord, TUNNEL_INSTANCE};

/// How many times `probe_timeout` the receiver may be silent while datagrams are unconfirmed.
const CONFIRMING_TIMEOUTS: u32 = 2;

/// The limit on the bytes of one tunnel that are waiting or unconfirmed. It is about the size of a UDP socket's buffer.
pub const BYTES_MAX: usize = 128 * 1024;

/// The memory that a datagram needs in addition to its bytes.
const DATAGRAM_OVERHEAD: usize = 128;

#[derive(Debug)]
pub(super) struct Outbound {
    tunnels: BTreeMap<SocketAddr, Tunnel>,
    addresses: BTreeMap<ExchangeId, SocketAddr>,
    questions: BTreeMap<AskId, SocketAddr>,
    /// The tunnels that wait for a descriptor, the oldest first. Some of them may have ended.
    queue: VecDeque<SocketAddr>,
    /// The open tunnels that may need a frame.
    changed: BTreeSet<SocketAddr>,
    returned: VecDeque<(SocketAddr, Bytes)>,
    pub(super) descriptors: Descriptors,
    /// The sum of the tunnels' `bytes`.
    bytes: usize,
    /// When the deadlines of the tunnels are checked next.
    next_review: Time,
}

#[derive(Debug)]
struct Tunnel {
    name: NodeName,
    stage: Stage,
    /// Since when it has been opening, or waiting for a descriptor or a confirmation. `None` while it is idle.
    busy_since: Option<Time>,
    /// The datagrams that are in no frame yet.
    waiting: Vec<Bytes>,
    /// The sizes of the datagrams in frames that the receiver hasn't confirmed.
    unconfirmed: VecDeque<usize>,
    confirmed: u64,
    /// The size of all these datagrams.
    bytes: usize,
    used: Time,
    /// Until when the application's consent is valid. It is [`Time::FAR`] during a question, and if none is needed.
    allowed_until: Time,
    /// UDP has returned, or the tunnel is no longer allowed. It closes when its datagrams are confirmed.
    is_retired: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Asking(AskId),
    Queued,
    Opening(ExchangeId),
    /// The receiver needs a first frame, even without a datagram.
    Welcomed(ExchangeId),
    Open(ExchangeId),
}

impl Stage {
    fn connection(self) -> Option<ExchangeId> {
        match self {
            Self::Asking(_) | Self::Queued => None,
            Self::Opening(id) | Self::Welcomed(id) | Self::Open(id) => Some(id),
        }
    }
}

impl Outbound {
    pub(super) fn new(descriptors: Descriptors) -> Self {
        Self {
            tunnels: BTreeMap::new(),
            addresses: BTreeMap::new(),
            questions: BTreeMap::new(),
            queue: VecDeque::new(),
            changed: BTreeSet::new(),
            returned: VecDeque::new(),
            descriptors,
            bytes: 0,
            next_review: Time::FAR,
        }
    }

    pub(super) fn allowed(&self) -> usize {
        self.descriptors.allowed()
    }

    pub(super) fn connections(&self) -> usize {
        self.addresses.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn address_of(&self, id: ExchangeId) -> Option<SocketAddr> {
        self.addresses.get(&id).copied()
    }

    pub(super) fn has_returned(&self) -> bool {
        !self.returned.is_empty()
    }

    pub(super) fn poll_returned(&mut self) -> Option<(SocketAddr, Bytes)> {
        self.returned.pop_front()
    }

    /// Queues a datagram, or returns false if there is no room for it.
    pub(super) fn push(
        &mut self,
        context: &mut Context,
        to: SocketAddr,
        name: NodeName,
        datagram: &[u8],
    ) -> bool {
        let size = datagram.len() + DATAGRAM_OVERHEAD;
        if self.bytes + size > self.allowed().saturating_mul(BYTES_MAX) {
            return false;
        }
        self.connect(context, to, name);
        let Some(tunnel) = self.tunnels.get_mut(&to).filter(|it| it.bytes + size <= BYTES_MAX) else {
            return false;
        };
        tunnel.waiting.push(Bytes::copy_from_slice(datagram));
        tunnel.bytes += size;
        self.bytes += size;
        self.changed.insert(to);
        true
    }

    /// Makes sure that `to` gets a tunnel. Returns whether it is open already.
    pub(super) fn connect(&mut self, context: &mut Context, to: SocketAddr, name: NodeName) -> bool {
        let now = context.now();
        let is_new = !self.tunnels.contains_key(&to);
        let tunnel = self.tunnels.entry(to).or_insert_with(|| Tunnel::new(context));
        if tunnel.name != name && context.asks.allow_stream_ping {
            tunnel.allowed_until = now;
        }
        (tunnel.name, tunnel.used, tunnel.is_retired) = (name, now, false);
        if tunnel.allowed_until <= now {
            let latest = now + probe_timeout(context);
            let ask = context.ask(Question::AllowStreamPing(tunnel.name.clone()), latest);
            self.questions.insert(ask, to);
            tunnel.allowed_until = Time::FAR;
            if is_new {
                tunnel.stage = Stage::Asking(ask);
            }
        } else if is_new {
            self.queue.push_back(to);
        }
        self.next_review = self.next_review.min(now + probe_timeout(context));
        matches!(tunnel.stage, Stage::Welcomed(_) | Stage::Open(_))
    }

    /// Returns the address that the question was about.
    pub(super) fn on_reply(&mut self, context: &Context, id: AskId, is_allowed: bool) -> Option<SocketAddr> {
        let addr = self.questions.remove(&id)?;
        if let Some(tunnel) = self.tunnels.get_mut(&addr) {
            tunnel.allowed_until = if is_allowed { context.now() + CONSENT_FOR } else { context.now() };
            if is_allowed && tunnel.stage == Stage::Asking(id) {
                tunnel.stage = Stage::Queued;
                self.queue.push_back(addr);
            }
        }
        Some(addr)
    }

    pub(super) fn on_welcome(&mut self, addr: SocketAddr) {
        if let Some(tunnel) = self.tunnels.get_mut(&addr)
            && let Stage::Opening(id) = tunnel.stage
        {
            (tunnel.stage, tunnel.busy_since) = (Stage::Welcomed(id), None);
            self.changed.insert(addr);
        }
    }

    /// The receiver has got `count` datagrams on this connection.
    pub(super) fn on_confirmed(&mut self, context: &Context, addr: SocketAddr, count: u64) {
        let Some(tunnel) = self.tunnels.get_mut(&addr) else { return };
        while tunnel.confirmed < count
            && let Some(size) = tunnel.unconfirmed.pop_front()
        {
            tunnel.confirmed += 1;
            tunnel.bytes -= size;
            self.bytes -= size;
        }
        // A frame that confirms nothing new says that a long frame is still arriving, as on a slow link.
        tunnel.busy_since = if tunnel.unconfirmed.is_empty() { None } else { Some(context.now()) };
        self.changed.insert(addr);
    }

    /// The datagrams for `addr` use UDP from now on, including those that are waiting.
    pub(super) fn retire(&mut self, context: &mut Context, addr: SocketAddr) {
        let Some(tunnel) = self.tunnels.get_mut(&addr) else { return };
        tunnel.is_retired = true;
        if !tunnel.waiting.is_empty() {
            context.swim.note_returned(addr);
        }
        for datagram in tunnel.waiting.drain(..) {
            tunnel.bytes -= datagram.len() + DATAGRAM_OVERHEAD;
            self.bytes -= datagram.len() + DATAGRAM_OVERHEAD;
            self.returned.push_back((addr, datagram));
        }
        if tunnel.unconfirmed.is_empty() {
            self.close(context, addr);
        }
    }

    /// Returns whether the exchange was a tunnel.
    pub(super) fn on_end(&mut self, context: &mut Context, id: ExchangeId) -> bool {
        let Some(addr) = self.address_of(id) else { return false };
        self.close(context, addr);
        true
    }

    /// Replaces all connections. The waiting datagrams have layers of their own, which the members still accept.
    pub(super) fn reconnect_all(&mut self, context: &mut Context) {
        for addr in self.addresses.values().copied().collect::<Vec<_>>() {
            let Some(tunnel) = self.tunnels.get_mut(&addr) else { continue };
            let (name, waiting) = (tunnel.name.clone(), std::mem::take(&mut tunnel.waiting));
            self.close(context, addr);
            for datagram in waiting {
                let is_taken = self.push(context, addr, name.clone(), &datagram);
                context.stats.tunnel_datagrams_dropped += u64::from(!is_taken);
            }
        }
    }

    /// Ends a tunnel, and drops its datagrams. Those without a confirmation may have arrived.
    fn close(&mut self, context: &mut Context, addr: SocketAddr) {
        let Some(tunnel) = self.tunnels.remove(&addr) else { return };
        context.stats.tunnel_datagrams_dropped += (tunnel.waiting.len() + tunnel.unconfirmed.len()) as u64;
        self.bytes -= tunnel.bytes;
        if let Some(id) = tunnel.stage.connection() {
            self.addresses.remove(&id);
            self.descriptors.report(self.addresses.len());
            context.close(id);
        }
    }

    /// Writes the frames, and opens and closes connections. Returns when there is more to do.
    pub(super) fn flush(
        &mut self,
        context: &mut Context,
        inputs: &mut VecDeque<(ExchangeId, LinkInput)>,
    ) -> Time {
        if self.next_review <= context.now() {
            self.close_expired(context);
        }
        while let Some(addr) = self.changed.pop_first() {
            let Some(tunnel) = self.tunnels.get_mut(&addr) else { continue };
            if tunnel.is_retired && tunnel.unconfirmed.is_empty() {
                self.close(context, addr);
            } else {
                inputs.extend(tunnel.next_frame(context));
            }
        }
        self.open_queued(context);
        self.next_review
    }

    fn close_expired(&mut self, context: &mut Context) {
        let (now, timeout) = (context.now(), probe_timeout(context));
        let end = |tunnel: &Tunnel| match (tunnel.stage, tunnel.busy_since) {
            (_, None) => tunnel.used + TUNNEL_IDLE_MAX,
            (Stage::Open(_), Some(since)) => since + timeout * CONFIRMING_TIMEOUTS,
            (_, Some(since)) => since + timeout * OPENING_TIMEOUTS,
        };
        let expired = self.tunnels.iter().filter(|(_, tunnel)| end(tunnel) <= now).map(|(addr, _)| *addr);
        for addr in expired.collect::<Vec<_>>() {
            self.close(context, addr);
        }
        self.queue.retain(|addr| self.tunnels.get(addr).is_some_and(|tunnel| tunnel.stage == Stage::Queued));
        let first = self.tunnels.values().map(end).min().unwrap_or(Time::FAR);
        // A tunnel that waits for a descriptor can take that of a silent one.
        self.next_review = if self.queue.is_empty() { first } else { now + timeout / 4 };
    }

    fn open_queued(&mut self, context: &mut Context) {
        while let Some(&addr) = self.queue.front() {
            if self.tunnels.get(&addr).is_some_and(|tunnel| tunnel.stage == Stage::Queued) {
                while self.connections() >= self.allowed() {
                    let Some(spare) = self.least_needed(context) else { return };
                    context.stats.tunnels_crowded_out += 1;
                    self.close(context, spare);
                }
                self.open(context, addr);
            }
            self.queue.pop_front();
        }
    }

    /// The idle tunnel that was used least recently, or else one whose receiver has been silent for `probe_timeout`.
    fn least_needed(&self, context: &Context) -> Option<SocketAddr> {
        let is_silent = |since: Time| context.now().since(since) >= probe_timeout(context);
        let connected = self.addresses.values().filter_map(|addr| self.tunnels.get_key_value(addr));
        let spare = connected.filter(|(_, tunnel)| tunnel.busy_since.is_none_or(is_silent));
        spare.min_by_key(|(_, tunnel)| (tunnel.busy_since, tunnel.used)).map(|(addr, _)| *addr)
    }

    fn open(&mut self, context: &mut Context, addr: SocketAddr) {
        let Some(tunnel) = self.tunnels.get_mut(&addr) else { return };
        let now = context.now();
        let (own, from) = (context.swim.addr().socket_addr(), context.swim.name().clone());
        let hello = Box::new(Hello { random: [0; 16], instance: TUNNEL_INSTANCE, dialled: own, from });
        // Like a datagram, it goes to whichever node has the address.
        let opening = Opening::Link { seq: context.random_seq(), node: "".into(), hello, since: now };
        let deadline = now + probe_timeout(context) * OPENING_TIMEOUTS;
        let id = context.open(Purpose::Tunnel, Target { name: None, addr }, opening, deadline);
        (tunnel.stage, tunnel.busy_since) = (Stage::Opening(id), Some(now));
        context.stats.tunnels_opened += 1;
        self.addresses.insert(id, addr);
        self.descriptors.report(self.addresses.len());
    }
}

impl Tunnel {
    fn new(context: &Context) -> Self {
        let now = context.now();
        Self {
            name: "".into(),
            stage: Stage::Queued,
            busy_since: Some(now),
            waiting: Vec::new(),
            unconfirmed: VecDeque::new(),
            confirmed: 0,
            bytes: 0,
            used: now,
            allowed_until: if context.asks.allow_stream_ping { now } else { Time::FAR },
            is_retired: false,
        }
    }

    /// Each frame asks for a confirmation, which frees its memory and shows that the connection works.
    fn next_frame(&mut self, context: &mut Context) -> Option<(ExchangeId, LinkInput)> {
        let id = match self.stage {
            Stage::Welcomed(id) => id,
            Stage::Open(id) if !self.waiting.is_empty() => id,
            _ => return None,
        };
        self.stage = Stage::Open(id);
        self.busy_since.get_or_insert_with(|| context.now());
        let prefix = context.layers.own().prefix.map_or(0, |prefix| prefix.len());
        let mut records = Vec::with_capacity(self.waiting.len());
        for datagram in self.waiting.drain(..) {
            self.unconfirmed.push_back(datagram.len() + DATAGRAM_OVERHEAD);
            context.stats.tunnel_datagrams_sent += 1;
            records.push(LinkRecord {
                number: self.confirmed + self.unconfirmed.len() as u64,
                head: Head::Call { topic: None, deadline: Time::FAR, headers: Headers::default() },
                // The connection has already chosen the pool.
                data: datagram.slice(prefix.min(datagram.len())..),
            });
        }
        Some((id, LinkInput::Send(Batch { asks: true, records, ..Batch::default() })))
    }
}
