//! Publish and subscribe on simulated nodes.

use std::time::Duration;

use crate::base::ids::TaskId;
use crate::pool::api::error::CommandError;
use crate::pool::api::publication::{
    OutgoingPublication, PublicationLimits, SubjectFilter, Subjects, SubscriptionId,
};
use crate::pool::machine::Task;
use crate::sim::network::ports::HostId;
use crate::sim::node::publications::{Received, SubscriptionCounts};
use crate::sim::world::World;
use crate::wire::headers::Headers;

impl World {
    /// Publishes like `Pool::publish`. The [outcome](Self::outcome) of a success is `Updated`. If seeds refuse the node, it
    /// is their `Join`.
    pub fn publish(
        &mut self,
        from: HostId,
        subject: &str,
        data: &[u8],
        timeout: Duration,
    ) -> Result<TaskId, CommandError> {
        let publication = OutgoingPublication::new(subject, data, &Headers::default())?;
        self.begin_task(from, Task::Publish(publication), Some(timeout))
    }

    /// Subscribes like `Pool::subscribe_to`, until the node goes down. The subscription has begun when the task has an
    /// [outcome](Self::outcome).
    pub fn subscribe<'a>(
        &mut self,
        node: HostId,
        subjects: impl Into<Subjects<'a>>,
    ) -> Result<(SubscriptionId, TaskId), CommandError> {
        self.subscribe_with_queue(node, subjects.into(), None)
    }

    /// Like [`subscribe`](Self::subscribe), but the events can go to the `queue` of an earlier subscription. Read them
    /// with the id of that subscription.
    pub fn subscribe_with_queue(
        &mut self,
        node: HostId,
        subjects: Subjects<'_>,
        queue: Option<SubscriptionId>,
    ) -> Result<(SubscriptionId, TaskId), CommandError> {
        let filter = SubjectFilter::new(subjects)?;
        let state = &mut self.nodes[node.index()];
        state.last_subscription.0 += 1;
        let id = state.last_subscription;
        state.calls.subscriptions.insert(id, queue.unwrap_or(id));
        let begun = self.begin_task(node, Task::Subscribe(id, filter), None);
        begun.map(|task| (id, task)).inspect_err(|_| self.unsubscribe(node, id))
    }

    /// Ends a subscription, and drops its unread events.
    pub fn unsubscribe(&mut self, node: HostId, id: SubscriptionId) {
        let state = &mut self.nodes[node.index()];
        if state.calls.subscriptions.remove(id) && state.is_up() {
            self.command(node, |machine, _| machine.unsubscribe(id));
        }
    }

    /// Reads the oldest event of a subscription. As on a real node, publishers wait for a full queue.
    pub fn next_publication(&mut self, node: HostId, id: SubscriptionId) -> Option<Received> {
        let (now, state) = (self.now(), &mut self.nodes[node.index()]);
        let limits = state.machine().map_or(PublicationLimits::USUAL, |it| it.publication_limits);
        let (received, ends_wait) = state.calls.subscriptions.pop(id, now, limits.log)?;
        if ends_wait && state.is_up() {
            self.command(node, |machine, _| machine.on_read());
        }
        Some(received)
    }

    /// The counters of a subscription; `None` once it has ended.
    pub fn subscription_counts(&self, node: HostId, id: SubscriptionId) -> Option<SubscriptionCounts> {
        self.nodes[node.index()].calls.subscriptions.counts(id)
    }

    /// Sets the bytes of a running node's log and of each of its subscriptions, and those of a batch. Call it before the
    /// node first publishes or subscribes. Real nodes have 4 MiB and 256 KiB; with less, a burst is cheaper to simulate.
    pub fn set_publication_limits(&mut self, node: HostId, room: usize, batch: usize) {
        self.command(node, |machine, _| {
            machine.publication_limits = PublicationLimits { log: room, batch, queue: room }
        });
    }

    /// Gives the subscriptions another size than the log. Call it directly after
    /// [`set_publication_limits`](Self::set_publication_limits).
    pub fn set_subscription_room(&mut self, node: HostId, room: usize) {
        self.command(node, |machine, _| machine.publication_limits.queue = room);
    }
}
