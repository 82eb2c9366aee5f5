//! Lets the pools of a node share their watches.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::mpsc::UnboundedSender;

use crate::base::small_map::SmallMap;
use crate::pool::machine::crashes::{WatchTable, Watcher};
use crate::runtime::driver::input::Input;

/// The table of a node, and the channels to the drivers that use it. A driver locks it only after its member list or
/// one of its watches has changed.
#[derive(Debug, Default)]
pub(crate) struct NodeWatches(Mutex<Watchers>);

#[derive(Debug, Default)]
struct Watchers {
    table: WatchTable,
    drivers: SmallMap<Watcher, UnboundedSender<Input>>,
    registered: u64,
}

impl Watchers {
    fn send_signals(&mut self) {
        while let Some((watcher, signal)) = self.table.poll_signal() {
            if let Some(driver) = self.drivers.get(&watcher) {
                // A driver that has ended is about to remove itself.
                let _ = driver.send(Input::Watch(signal));
            }
        }
    }
}

/// A pool's place in the table. When it is dropped, other pools take over the watches.
pub(crate) struct PoolWatches {
    node: Arc<NodeWatches>,
    watcher: Watcher,
}

impl PoolWatches {
    pub(crate) fn register(node: Arc<NodeWatches>, driver: UnboundedSender<Input>) -> Self {
        let mut watches = node.0.lock();
        watches.registered += 1;
        let watcher = Watcher(watches.registered);
        watches.drivers.insert(watcher, driver);
        drop(watches);
        Self { node, watcher }
    }

    pub(crate) fn watcher(&self) -> Watcher {
        self.watcher
    }

    pub(crate) fn with_table(&self, work: impl FnOnce(&mut WatchTable)) {
        let mut watches = self.node.0.lock();
        work(&mut watches.table);
        watches.send_signals();
    }
}

impl Drop for PoolWatches {
    fn drop(&mut self) {
        let mut watches = self.node.0.lock();
        watches.drivers.remove(&self.watcher);
        watches.table.remove(self.watcher);
        watches.send_signals();
    }
}
