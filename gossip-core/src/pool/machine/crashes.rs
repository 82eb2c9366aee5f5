//! Runs crash detection, which needs a table that the pools of a node share.

use crate::base::time::Time;
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::{DriverTables, Machine};
use crate::pool::parts::crashes::Crashes;
pub use crate::pool::parts::crashes::table::{WatchSignal, WatchTable, Watcher};

/// `None` if the configuration rules crash detection out. A node that doesn't probe isn't meant to detect failures.
pub(super) fn crashes_of(config: &PoolConfig) -> Option<Box<Crashes>> {
    let is_on = config.crash_detection && !config.disable_tcp_pings && !config.probe_interval.is_zero();
    is_on.then(|| Box::new(Crashes::new()))
}

impl Machine {
    pub(super) fn wake_crashes(&mut self) {
        if let Some(crashes) = &mut self.crashes {
            crashes.wake();
        }
    }

    /// Returns false if there was nothing to do.
    pub(super) fn serve_crashes(&mut self, now: Time, tables: &mut dyn DriverTables) -> bool {
        if !self.crashes.as_ref().is_some_and(|crashes| crashes.has_work(&self.context)) {
            return false;
        }
        self.at(now);
        if let Some(crashes) = &mut self.crashes {
            tables.with_watches(&mut |table, watcher| crashes.serve(&mut self.context, table, watcher));
        }
        true
    }

    /// Handles a signal that the node's table has for this pool.
    pub fn handle_watch_signal(&mut self, now: Time, signal: WatchSignal) {
        self.at(now);
        if let Some(crashes) = &mut self.crashes {
            crashes.on_signal(&mut self.context, signal);
        }
    }
}
