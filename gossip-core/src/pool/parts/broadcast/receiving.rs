//! Received relayed messages: delivery, forwarding, digests, and the requests that repair losses.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use tracing::debug;

use super::digest::{Digest, ENTRIES_MAX, ENTRY_OVERHEAD, Id};
use super::envelope::{Envelope, MARK, RelayedBody, Section};
use super::message_store::{MESSAGES_MAX, StoredMessage, within};
use super::outbox::RelayPacket;
use super::requests::MISSING_MAX;
use super::table::{SenderRow, Sighting};
use super::{Broadcast, boot_id_of, message_for, stored_among, takes_part};
use crate::base::addr::Target;
use crate::base::time::Time;
use crate::pool::api::action::{Origin, UserMessage};
use crate::pool::context::{Context, HashRange, Packer};
use crate::swim::effect::Body;
use crate::swim::node::State;
use crate::swim::roster::Record;
use crate::wire::limits::COMPOUND_PART_OVERHEAD;
use crate::wire::message::{MessageType, feature};
use crate::wire::push_pull::RemoteState;

/// Bytes of messages that answer one request.
const ANSWER_MAX: usize = 32 << 10;

/// Most bytes of a digest in a push/pull, and of the messages that go with it.
pub(super) const SECTION_PART: usize = 24 << 10;

/// How a message arrived.
#[derive(Debug, Clone, Copy)]
pub(super) struct Transport {
    pub(super) from: SocketAddr,
    pub(super) at: Time,
    /// The earliest time at which it is known to have existed.
    pub(super) existed: Time,
    /// If it arrived over TCP: whether it was encrypted. For datagrams the machine fills this in.
    pub(super) in_stream: Option<bool>,
    pub(super) range: HashRange,
}

impl Broadcast {
    /// Handles a user message in a datagram, which may be a relay envelope. Returns the message for the application, if
    /// there is one.
    pub(crate) fn on_message(
        &mut self,
        context: &mut Context,
        at: Time,
        from: SocketAddr,
        payload: &[u8],
    ) -> Option<UserMessage> {
        let pool = context.config.id;
        let known = context.peer_at(from);
        // A member that is known not to support relayed broadcasts did not mean one.
        let is_plain = known.is_some_and(|(_, understands)| !understands)
            && !context.record_at(from).is_some_and(Record::is_stripped);
        if is_plain || !takes_part(context) || !Envelope::is_marked(payload) {
            let sender = known.map(|(node, _)| node.name.clone());
            let bytes = Bytes::copy_from_slice(payload);
            let (reliable, encrypted, origin) = (false, false, None);
            return Some(UserMessage { pool, bytes, from, sender, reliable, encrypted, at, origin });
        }
        let is_known = known.is_some();
        match Envelope::decode(payload) {
            // If it is recent, a digest will list it.
            Some(Envelope::Message(Some(boot_id), ..)) if boot_id != context.swim.start() as u32 => {
                context.stats.relay_dropped += 1
            }
            Some(Envelope::Message(_, range, body)) => {
                let transport = Transport { from, at, existed: at, in_stream: None, range };
                return self.on_relayed(context, transport, body);
            }
            Some(Envelope::Digest(digest)) if digest.asks_about.is_some() => {
                self.send_receipt(context, from, &digest);
            }
            Some(Envelope::Receipt(digest)) => {
                self.on_receipt(context, from, &digest);
            }
            Some(Envelope::Digest(digest)) if is_known => {
                self.on_digest(context, from, &digest);
            }
            Some(Envelope::Request(digest)) if is_known => {
                self.on_request(context, from, &digest);
            }
            // From non-members, these are ignored.
            Some(Envelope::Digest(_) | Envelope::Request(_)) => {}
            None => on_invalid(context, from),
        }
        None
    }

