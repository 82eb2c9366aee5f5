//! Lets the simulator fill the member table directly.

use std::sync::Arc;

use crate::base::time::Time;
use crate::swim::broadcast::BroadcastQueue;
use crate::swim::node::Node;
use crate::swim::roster::Record;
use crate::swim::swim::Swim;

impl Swim {
    /// Adds new nodes without gossiping about them.
    pub(crate) fn preload(&mut self, now: Time, records: Vec<Record>) {
        self.roster.extend(records, &mut self.rng);
        self.wake_tickers(now);
        self.version += 1;
    }

    /// Shares the memory of `node` if the known node is equal to it.
    pub(crate) fn share(&mut self, node: &Arc<Node>) {
        if let Some(record) = self.roster.get_mut(node.name.as_bytes())
            && record.node == *node
        {
            record.node = Arc::clone(node);
        }
    }

    pub(crate) fn clear_broadcasts(&mut self) {
        self.broadcasts = BroadcastQueue::default();
    }
}
