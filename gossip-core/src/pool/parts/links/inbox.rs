//! Passes the reliable messages that have arrived to the application, in order, and lets the others wait.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use tracing::debug;

use crate::base::ids::ExchangeId;
use crate::base::queue_map::QueueMap;
use crate::base::time::Time;
use crate::pool::api::action::Action;
use crate::pool::api::stats::Stats;
use crate::pool::exchange::{Refusal, Verdict};
use crate::pool::parts::links::arrival::{Arrival, CallSource, LinkResult};
use crate::pool::parts::links::output::Env;
use crate::pool::parts::links::shares::Shares;
use crate::wire::link::Status;

/// How many messages the application has at a time. Further ones wait.
const DELIVERED_MAX: usize = 256;

/// Messages wait at their senders once the inbox holds this multiple of its limit.
pub const DEFERRING_FACTOR: usize = 2;

/// The same for the messages of a link that holds little.
pub const MODEST_DEFERRING_FACTOR: usize = 8;

/// An application that reads nothing for this long has stopped reading, so messages no longer wait for room.
pub(crate) const READS_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Inbox {
    /// The messages that the application has.
    delivered: QueueMap<ExchangeId, Delivered>,
    waiting: VecDeque<Arrival>,
    /// The bytes of both, for each link.
    memory: Shares<Option<u64>>,
    /// Since when the application has had messages without finishing one.
    unread_since: Time,
}

#[derive(Debug)]
struct Delivered {
    source: CallSource,
    deadline: Time,
    bytes: usize,
}

impl Inbox {
    pub(super) fn new(limit: usize) -> Self {
        Self {
            delivered: QueueMap::default(),
            waiting: VecDeque::new(),
            memory: Shares::new(limit),
            unread_since: Time::ZERO,
        }
    }

    /// Whether a message of this length must wait at its sender. Each link has a window, so it takes many senders.
    pub(super) fn defers(&self, now: Time, link: u64, len: usize) -> bool {
        let is_modest = self.memory.is_modest(&Some(link), len);
        let most = self.memory.limit() * if is_modest { MODEST_DEFERRING_FACTOR } else { DEFERRING_FACTOR };
        self.memory.total() >= most && !self.refuses(now)
    }

    fn refuses(&self, now: Time) -> bool {
        self.memory.total() >= self.memory.limit() && now >= self.unread_since + READS_WITHIN
    }

    pub(super) fn on_message(&mut self, env: &mut Env<'_>, message: Arrival) {
        env.context.stats.messages_received += 1;
        if self.delivered.is_empty() {
            self.unread_since = env.context.now();
        }
        if self.refuses(env.context.now()) {
            return end_message(env, message.source, Err(Refusal::QueueFull));
        }
        self.memory.add(message.source.link(), message.bytes());
        self.waiting.push_back(message);
        self.deliver_waiting(env);
    }

    /// Delivers waiting messages while there is room, and drops those whose senders have given up. Returns when the
    /// next one expires.
    pub(super) fn deliver_waiting(&mut self, env: &mut Env<'_>) -> Time {
        while let Some(first) = self.waiting.front() {
            let has_expired = first.deadline < env.context.now();
            if !has_expired && self.delivered.len() >= DELIVERED_MAX {
                return first.deadline + Duration::from_millis(1);
            }
            let bytes = first.bytes();
            let Some(Arrival { source, deadline, message, .. }) = self.waiting.pop_front() else { break };
            if has_expired {
                self.memory.subtract(source.link(), bytes);
                end_message(env, source, Err(Refusal::Expired));
            } else {
                let id = ExchangeId(env.context.next_id());
                self.delivered.insert(id, Delivered { source, deadline, bytes });
                env.context.act(Action::Deliver { id, message });
            }
        }
        debug_assert_eq!(self.delivered.is_empty(), self.memory.total() == 0);
        self.waiting.shrink_to(DELIVERED_MAX / 16);
        Time::FAR
    }

    /// Returns false if `id` isn't a message of a link.
    pub(super) fn on_verdict(&mut self, env: &mut Env<'_>, id: ExchangeId, verdict: Verdict) -> bool {
        let Some(message) = self.delivered.remove(&id) else { return false };
        self.memory.subtract(message.source.link(), message.bytes);
        self.unread_since = env.context.now();
        end_message(env, message.source, verdict);
        self.deliver_waiting(env);
        true
    }

    pub(super) fn deadline(&self, id: ExchangeId) -> Option<Time> {
        self.delivered.get(&id).map(|message| message.deadline)
    }

    /// The links whose messages the application has.
    pub(super) fn links(&self) -> impl Iterator<Item = u64> {
        self.delivered.values().filter_map(|message| message.source.link())
    }

    pub(super) fn fill_gauges(&self, stats: &mut Stats) {
        stats.messages_open += (self.delivered.len() + self.waiting.len()) as u64;
        stats.call_bytes_inbound += self.memory.total() as u64;
    }
}

fn end_message(env: &mut Env<'_>, source: CallSource, verdict: Verdict) {
    let result = match verdict {
        Ok(()) => {
            env.context.stats.messages_taken += 1;
            LinkResult { status: Status::Done, data: Bytes::new(), request: None }
        }
        Err(refusal) => {
            debug!(%refusal, "a message was not taken");
            env.context.stats.messages_not_taken += 1;
            LinkResult::not_taken(refusal)
        }
    };
    env.output.results.push_back((source, result));
}
