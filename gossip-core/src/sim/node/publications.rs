//! The queues of a node's subscriptions.

use std::collections::BTreeMap;

use crate::base::time::Time;
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::publication_queue::{Owner, PublicationQueue};
use crate::pool::api::selection::{Progress, QueueAction};
use crate::sim::app::GuestEvent;
use crate::sim::network::fabric::Fabric;
use crate::sim::node::SimNode;
use crate::wire::publications::Publication;

/// An event of a subscription.
#[derive(Debug, Clone)]
pub enum Received {
    /// Like [`Event::Published`](crate::Event::Published).
    Publication(Publication),
    /// Like [`Event::PublicationsLost`](crate::Event::PublicationsLost).
    Lost,
}

/// The events of a subscription so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SubscriptionCounts {
    /// How many were queued.
    pub accepted: usize,
    /// How many of them were dropped because the queue was full.
    pub dropped: usize,
    /// How many are queued now.
    pub pending: usize,
}

#[derive(Debug, Default)]
pub(crate) struct SimQueues {
    feeds: BTreeMap<SubscriptionId, SimFeed>,
    /// A queue has the id of its first subscription.
    queues: BTreeMap<SubscriptionId, PublicationQueue<SubscriptionId>>,
    /// The queue that was read last, and when. Reads without anything between them stand for one call of a real program.
    last_read: Option<(SubscriptionId, Time)>,
}

#[derive(Debug)]
struct SimFeed {
    queue: SubscriptionId,
    progress: Progress,
    counts: SubscriptionCounts,
    /// The machine waits for the event at this position.
    awaited: Option<u64>,
}

impl Owner for SubscriptionId {
    fn id(&self) -> SubscriptionId {
        *self
    }

    fn origin(&self) -> u64 {
        0
    }
}

impl SimQueues {
    pub(crate) fn insert(&mut self, id: SubscriptionId, queue: SubscriptionId) {
        let (progress, counts) = Default::default();
        self.feeds.insert(id, SimFeed { queue, progress, counts, awaited: None });
    }

    /// Returns false if the subscription had already ended.
    pub(crate) fn remove(&mut self, id: SubscriptionId) -> bool {
        let Some(feed) = self.feeds.remove(&id) else { return false };
        let queue = self.queues.entry(feed.queue).or_default();
        queue.clear(id);
        if queue.len() == 0 && !self.feeds.contains_key(&feed.queue) {
            self.queues.remove(&feed.queue);
        }
        true
    }

    pub(super) fn progress(&self, id: SubscriptionId) -> Progress {
        let Some(feed) = self.feeds.get(&id) else { return Progress::ENDED };
        let busy_until = self.queues.get(&feed.queue).map_or(0, |queue| queue.credit.busy_until);
        Progress { busy_until: Time::from_nanos(busy_until), ..feed.progress }
    }

    pub(crate) fn counts(&self, id: SubscriptionId) -> Option<SubscriptionCounts> {
        self.feeds.get(&id).map(|feed| feed.counts)
    }

    /// The oldest event of a queue, and whether the machine has waited for it.
    pub(crate) fn pop(
        &mut self,
        queue: SubscriptionId,
        now: Time,
        log_size: usize,
    ) -> Option<(Received, bool)> {
        let is_new_call = self.last_read.replace((queue, now)) != Some((queue, now));
        let queue = self.queues.get_mut(&queue)?;
        if is_new_call {
            queue.credit.begin_call();
        }
        queue.pop(|id, event, credit| {
            if credit.is_payment_due(log_size) {
                credit.pay(now.as_nanos(), log_size);
            }
            let feed = self.feeds.get_mut(id)?;
            feed.counts.pending -= 1;
            feed.progress.position = event.position;
            feed.progress.publications += u64::from(event.record.is_some());
            let ends_wait =
                feed.awaited.take_if(|it| event.ends_selection && *it <= event.position).is_some();
            let publication = event.record.and_then(|(selection, record)| selection.publication(record));
            Some((publication.map_or(Received::Lost, Received::Publication), ends_wait))
        })?
    }
}

impl SimNode {
    pub(super) fn fill_queues(&mut self, fabric: &mut Fabric) {
        let Some(machine) = &mut self.machine else { return };
        let SimQueues { feeds, queues, .. } = &mut self.calls.subscriptions;
        for (id, action) in machine.take_queue_actions() {
            let Some(feed) = feeds.get_mut(&id) else { continue };
            let queue = queues.entry(feed.queue).or_default();
            match action {
                QueueAction::Append(item) => {
                    let count = queue.push(&id, 0, item);
                    feed.counts.accepted += count;
                    feed.counts.pending += count;
                    if self.script.guest.is_some() {
                        let (node, life, subscription) = (self.id, self.life, feed.queue);
                        fabric.guest_events.push_back(GuestEvent::Readable {
                            host: node,
                            life,
                            subscription,
                        });
                    }
                }
                QueueAction::Clear => {
                    feed.counts.dropped += queue.clear(id);
                    feed.counts.pending = 0;
                }
                QueueAction::Await(position) => feed.awaited = Some(position),
            }
        }
    }
}
