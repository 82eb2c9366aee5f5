//! The kept connections on which entries travel when datagrams won't do.
//!
//! Each member has its own queue and one batch on its way at a time, so a slow member delays no other. Nothing is
//! repeated: comparisons bring the entries to a member that has fallen behind.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::format::{EntryBatch, MapMessage};
use crate::base::ids::ExchangeId;
use crate::base::name::NodeName;
use crate::base::small_map::{SmallMap, SmallMapExt};
use crate::base::time::Time;
use crate::pool::api::action::Action;
use crate::pool::api::map_entry::MapEntry;
use crate::pool::context::{Context, HashRange, Purpose, Share, target};
use crate::pool::exchange::Opening;
use crate::swim::node::Node;

/// The most connections. While more than half of them are in use, they close as soon as they are idle.
pub(super) const CONNECTIONS_MAX: usize = 64;
const IDLE_MAX: Duration = Duration::from_secs(1);

/// A member is far behind if an entry has waited this long for it, or if so many bytes wait.
const WAIT_MAX: Duration = Duration::from_secs(1);
const QUEUED_MAX: usize = 8 << 20;

/// An entry that is to be forwarded needs a round trip of its own, so only a member with a shorter queue gets one.
const FORWARDED_MAX: usize = 4;

/// The entries of a batch. A member may have to merge one from each writer before it answers a ping.
const BATCH: usize = 256;

/// The pause after a connection has failed.
const RETRY: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct KeptConnections(SmallMap<NodeName, (Arc<Node>, KeptConnection)>);

#[derive(Debug, Default)]
struct KeptConnection {
    id: Option<ExchangeId>,
    /// The entries, each with the time at which it was queued and the range to which the member forwards it.
    queue: VecDeque<(Time, HashRange, MapEntry)>,
    bytes: usize,
    sent: Time,
    /// The next batch isn't sent earlier. It is [`Time::FAR`] until the member has responded to the last one.
    ready: Time,
}

impl KeptConnections {
    /// Queues an entry for a member. Returns whether that will forward it to the range of the share.
    pub(super) fn add(&mut self, context: &mut Context, share: Share, entry: &MapEntry) -> bool {
        let (now, Share { to, range }) = (context.now(), share);
        if self.0.len() >= CONNECTIONS_MAX && !self.0.contains_key(&to.name) {
            context.stats.map_deferred += 1;
            return false;
        }
        let (_, kept) = self.0.entry(to.name.clone()).or_insert_with(|| (to, KeptConnection::default()));
        let is_silent = kept.ready == Time::FAR && now.since(kept.sent) > context.config.probe_timeout;
        let has_failed = kept.id.is_none() && kept.ready > now;
        let forwards = kept.queue.len() < FORWARDED_MAX && !is_silent && !has_failed;
        kept.queue.push_back((now, if forwards { range } else { HashRange::NONE }, entry.clone()));
        kept.bytes += entry.size();
        forwards
    }

    /// Sends the batches that are due, and returns when to call it again. A batch that isn't full follows the last one
    /// after a `pause`.
    pub(super) fn advance(&mut self, context: &mut Context, pause: Duration) -> Time {
        let now = context.now();
        let idle_max = if self.0.len() > CONNECTIONS_MAX / 2 { Duration::ZERO } else { IDLE_MAX };
        let mut next = Time::FAR;
        self.0.retain_mut(|_, (to, kept)| {
            if kept.bytes > QUEUED_MAX || kept.stale_at() <= now {
                context.stats.map_deferred += std::mem::take(&mut kept.queue).len() as u64;
                kept.bytes = 0;
            }
            if kept.due(pause, idle_max) <= now {
                if kept.queue.is_empty() {
                    kept.id.inspect(|&id| context.act(Action::Finish { id }));
                    return false;
                }
                kept.send(context, to);
            }
            next = next.min(kept.due(pause, idle_max)).min(kept.stale_at());
            true
        });
        next
    }

    /// A response has arrived on a connection that isn't a comparison's. Returns whether more entries wait for it.
    pub(super) fn on_response(&mut self, context: &mut Context, id: ExchangeId, is_merged: bool) -> bool {
        let Some((_, kept)) = self.0.values_mut().find(|(_, kept)| kept.id == Some(id) && is_merged) else {
            self.on_end(context.now(), id);
            context.act(Action::Finish { id });
            return false;
        };
        kept.ready = context.now();
        !kept.queue.is_empty()
    }

    pub(super) fn on_end(&mut self, now: Time, id: ExchangeId) {
        if let Some((_, kept)) = self.0.values_mut().find(|(_, kept)| kept.id == Some(id)) {
            kept.id = None;
            kept.ready = kept.ready.min(now + RETRY);
        }
    }

    /// The process that had this name has gone, or has been replaced.
    pub(super) fn close(&mut self, context: &mut Context, name: &NodeName) {
        self.0.remove(name).and_then(|(_, kept)| kept.id).inspect(|&id| context.close(id));
    }
}

impl KeptConnection {
    fn stale_at(&self) -> Time {
        self.queue.front().map_or(Time::FAR, |(queued, ..)| *queued + WAIT_MAX)
    }

    /// When it gets its next batch, or is closed.
    fn due(&self, pause: Duration, idle_max: Duration) -> Time {
        match self.queue.len() {
            0 => self.ready.max(self.sent + idle_max),
            1..BATCH if self.id.is_some() => self.ready.max(self.sent + pause),
            _ => self.ready,
        }
    }

    fn send(&mut self, context: &mut Context, to: &Node) {
        let range = self.queue.front().map_or(HashRange::NONE, |(_, range, _)| *range);
        let alike = self.queue.iter().take_while(|(_, other, _)| *other == range);
        let mut batch = EntryBatch::default();
        batch.fill(alike.take(if range.is_empty() { BATCH } else { 1 }).map(|(.., entry)| entry.clone()));
        self.bytes -= self.queue.drain(..batch.entries.len()).map(|(.., entry)| entry.size()).sum::<usize>();
        let message = MapMessage::Entries(range, batch.entries);
        match self.id {
            Some(id) => _ = say(context, id, &to.name, &message),
            None => self.id = Some(open(context, to, &message, context.config.tcp_timeout)),
        }
        (self.sent, self.ready) = (context.now(), Time::FAR);
    }
}

/// Sends another message on a connection whose last one has been answered. Returns its length in bytes.
pub(super) fn say(context: &mut Context, id: ExchangeId, to: &NodeName, message: &MapMessage) -> usize {
    let now = context.now();
    let ticket = context.next_ticket();
    let deadline = now + context.config.tcp_timeout + context.swim.extra_wait(now);
    let message = message.encode(now, to);
    let len = message.len();
    context.act(Action::Say { id, message, ticket, deadline });
    len
}

pub(super) fn open(context: &mut Context, to: &Node, message: &MapMessage, timeout: Duration) -> ExchangeId {
    let now = context.now();
    let opening = Opening::Map { message: message.encode(now, &to.name), ticket: context.next_ticket() };
    context.open(Purpose::Map, target(to), opening, now + timeout)
}
