//! Ends the turns of a machine that is alone in its node, and has no subscriptions.

use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::publication::SubscriptionId;
use gossip_core::internal::pool::api::selection::Progress;
use gossip_core::internal::pool::machine::crashes::{WatchTable, Watcher};
use gossip_core::internal::pool::machine::{DriverTables, Machine};

#[derive(Default)]
pub(crate) struct LoneTables(WatchTable);

impl LoneTables {
    /// Like `Machine::end_turn`.
    pub(crate) fn end_turn(&mut self, machine: &mut Machine, now: Time) -> bool {
        let has_worked = machine.end_turn(now, self);
        while let Some((_, signal)) = self.0.poll_signal() {
            machine.handle_watch_signal(now, signal);
        }
        has_worked
    }
}

impl DriverTables for LoneTables {
    fn with_watches(&mut self, work: &mut dyn FnMut(&mut WatchTable, Watcher)) {
        work(&mut self.0, Watcher(0));
    }

    fn progress(&self, _: SubscriptionId) -> Progress {
        Progress::ENDED
    }
}
