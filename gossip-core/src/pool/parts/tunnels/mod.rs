//! Carries datagrams over TCP to the members that UDP doesn't reach. `design/TUNNELS.md` has the rules and the format.
//!
//! ```text
//!              sender                                              receiver
//!   datagram --> blocks.rs: is the address blocked? --no--> UDP ---------------> Machine::handle_packet
//!                   | yes
//!                outbound.rs ==tunnel==> frames ==================> inbound.rs --> the same checks
//! ```
//!
//! A *tunnel* is a connection with the handshake and the frames of a link. It carries datagrams in one direction, from the
//! node that has opened it. Nothing is repeated, because the protocol already copes with lost datagrams.
//!
//! While no address is blocked, this part has no connection and no timer.

mod blocks;
mod inbound;
pub(crate) mod outbound;
mod timing;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::{AskId, ExchangeId};
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::stats::Stats;
use crate::pool::context::{Context, Descriptors, Timer};
use crate::pool::exchange::link::{LinkInput, LinkNews};
use crate::pool::parts::tunnels::blocks::Blocks;
use crate::pool::parts::tunnels::inbound::Inbound;
use crate::pool::parts::tunnels::outbound::Outbound;
use crate::pool::parts::tunnels::timing::CONSENT_FOR;
use crate::swim::effect::{Body, OutgoingPacket};
use crate::wire::link::{LinkRecord, TUNNEL_ACCEPTED, TUNNEL_INSTANCE};

/// How long the datagrams for a node that has declined a tunnel stay on UDP. If that changes, it opens a tunnel itself.
const DECLINED_FOR: Duration = Duration::from_secs(300);

/// The datagrams of one frame.
#[derive(Debug)]
pub(crate) struct Arrived {
    pub(crate) from: SocketAddr,
    pub(crate) datagrams: Vec<LinkRecord>,
}

#[derive(Debug)]
pub(crate) struct Tunnels {
    blocks: Blocks,
    outbound: Outbound,
    inbound: Inbound,
    /// Instructions for connections, which the driver hasn't taken yet.
    inputs: VecDeque<(ExchangeId, LinkInput)>,
    /// Something has changed since the last flush.
    is_dirty: bool,
}

impl Tunnels {
    /// `connections` has the limits for both directions, outbound first.
    pub(crate) fn new(connections: [usize; 2]) -> Self {
        let [outbound, inbound] = connections.map(Descriptors::new);
        Self {
            blocks: Blocks::default(),
            outbound: Outbound::new(outbound),
            inbound: Inbound::new(inbound),
            inputs: VecDeque::new(),
            is_dirty: false,
        }
    }

    /// The file descriptors of both directions, outbound first.
    pub(crate) fn descriptors(&mut self) -> [&mut Descriptors; 2] {
        [&mut self.outbound.descriptors, &mut self.inbound.descriptors]
    }

    // Datagrams

    /// Takes a datagram for a tunnel, or returns false if the driver must send it over UDP.
    #[inline]
    pub(crate) fn take(&mut self, context: &mut Context, packet: &OutgoingPacket, datagram: &[u8]) -> bool {
        !self.blocks.is_empty() && !packet.needs_udp && self.take_if_blocked(context, packet, datagram)
    }

    fn take_if_blocked(&mut self, context: &mut Context, packet: &OutgoingPacket, datagram: &[u8]) -> bool {
        let to = packet.to;
        if !self.blocks.wants_tunnel(context, to) {
            return false;
        }
        let Some(name) = self.receiver(context, to, &packet.body) else { return false };
        // While UDP reaches some hosts, only a probe over UDP shows whether other members reach this one.
        if !self.blocks.has_all_hosts() && context.swim.is_first_probe_without_udp(to, &packet.body) {
            return false;
        }
        self.is_dirty = true;
        if !self.blocks.note_use(context, to) || !self.outbound.push(context, to, name, datagram) {
            context.stats.tunnel_datagrams_dropped += 1;
            return false;
        }
        context.swim.note_tunnelled(to, &packet.body);
        true
    }

    /// Whether a datagram for `to` would probably be lost over UDP.
    #[inline]
    pub(crate) fn is_blocked(&self, context: &Context, to: SocketAddr) -> bool {
        !self.blocks.is_empty() && self.blocks.wants_tunnel(context, to)
    }

