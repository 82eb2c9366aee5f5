//! Sends this node's writes over TCP while it writes too fast for datagrams.
//!
//! Each receiver has one batch on its way at a time, so a slow one delays no other. Nothing is repeated: comparisons
//! bring the entries to members that were left out, or that fell too far behind.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::format::{EntryBatch, MapMessage, MapResponse};
use super::streams::{open, say};
use crate::base::ids::ExchangeId;
use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::api::action::Action;
use crate::pool::api::map_entry::MapEntry;
use crate::pool::context::{Context, HashRange};

/// In a larger pool, the other members fetch the entries from these.
const RECEIVERS_MAX: usize = 16;

/// The oldest entries are dropped from a queue that has more bytes than this.
const QUEUED_MAX: usize = 8 << 20;

/// The entries of a batch. A member may have to merge one from each writer before it answers a ping.
const BATCH: usize = 256;

/// The pause between two batches for a receiver, unless the second one is full.
const PAUSE: Duration = Duration::from_millis(10);

/// More writes than this within a pause cost less in batches than in datagrams.
const BURST: usize = 32;

/// A writer on a busy host is often interrupted, so a burst outlasts its writes by this time.
const BURST_LASTS: Duration = Duration::from_millis(100);

/// How long a receiver's connection stays open without a batch.
const IDLE_MAX: Duration = Duration::from_secs(1);

/// How often missing receivers are replaced.
const CHOICE_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct BulkWrites {
    queue: WriteQueue,
    receivers: BTreeMap<ExchangeId, BulkReceiver>,
    next_choice: Time,
    recent_writes: usize,
    counted_until: Time,
    burst_until: Time,
}

/// Entries that some receiver hasn't been sent yet. They are numbered in the order of the writes.
#[derive(Debug, Default)]
struct WriteQueue {
    entries: VecDeque<MapEntry>,
    first: u64,
    /// The number of the first entry that no receiver has been sent. New receivers begin there.
    unsent: u64,
    bytes: usize,
}

#[derive(Debug)]
struct BulkReceiver {
    name: NodeName,
    /// The number of the first entry that it hasn't been sent.
    next: u64,
    sent: Time,
    /// It hasn't responded to the last batch.
    is_busy: bool,
}

impl WriteQueue {
    fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    fn has_unsent(&self) -> bool {
        self.unsent.max(self.first) < self.end()
    }

    fn drop_first(&mut self) {
        if let Some(entry) = self.entries.pop_front() {
            self.first += 1;
            self.bytes -= entry.size();
        }
    }

    /// A batch that begins at the number `from`, or at the oldest entry. Also returns the number that follows it.
    fn batch(&mut self, from: u64) -> (MapMessage, u64) {
        let from = from.max(self.first);
        let mut batch = EntryBatch::default();
        batch.fill(self.entries.range((from - self.first) as usize..).take(BATCH).cloned());
        let next = from + batch.entries.len() as u64;
        self.unsent = self.unsent.max(next);
        (MapMessage::Entries(HashRange::NONE, batch.entries), next)
    }
}

impl BulkReceiver {
    /// When it gets its next batch, or its connection is closed.
    fn due(&self, queue: &WriteQueue) -> Time {
        match queue.end() - self.next.max(queue.first) {
            _ if self.is_busy => Time::FAR,
            0 => self.sent + IDLE_MAX,
            waiting if waiting < BATCH as u64 => self.sent + PAUSE,
            _ => self.sent,
        }
    }
}

impl BulkWrites {
    pub(super) fn add(&mut self, entry: MapEntry) {
        self.queue.bytes += entry.size();
        self.queue.entries.push_back(entry);
        while self.queue.bytes > QUEUED_MAX {
            self.queue.drop_first();
        }
    }

    /// Counts a write. Returns whether it is part of a burst, in a pool so small that batches reach every member.
    pub(super) fn claims_write(&mut self, context: &Context) -> bool {
        if context.now() >= self.counted_until {
            self.counted_until = context.now() + PAUSE;
            self.recent_writes = 0;
        }
        self.recent_writes += 1;
        if self.recent_writes > BURST {
            self.burst_until = context.now() + BURST_LASTS;
        }
        let is_burst = context.now() < self.burst_until || self.queue.has_unsent();
        is_burst && (1..=RECEIVERS_MAX).contains(&context.peers.with_map().len())
    }

    /// Sends the batches that are due, and returns when to call it again.
    pub(super) fn advance(&mut self, context: &mut Context, rng: &mut Rng) -> Time {
        let now = context.now();
        if self.queue.has_unsent() && now >= self.next_choice && !context.swim.has_left() {
            self.next_choice = now + CHOICE_INTERVAL;
            self.add_receivers(context, rng);
        }
        self.receivers.retain(|&id, receiver| {
            if now < receiver.due(&self.queue) {
                return true;
            }
            if receiver.next.max(self.queue.first) == self.queue.end() {
                context.act(Action::Finish { id });
                return false;
            }
            let (batch, next) = self.queue.batch(receiver.next);
            say(context, id, &receiver.name, &batch);
            receiver.next = next;
            receiver.sent = now;
            receiver.is_busy = true;
            true
        });
        let needed = self.receivers.values().map(|receiver| receiver.next).min();
        while self.queue.first < needed.unwrap_or_else(|| self.queue.end()) {
            self.queue.drop_first();
        }
        if self.receivers.is_empty() {
            self.queue.entries.shrink_to_fit();
        }
        self.receivers.values().map(|receiver| receiver.due(&self.queue)).min().unwrap_or(Time::FAR)
    }

    fn add_receivers(&mut self, context: &mut Context, rng: &mut Rng) {
        let now = context.now();
        let unsent = self.queue.unsent;
        context.peers.refresh(now, &context.swim);
        for node in context.peers.with_map().sample(rng, RECEIVERS_MAX) {
            let is_receiver = self.receivers.values().any(|receiver| receiver.name == node.name);
            if !is_receiver && self.receivers.len() < RECEIVERS_MAX {
                let (batch, next) = self.queue.batch(unsent);
                let id = open(context, &node, &batch, context.config.tcp_timeout);
                self.receivers
                    .insert(id, BulkReceiver { name: node.name.clone(), next, sent: now, is_busy: true });
            }
        }
    }

    /// Returns whether the connection stays open for another batch.
    pub(super) fn on_response(&mut self, id: ExchangeId, response: Option<&MapResponse>) -> bool {
        if let Some(receiver) = self.receivers.get_mut(&id)
            && let Some(MapResponse::Merged) = response
        {
            receiver.is_busy = false;
            return true;
        }
        self.on_end(id);
        false
    }

    /// Returns whether the connection was a receiver's.
    pub(super) fn on_end(&mut self, id: ExchangeId) -> bool {
        self.receivers.remove(&id).is_some()
    }
}