    pub(super) fn on_relayed(
        &mut self,
        context: &mut Context,
        transport: Transport,
        bytes: &[u8],
    ) -> Option<UserMessage> {
        let Some(body) = RelayedBody::decode(bytes) else {
            on_invalid(context, transport.from);
            return None;
        };
        context.stats.relay_received += 1;
        let (id, now) = (body.id, context.now());
        let is_own = id.instance == self.instance;
        let is_new_value = !is_own && !body.name.is_empty() && self.table.lacks(id);
        if is_new_value && !is_listed(context, body.origin, id.instance) {
            // Either the message is old, or the member has restarted unnoticed. Its gap stays open.
            context.swim.check_reported_boot_id(body.origin, boot_id_of(id.instance));
            context.stats.relay_superseded += 1;
            self.wanted.remove(&id.instance);
            self.table.raise(now, id, None);
            // Large pools store messages for longer, but that doesn't help one that has arrived and is refused.
            if self.table.missing_since(id).is_some_and(|since| now.since(since) > stored_among(context, 1)) {
                self.table.drop_up_to(id, transport.existed);
            }
            self.note_gaps(context, transport.from);
            return None;
        }
        let before = self.table.row(id.instance).copied();
        let sighting = if is_own { Sighting::Repeated } else { self.table.insert(now, id) };
        match sighting {
            Sighting::New => self.on_new_number(context, &body, before),
            Sighting::Repeated => {
                context.stats.relay_duplicates += 1;
                // It may have arrived as a repair, in which case the members in the range still need it.
                self.forward_once(context, transport.range, id, body.origin);
                return None;
            }
            Sighting::TableFull => {
                context.stats.relay_dropped += 1;
                self.lose(context);
                return None;
            }
        }
        let was_asked_for = self.wanted_for(id).is_some_and(|wanted| {
            wanted.tries = 0;
            wanted.was_requested
        });
        context.stats.relay_repaired += u64::from(was_asked_for || transport.in_stream.is_some());
        let kept = Bytes::copy_from_slice(bytes);
        let (replace_key, existed) = (kept.slice(body.replace_key()), transport.existed);
        let is_latest = self.store(
            context,
            id,
            StoredMessage { body: kept.clone(), existed, replace_key, is_forwarded: false },
        );
        self.note_gaps(context, transport.from);
        if !is_latest {
            context.stats.relay_superseded += 1;
            return None;
        }
        self.forward_once(context, transport.range, id, body.origin);
        let origin = Origin {
            node: context.swim.roster().name(body.origin),
            instance: id.instance,
            sequence: id.sequence,
            name: Bytes::copy_from_slice(body.name),
        };
        Some(UserMessage {
            pool: context.config.id,
            bytes: kept.slice(kept.len() - body.payload.len()..),
            from: transport.from,
            sender: context.peer_at(transport.from).map(|(node, _)| node.name.clone()),
            reliable: false,
            encrypted: transport.in_stream.unwrap_or_default(),
            at: transport.at,
            origin: Some(origin),
        })
    }

    /// Handles the gap that a new message may have opened. `before` is the row as it was.
    fn on_new_number(&mut self, context: &mut Context, body: &RelayedBody<'_>, before: Option<SenderRow>) {
        let unstored = Id { sequence: body.id.sequence.saturating_sub(MESSAGES_MAX as u64), ..body.id };
        // This node has fallen further behind than any member can store. Named messages may have been replaced.
        if let Some(row) = before
            && row.dropped < row.highest
            && row.highest < unstored.sequence
            && body.name.is_empty()
        {
            self.table.drop_up_to(unstored, context.now());
        }
    }

    /// Forwards a message to the members of a range, once.
    fn forward_once(&mut self, context: &mut Context, range: HashRange, id: Id, origin: &[u8]) {
        if range.is_empty() || !self.store.mark_forwarded(id) {
            return;
        }
        let Some(body) = self.store.body(id).cloned() else { return };
        context.peers.refresh(context.now(), &context.swim);
        let shares = context.peers.relaying().share_range(range, origin);
        self.forward(context, shares, &body);
    }

    /// Reads a digest. Missing messages will be requested from the member at `from`, unless this node has left.
    fn on_digest(&mut self, context: &mut Context, from: SocketAddr, digest: &Digest) {
        self.on_listed(context, from, digest);
        if context.swim.has_announced_leave() {
            return;
        }
        let now = context.now();
        // A member that reads a request late takes the join for later than it was. Then this node asks again.
        let age = digest.member_age.unwrap_or_else(|| now.since(self.member_since));
        for &last in &digest.join_marks {
            self.skip_if_before_join(context, last, age);
        }
        let own = self.instance;
        for entry in digest.entries.iter().filter(|entry| entry.instance != own) {
            let Some(last) = entry.ids().last() else { continue };
            self.table.raise(now, last, None);
            if let Some(first) = entry.ids().find(|id| self.table.lacks(*id)) {
                self.want(context, from, first, last.sequence);
                self.note_gaps(context, from);
            }
        }
    }