    /// The name of the node at `to`, if it may get a tunnel.
    fn receiver(&self, context: &Context, to: SocketAddr, body: &Body) -> Option<NodeName> {
        let name = match (context.record_at(to), body) {
            (Some(record), _) if record.runs_this_library() || record.is_stripped() => &record.node.name,
            (Some(_), _) | (None, Body::User(_)) => return None,
            // These pings ask a node to become a member, or notify one that may just be listing this node.
            (None, Body::Greeting { node, .. } | Body::Goodbye { node, .. }) => node,
            (None, Body::Ping { seq, node }) if context.swim.may_ping_this_library(*seq) => node,
            (None, _) => self.inbound.sender_at(to)?,
        };
        allows_tunnel(context, name).then(|| name.clone())
    }

    /// The next datagram that has waited for a tunnel, and uses UDP after all.
    pub(crate) fn poll_returned(&mut self) -> Option<(SocketAddr, Bytes)> {
        self.outbound.poll_returned()
    }

    pub(crate) fn has_returned(&self) -> bool {
        self.outbound.has_returned()
    }

    // Evidence

    /// The node `name` at `addr` has responded over TCP, after it had missed a ping over UDP.
    pub(crate) fn on_tcp_ack(&mut self, context: &mut Context, addr: SocketAddr, name: NodeName) {
        let is_go = context
            .record_at(addr)
            .is_some_and(|record| !record.runs_this_library() && !record.is_stripped());
        if !is_go && allows_tunnel(context, &name) && !self.blocks.contains(addr) {
            self.blocks.begin_trial(context, addr, name);
            self.is_dirty = true;
        }
    }

    /// An ack has arrived over UDP. Returns whether it answers a ping of this part.
    #[inline]
    pub(crate) fn on_udp_ack(&mut self, context: &mut Context, from: SocketAddr, seq: u32) -> bool {
        !self.blocks.is_idle() && self.judge_udp_ack(context, from, seq)
    }

    fn judge_udp_ack(&mut self, context: &mut Context, from: SocketAddr, seq: u32) -> bool {
        self.blocks.note_udp_ack(context, from);
        let Some(addr) = self.blocks.on_ack(context, seq) else { return self.blocks.is_own_ping(seq) };
        self.outbound.retire(context, addr);
        self.is_dirty = true;
        true
    }

    // Connections

    /// Whether the news of a link's connection is that of a tunnel.
    pub(crate) fn is_concerned(&self, id: ExchangeId, news: &LinkNews) -> bool {
        matches!(news, LinkNews::Hello { hello, .. } if hello.instance == TUNNEL_INSTANCE)
            || self.inbound.contains(id)
            || self.outbound.address_of(id).is_some()
    }

    pub(crate) fn on_news(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        news: LinkNews,
    ) -> Option<Arrived> {
        self.is_dirty = true;
        if let Some(addr) = self.outbound.address_of(id) {
            self.on_outbound_news(context, addr, news);
            return None;
        }
        match news {
            LinkNews::Hello { hello, key } => {
                self.inbound.on_hello(context, id, *hello, key, &mut self.inputs)
            }
            LinkNews::Frames(batch) => {
                let sender = self.inbound.on_frames(context, id, &batch, &mut self.inputs)?;
                // The block of a node that isn't a member is forgotten after a while, but its pings need acks.
                let is_news = sender.is_first_frame || context.record_at(sender.addr).is_none();
                if let Some(name) = sender.name.filter(|name| is_news && allows_tunnel(context, name)) {
                    self.blocks.on_inbound_tunnel(context, sender.addr, name);
                }
                return Some(Arrived { from: sender.addr, datagrams: batch.records });
            }
            LinkNews::Welcomed(_) | LinkNews::Unsupported | LinkNews::Progress => {}
        }
        None
    }

    fn on_outbound_news(&mut self, context: &mut Context, addr: SocketAddr, news: LinkNews) {
        match news {
            LinkNews::Welcomed(welcome) if welcome.highest == TUNNEL_ACCEPTED => {
                self.blocks.on_tcp_response(context, addr);
                self.outbound.on_welcome(addr);
            }
            LinkNews::Welcomed(_) | LinkNews::Unsupported => {
                self.blocks.on_tcp_response(context, addr);
                self.decline(context, addr, DECLINED_FOR);
            }
            LinkNews::Frames(batch) => self.outbound.on_confirmed(context, addr, batch.confirmed),
            LinkNews::Hello { .. } | LinkNews::Progress => {}
        }
    }

