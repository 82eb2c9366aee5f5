//! The part of the driver that passes publications from the outbox to the machine, and from there to event queues.

use std::sync::Arc;
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::publication::{SUBSCRIPTIONS_PER_STEP, SubscriptionId};
use crate::pool::api::selection::QueueAction;
use crate::runtime::driver::Driver;
use crate::runtime::events::subscriber::{QueueAndTag, SubscriptionQueue};
use crate::wire::publications::Records;

/// While all subscribers are busy, the outbox gathers publications for this long. They get their time only in the log.
const GATHERED_FOR: Duration = Duration::from_millis(5);

impl Driver {
    pub(super) fn on_outbox_filled(&mut self, now: Time) {
        self.doorbell.open();
        self.publications.filled.get_or_insert(now);
    }

    pub(super) fn on_published(&mut self, now: Time, records: Records) {
        self.publications.received += 1;
        self.publications.filled.get_or_insert(now);
        if records.count > 0 {
            self.machine.publish_accepted(now, records);
        }
    }

    pub(super) fn empty_outbox(&mut self) {
        if self.publications.filled.take().is_some()
            && let Some(records) = self.shared.outbox.take(self.publications.received)
        {
            // With an earlier reading of the clock, a new subscription could skip them as older than itself.
            self.machine.publish_accepted(self.now(), records);
        }
    }

    pub(super) fn empty_outbox_if_due(&mut self, now: Time) {
        let is_due = |filled| now >= filled + GATHERED_FOR || !self.machine.are_subscribers_busy();
        if self.publications.filled.is_some_and(is_due) {
            self.empty_outbox();
        }
    }

    pub(super) fn take_queue_actions(&mut self, now: Time) {
        let mut has_read = false;
        for (id, action) in self.machine.take_queue_actions() {
            let Some(queue) = self.publications.queues.get(&id) else { continue };
            if let QueueAction::Await(position) = action {
                has_read |= !queue.feed.await_read(position);
            } else {
                self.publications.actions.push_back((queue.queue_and_tag.0, Arc::clone(queue), action));
            }
        }
        self.publications.actions.make_contiguous().sort_by_key(|(queue, ..)| *queue);
        if has_read {
            self.machine.on_read();
        }
        // More actions have already cost this turn enough time.
        if self.publications.actions.len() < SUBSCRIPTIONS_PER_STEP {
            self.fill_queues(now);
        }
    }

    /// Does one step of what earlier turns have left.
    pub(super) fn continue_publications(&mut self, now: Time) {
        self.fill_queues(now);
        self.remove_ended();
    }

    /// Performs one step of the actions. Those for one queue need a single lock, so that its reader sees them in order.
    fn fill_queues(&mut self, now: Time) {
        // Earlier events must be queued first.
        if !self.publications.actions.is_empty() && !self.pending_notices.is_empty() {
            self.update_view(now);
            self.deliver();
        }
        let rest = self.publications.actions.len().saturating_sub(SUBSCRIPTIONS_PER_STEP);
        while self.publications.actions.len() > rest {
            self.fill_next_queue();
        }
    }

    fn fill_next_queue(&mut self) {
        let actions = &mut self.publications.actions;
        let Some((id, first, _)) = actions.front() else { return };
        let (first, count) =
            (Arc::clone(first), actions.iter().take_while(|(other, ..)| other == id).count());
        let actions = actions.drain(..count);
        self.shared.callbacks.wake_if(first.fill(|backlog| {
            for (_, queue, action) in actions {
                match action {
                    QueueAction::Append(item) => backlog.push_publications(&queue.feed, item),
                    QueueAction::Clear => backlog.clear_publications(queue.feed.id),
                    QueueAction::Await(_) => {}
                }
            }
        }));
    }

    pub(super) fn add_subscription(&mut self, queue: Arc<SubscriptionQueue>) {
        // The end of the queue may have overtaken this input.
        let (is_open, waker) = queue.is_open();
        self.shared.callbacks.wake_if(waker);
        if is_open {
            self.publications.by_tag.insert((queue.queue_and_tag, queue.feed.id));
            self.publications.queues.insert(queue.feed.id, queue);
        }
    }

    pub(super) fn has_subscription(&self, id: SubscriptionId) -> bool {
        self.publications.queues.contains_key(&id)
    }

    /// Its queued publications stay.
    pub(super) fn unsubscribe(&mut self, id: SubscriptionId) {
        if let Some(queue) = self.publications.queues.remove(&id) {
            self.publications.by_tag.remove(&(queue.queue_and_tag, id));
            self.machine.unsubscribe(id);
        }
    }

    fn remove_ended(&mut self) {
        for _ in 0..SUBSCRIPTIONS_PER_STEP {
            let Some(id) = self.publications.ended.pop() else { return };
            self.unsubscribe(id);
        }
    }

    /// Ends the subscriptions with this queue and tag. The caller's thread drops their publications.
    pub(super) fn unsubscribe_tag(&mut self, key: QueueAndTag) -> Vec<Arc<SubscriptionQueue>> {
        let ids = self.publications.end(key, key);
        let queues = ids.iter().filter_map(|id| self.publications.queues.get(id)).cloned().collect();
        self.remove_if_few();
        queues
    }

    /// Ends the subscriptions of a queue that has been closed or dropped.
    pub(super) fn unsubscribe_queue(&mut self, queue: u64) {
        self.publications.end((queue, 0), (queue, u64::MAX));
        self.remove_if_few();
    }

    /// Usually the next command already finds them gone. But a turn handles dozens of inputs, so each may do only little.
    fn remove_if_few(&mut self) {
        if self.publications.ended.len() <= SUBSCRIPTIONS_PER_STEP / 16 {
            self.remove_ended();
        }
    }

    /// The pool has ended.
    pub(crate) fn close_subscription_queues(&mut self) {
        // Their publications have been acknowledged.
        while !self.publications.actions.is_empty() {
            self.fill_next_queue();
        }
        for queue in self.publications.queues.values() {
            self.shared.callbacks.wake_if(queue.end());
        }
    }
}