    fn on_request(&mut self, context: &mut Context, from: SocketAddr, digest: &Digest) {
        // A member puts one request into a datagram.
        let asked = Some((from, context.now()));
        if std::mem::replace(&mut self.asked, asked) == asked {
            return on_invalid(context, from);
        }
        if let Some(member) = self.delivery.as_mut().and_then(|delivery| delivery.asked.get_mut(&from)) {
            member.silent_rounds = 0;
        }
        self.answer(context, from, digest);
    }

    /// Sends the messages that the member at `from` lacks, and says which it may not have, because they were sent
    /// before it joined. Returns the first message that it sent.
    pub(super) fn answer(&mut self, context: &mut Context, from: SocketAddr, digest: &Digest) -> Option<Id> {
        let (node, _) = context.peer_at(from)?;
        let crc = node.understands(5);
        let node = node.clone();
        let ids = || digest.ids().take(MISSING_MAX);
        let age = digest.member_age.unwrap_or(Duration::MAX);
        let before = self.store.before(context.now(), age, ids());
        if !before.is_empty() {
            let last = before.iter().map(|(&instance, &sequence)| Id { instance, sequence });
            let youngest = last.clone().filter_map(|id| self.store.age(context.now(), id)).min();
            let marks = Digest { member_age: youngest, join_marks: last.collect(), ..Digest::default() };
            self.push(context, from, crc, RelayPacket::of(&Envelope::Digest(marks)));
        }
        let mut fits = within(ANSWER_MAX);
        let mut first = None;
        for id in ids().filter(|id| before.get(&id.instance).is_none_or(|last| id.sequence > *last)) {
            let Some(body) = self.store.body(id).cloned() else { continue };
            if !fits(body.len()) {
                break;
            }
            first.get_or_insert(id);
            self.push(context, from, crc, message_for(context, &node, HashRange::NONE, body));
        }
        first
    }

    /// Adds a digest to a datagram for `to`, using at most a quarter of it. Gossip lists new messages; pings list all
    /// messages in turn.
    pub(crate) fn add_digest(
        &mut self,
        context: &mut Context,
        packer: &mut Packer,
        to: SocketAddr,
        body: &Body,
    ) {
        let is_due = match body {
            Body::Gossip => self.store.has_news(),
            // Even if nothing is stored, a loss may be waiting to be reported.
            Body::Ping { .. } => true,
            _ => false,
        };
        if !is_due {
            return;
        }
        // Even if no member understands digests: otherwise a message that is never listed would stay new for ever.
        self.expire(context);
        self.find_returns(context);
        if self.store.len() == 0 || !context.peer_at(to).is_some_and(|(_, understands)| understands) {
            return;
        }
        let framing = COMPOUND_PART_OVERHEAD + 1 + MARK.len() + 1;
        let room = (context.packet_room() / 4).saturating_sub(framing).min(ENTRIES_MAX * ENTRY_OVERHEAD);
        let entries = match body {
            Body::Gossip => self.store.list_news(room),
            _ => self.store.list_all(room),
        };
        if !entries.is_empty() {
            packer.add(|out| {
                out.push(MessageType::User as u8);
                Envelope::Digest(Digest::of(entries)).write(out);
            });
        }
    }

    /// The relay part of a push/pull that this node begins.
    pub(crate) fn section_for(&mut self, context: &mut Context, to: &Target, join: bool) -> Bytes {
        let record = to.name.as_ref().and_then(|name| context.swim.roster().get(name.as_bytes()));
        let understands = record.is_some_and(|record| record.relays());
        // The response would contain messages that this node must not receive.
        let is_pointless = join || !understands || context.swim.has_announced_leave();
        if is_pointless || !takes_part(context) {
            return Bytes::new();
        }
        let boot_id = record.map_or(0, |record| record.boot_id);
        let mut section = self.section(context, None);
        section.bodies = self.bodies_for_stream(to.addr);
        if !section.bodies.is_empty() {
            section.digest.receiver = (boot_id != 0).then_some(boot_id);
        }
        section.encode()
    }

