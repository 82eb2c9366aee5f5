//! The datagrams of the map: new entries along the tree of relayed broadcasts, and totals.

use std::net::SocketAddr;
use std::sync::Arc;

use tracing::debug;

use super::SharedMap;
use super::format::{ENTRY_HEAD, MapMessage, TOTAL_LEN};
use super::rules::EntryFate;
use crate::base::ids::ExchangeId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::map_entry::MapEntry;
use crate::pool::context::{Context, HashRange, Packer, Share};
use crate::swim::node::Node;
use crate::wire::limits::{COMPOUND_OVERHEAD, COMPOUND_PART_OVERHEAD};
use crate::wire::message::MessageType;

/// The most entries in a datagram. Its receiver may forward each of them to eight members.
const ENTRIES_EACH: usize = 8;

/// Datagrams that forwarding may cause for one input. The pace limits those of own writes.
const OUTBOX_MAX: usize = 8 * ENTRIES_EACH;

/// A datagram that waits to be sent.
#[derive(Debug)]
pub(super) struct MapDatagram {
    to: Arc<Node>,
    messages: Vec<MapMessage>,
    /// The size of the messages as the parts of a compound.
    bytes: usize,
}

impl SharedMap {
    /// Sends an entry of this node to all members. If the node writes too fast for datagrams, it uses TCP.
    pub(super) fn spread(&mut self, context: &mut Context, entry: &MapEntry) {
        context.peers.refresh(context.now(), &context.swim);
        if !self.bulk.claims_write(context) && self.pace.spend(context.now(), entry.cost()) {
            let shares = context.peers.with_map().share_all(&mut self.rng);
            self.forward(context, shares, entry);
        } else {
            context.stats.map_deferred += 1;
            self.bulk.add(entry.clone());
        }
    }

    pub(super) fn on_entries(&mut self, context: &mut Context, range: HashRange, entries: &[MapEntry]) {
        for entry in entries {
            if self.merge(context, entry) == EntryFate::New && !range.is_empty() {
                context.peers.refresh(context.now(), &context.swim);
                let shares = context.peers.with_map().share_range(range, entry.writer());
                if self.outbox.len() + shares.len() <= OUTBOX_MAX {
                    self.forward(context, shares, entry);
                } else {
                    context.stats.map_deferred += 1;
                }
            }
        }
    }

    pub(super) fn forward(&mut self, context: &mut Context, shares: Vec<Share>, entry: &MapEntry) {
        for Share { to, range } in shares {
            let message = MapMessage::Entries(range, vec![entry.clone()]);
            if ENTRY_HEAD + entry.size() > context.packet_room() {
                self.push(context, &to, &message);
            } else {
                self.post(context, to, message, ENTRY_HEAD + entry.size());
            }
        }
    }

    /// Adds a message of `len` bytes to a recent datagram for the same member, or to a new one.
    fn post(&mut self, context: &Context, to: Arc<Node>, message: MapMessage, len: usize) {
        let bytes = COMPOUND_PART_OVERHEAD + len;
        let has_room = |datagram: &&mut MapDatagram| {
            datagram.messages.len() < ENTRIES_EACH && datagram.bytes + bytes <= context.packet_room()
        };
        let mut recent = self.outbox.iter_mut().rev().take(OUTBOX_MAX);
        match recent.find(|datagram| Arc::ptr_eq(&datagram.to, &to)).filter(has_room) {
            Some(datagram) => {
                datagram.messages.push(message);
                datagram.bytes += bytes;
            }
            None => {
                let bytes = COMPOUND_OVERHEAD + bytes;
                self.outbox.push_back(MapDatagram { to, messages: vec![message], bytes });
            }
        }
    }

    pub(crate) fn on_datagram(&mut self, context: &mut Context, from: SocketAddr, bytes: &[u8]) {
        match MapMessage::decode(context.now(), context.swim.name(), bytes) {
            Some(_) if context.swim.has_left() => {}
            Some(MapMessage::Entries(range, entries)) => self.on_entries(context, range, &entries),
            Some(MapMessage::Total(total)) => self.on_total(context, from, total),
            _ => {
                context.stats.map_invalid += 1;
                debug!(%from, "a message of the shared map is malformed, or for another node");
            }
        }
    }

    fn on_total(&mut self, context: &mut Context, from: SocketAddr, total: u64) {
        if total == self.table.total() {
            self.history.on_confirmed(context.now());
        }
        if !self.totals.differs(context.now(), total) {
            // What this node has dropped may be gone everywhere.
            self.must_advance |= self.overflow.take_if(|overflow| overflow.until <= context.now()).is_some();
            return;
        }
        let sender = context.peer_at(from).map(|(node, _)| Arc::clone(node));
        // Behind a NAT, datagrams don't come from the advertised address.
        if let Some(peer) = sender.or_else(|| self.random_members(context, 1).pop()) {
            self.totals.propose(context.now(), peer, total);
            self.must_advance = true;
        }
    }

    /// It is time for the periodic push/pull. If no total has arrived since the last one, only TCP may be working.
    pub(crate) fn on_push_pull(&mut self, context: &mut Context) {
        if !self.totals.take_arrived()
            && let Some(peer) = self.random_members(context, 1).pop()
        {
            self.totals.insist(context.now(), peer);
            self.must_advance = true;
        }
    }

    /// A member has responded to a TCP ping, so the datagram with the total may not have reached it.
    pub(crate) fn on_tcp_ack(&mut self, context: &mut Context, id: ExchangeId) {
        let Some(addr) = context.streams.get(&id).map(|stream| stream.peer) else { return };
        let peer = context.peer_at(addr).map(|(node, _)| Arc::clone(node));
        if let Some(peer) = peer.filter(|peer| takes_part(context, &peer.name)) {
            self.totals.insist(context.now(), peer);
            self.must_advance = true;
        }
    }

    pub(super) fn gossip_total(&mut self, context: &mut Context) {
        if self.load.is_none() {
            for to in self.random_members(context, context.config.gossip_nodes.max(1)) {
                self.post(context, to, MapMessage::Total(self.table.total()), TOTAL_LEN);
            }
        }
    }

    /// Adds the total to a ping of the member `to`. The total of a part of the map would only cause comparisons.
    pub(crate) fn add_total(&self, context: &Context, packer: &mut Packer, to: &NodeName) {
        let framing = COMPOUND_OVERHEAD + (packer.parts() + 1) * COMPOUND_PART_OVERHEAD;
        let fits = framing + packer.bytes() + TOTAL_LEN <= context.packet_room();
        if fits && self.load.is_none() && self.overflow.is_none() && takes_part(context, to) {
            pack(context.now(), to, &MapMessage::Total(self.table.total()), packer);
        }
    }

    /// Packs the next datagram, and returns where it goes.
    pub(crate) fn take_packet(&mut self, now: Time, packer: &mut Packer) -> Option<SocketAddr> {
        let MapDatagram { to, messages, .. } = self.outbox.pop_front()?;
        for message in &messages {
            pack(now, &to.name, message, packer);
        }
        Some(to.addr.socket_addr())
    }
}

fn takes_part(context: &Context, name: &NodeName) -> bool {
    context.swim.roster().get(name.as_bytes()).is_some_and(|record| record.has_map())
}

fn pack(now: Time, to: &NodeName, message: &MapMessage, packer: &mut Packer) {
    packer.add(|out| {
        out.push(MessageType::Map as u8);
        message.write(now, to, out);
    });
}
