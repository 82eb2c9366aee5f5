//! Shortcuts for the simulator: they fill member lists without joins, and let thousands of machines share memory.
//! Thousands of joins would take minutes, and most scenarios are not about joining.

use std::sync::Arc;

use crate::base::time::Time;
use crate::pool::exchange::own_state::Known;
use crate::pool::machine::Machine;
use crate::swim::effect::Effect;
use crate::swim::node::Node;
use crate::swim::roster::Record;
use crate::swim::topics::KnownTopics;

impl Machine {
    /// The boot id of the process that this node last knew under a name, so that a check can tell processes apart.
    #[doc(hidden)]
    pub fn boot_id(&self, name: &[u8]) -> Option<u64> {
        Some(self.context.swim.roster().last_known(name)?.last_boot_id()).filter(|boot_id| *boot_id != 0)
    }

    /// This node's own record, for `preload_members` of other machines.
    pub(crate) fn introduction(&self) -> Option<Known> {
        self.context.swim.local().map(Known::from)
    }

    /// Adds members without gossiping about them. If `notifies`, the application is notified.
    pub(crate) fn preload_members(&mut self, now: Time, others: &[Known], notifies: bool) {
        self.with_map(|map, _| map.skip_loading());
        self.broadcast.skip_joining();
        let swim = &mut self.context.swim;
        let mut records = Vec::new();
        let mut names = Vec::new();
        for known in others {
            if swim.roster().get(known.node.name.as_bytes()).is_some() {
                continue;
            }
            let mut record = Record::alive(Arc::clone(&known.node), known.incarnation, now);
            record.features = known.features;
            record.boot_id = known.boot_id;
            record.topics = known.topics.clone().map(KnownTopics::current);
            records.push(record);
            if notifies {
                names.push(known.node.name.clone());
            }
        }
        swim.preload(now, records);
        for server in others.iter().filter(|known| known.topics.is_some()) {
            self.context.servers.update(swim.roster(), &server.node.name, false);
        }
        for name in names {
            self.context.swim.emit(Effect::Joined, name.as_bytes());
            // One by one, so that no queue keeps room for thousands.
            self.at(now);
        }
        self.context.swim.clear_broadcasts();
    }

    /// Replaces a known node with the equal `node`, so that thousands of machines share one allocation.
    pub(crate) fn share(&mut self, node: &Arc<Node>) {
        self.context.swim.share(node);
    }
}