    /// The application has answered a question of `allow_tcp_ping`, which may not be one of this part.
    pub(crate) fn on_reply(&mut self, context: &mut Context, id: AskId, is_allowed: bool) {
        let Some(addr) = self.outbound.on_reply(context, id, is_allowed) else { return };
        self.is_dirty = true;
        if !is_allowed {
            self.decline(context, addr, CONSENT_FOR);
        }
    }

    fn decline(&mut self, context: &mut Context, addr: SocketAddr, time: Duration) {
        self.blocks.keep_on_udp(addr, context.now() + time);
        self.outbound.retire(context, addr);
    }

    /// An exchange has ended or was closed. It may not be a tunnel.
    pub(crate) fn on_end(&mut self, context: &mut Context, id: ExchangeId) {
        self.is_dirty |= self.inbound.on_end(id) || self.outbound.on_end(context, id);
    }

    /// The keys or the labels have changed. A connection keeps those with which it began, so it must not outlast them.
    pub(crate) fn on_layers_changed(&mut self, context: &mut Context) {
        self.is_dirty = true;
        self.outbound.reconnect_all(context);
        self.inbound.close_revoked(context);
    }

    // Output

    pub(crate) fn on_timer(&mut self) {
        self.is_dirty = true;
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.is_dirty
    }

    /// Does what has become due or possible. The datagrams of one turn of the driver share a frame.
    pub(crate) fn flush(&mut self, context: &mut Context) {
        self.is_dirty = false;
        if self.blocks.take_survey() {
            self.survey(context);
        }
        for (addr, name) in self.blocks.advance_trials(context) {
            if self.outbound.connect(context, addr, name) {
                self.blocks.on_tcp_response(context, addr);
            }
        }
        self.is_dirty |= self.blocks.is_survey_due();
        let due = self.blocks.review(context).min(self.outbound.flush(context, &mut self.inputs));
        // The timer is only moved forward, because setting the driver's timer costs a system call.
        if due < context.timers.get(Timer::Tunnels).unwrap_or(Time::FAR) {
            context.timers.set(due, Timer::Tunnels);
        }
    }

    /// Tests the members on other hosts, so that neither side has to wait for its next probe of the other. Those that
    /// count as blocked already learn of it from a tunnel. A pool with more such members than tunnels leaves it to the probes.
    fn survey(&mut self, context: &mut Context) {
        if self.blocks.has_all_hosts() {
            context.swim.greet_pending_again();
        }
        let live = context.swim.roster().iter().filter(|record| record.state.is_live());
        let addresses = live.map(|record| record.node.addr.socket_addr());
        let elsewhere: Vec<_> = addresses.filter(|addr| !context.is_own_host(addr.ip())).collect();
        if elsewhere.len() > self.outbound.allowed() {
            return;
        }
        for addr in elsewhere {
            let Some(name) = self.receiver(context, addr, &Body::Gossip) else { continue };
            if self.blocks.wants_tunnel(context, addr) && self.blocks.note_use(context, addr) {
                self.outbound.connect(context, addr, name);
            } else if !self.blocks.contains(addr) {
                self.blocks.begin_trial(context, addr, name);
            }
        }
    }

    pub(crate) fn poll_input(&mut self) -> Option<(ExchangeId, LinkInput)> {
        self.inputs.pop_front()
    }

    /// Whether datagrams may arrive as frames.
    pub(crate) fn has_inbound(&self) -> bool {
        self.inbound.len() > 0
    }

    pub(crate) fn fill_gauges(&self, stats: &mut Stats) {
        stats.tunnels_outbound = self.outbound.connections() as u64;
        stats.tunnels_inbound = self.inbound.len() as u64;
        stats.tunnel_bytes = self.outbound.bytes() as u64;
    }
}

/// Whatever turns off TCP pings of a node turns off its tunnel too. `outbound.rs` asks the application.
fn allows_tunnel(context: &Context, name: &NodeName) -> bool {
    !context.config.disable_tcp_pings && context.allows_tcp_ping(name)
}
