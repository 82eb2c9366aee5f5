//! What the driver knows of the outbox and of the queues of subscriptions. `publications.rs` uses it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use crate::base::time::Time;
use crate::pool::api::publication::SubscriptionId;
use crate::pool::api::selection::QueueAction;
use crate::runtime::events::subscriber::{QueueAndTag, SubscriptionQueue};

#[derive(Default)]
pub(super) struct PublicationQueues {
    pub(super) queues: BTreeMap<SubscriptionId, Arc<SubscriptionQueue>>,
    pub(super) by_tag: BTreeSet<(QueueAndTag, SubscriptionId)>,
    /// The machine's actions that aren't performed yet, sorted by the ids of their queues.
    pub(super) actions: VecDeque<(u64, Arc<SubscriptionQueue>, QueueAction)>,
    /// The subscriptions that have ended, but that the driver hasn't removed yet.
    pub(super) ended: Vec<SubscriptionId>,
    /// A step has followed the latest flush, so the machine may be able to go on.
    pub(super) needs_flush: bool,
    /// How many buffers of the outbox have come through the channel.
    pub(super) received: u64,
    /// Since when the open buffer of the outbox may have publications.
    pub(super) filled: Option<Time>,
}

impl PublicationQueues {
    /// Whether a turn has left work to the next one.
    pub(super) fn has_work(&self) -> bool {
        !self.actions.is_empty() || !self.ended.is_empty()
    }

    /// Ends the subscriptions whose queues and tags are in a range, and returns their ids.
    pub(super) fn end(&mut self, first: QueueAndTag, last: QueueAndTag) -> Vec<SubscriptionId> {
        let range = (first, SubscriptionId(0))..=(last, SubscriptionId(u64::MAX));
        let ids: Vec<_> = self.by_tag.extract_if(range, |_| true).map(|(_, id)| id).collect();
        self.ended.extend(&ids);
        ids
    }
}