    /// The relay part of this node's response. Go nodes don't pass on feature bits, so a peer that sends any runs this
    /// library.
    pub(crate) fn section_answering(&mut self, context: &mut Context, remote: &RemoteState) -> Bytes {
        let understands = !remote.relay.is_empty()
            || remote.join && remote.nodes().any(|record| record.features & feature::RELAY != 0);
        if !understands || !takes_part(context) {
            return Bytes::new();
        }
        let section = Section::decode(&remote.relay);
        let mut answer = self.section(context, section.as_ref().map(|section| &section.digest));
        let receiver = remote.sender().filter(|peer| peer.boot_id != 0 && !answer.bodies.is_empty());
        answer.digest.receiver = receiver.map(|peer| peer.boot_id);
        answer.encode()
    }

    /// The relay part of a push/pull. An answer has the messages that are not in `remote`.
    fn section(&mut self, context: &mut Context, remote: Option<&Digest>) -> Section {
        // An isolated node sends no pings, so it may still store messages that were replaced long ago.
        self.expire(context);
        let digest = Digest {
            member_age: Some(self.member_age(context)),
            checksum: Some(self.table.checksum()).filter(|sum| *sum != 0),
            ..Digest::of(self.store.list_all(SECTION_PART))
        };
        let bodies = remote.map_or_else(Vec::new, |remote| {
            let since = remote.member_age.map_or(Time::ZERO, |age| context.now() - age);
            self.store.bodies(SECTION_PART, since, &remote.entries)
        });
        Section { name: context.swim.name().clone(), digest, bodies }
    }

    pub(super) fn member_age(&self, context: &Context) -> Duration {
        context.now().since(self.member_since)
    }

    /// Reads the relay part of a push/pull, after its members are merged. Returns the messages for the application.
    pub(crate) fn on_section(
        &mut self,
        context: &mut Context,
        state: &RemoteState,
        joined: bool,
    ) -> Vec<UserMessage> {
        // A node that has only reached its own address is still a newcomer.
        if state.sender().is_some_and(|sender| *sender.name == *context.swim.name().as_bytes()) {
            return Vec::new();
        }
        let relay = &state.relay;
        // It also remains one if the other node has left and lists no member.
        self.is_newcomer = self.is_newcomer
            && !state.nodes().any(|record| {
                State::from_wire(record.state).is_some_and(State::is_live)
                    && *record.name != *context.swim.name().as_bytes()
            });
        if !takes_part(context) || relay.is_empty() {
            return Vec::new();
        }
        let Some(mut section) = Section::decode(relay) else {
            context.stats.relay_invalid += 1;
            return Vec::new();
        };
        let Some(record) = context.swim.roster().get(section.name.as_bytes()) else { return Vec::new() };
        let from = record.node.addr.socket_addr();
        let (compares, at) = (record.compares_broadcasts(), context.now());
        let has_same_rows = section.digest.checksum.unwrap_or(0) == self.table.checksum();
        if !has_same_rows && (joined || at.since(self.table.changed()) >= self.pace.period()) {
            self.compare_all(context, from);
        }
        let names_receiver = state.sender().is_some_and(|peer| peer.boot_id != 0);
        if names_receiver && section.digest.receiver != Some(context.swim.start()) {
            context.stats.relay_dropped += section.bodies.drain(..).count() as u64;
        }
        if !section.bodies.is_empty() {
            context.peers.refresh(context.now(), &context.swim);
        }
        let transport =
            Transport { from, at, existed: at, in_stream: Some(relay.is_encrypted), range: HashRange::NONE };
        let bodies = section.bodies.iter();
        let messages = bodies.filter_map(|body| self.on_relayed(context, transport, body)).collect();
        // A seed's digest doesn't say which messages preceded the join. Its comparison does, unless a Go node has stripped
        // the seed's record.
        if !joined || !compares {
            self.on_digest(context, from, &section.digest);
        }
        self.on_stream_response(context, from, &section.digest);
        messages
    }
}

/// Whether `instance` is the process that the member table last listed as `origin`, or the table can't tell.
fn is_listed(context: &Context, origin: &[u8], instance: u64) -> bool {
    let boot_id = context.swim.roster().last_known(origin).map_or(0, Record::last_boot_id);
    boot_id == 0 || boot_id == boot_id_of(instance)
}

pub(super) fn on_invalid(context: &mut Context, from: SocketAddr) {
    context.stats.relay_invalid += 1;
    debug!(%from, "invalid relayed broadcast");
}
