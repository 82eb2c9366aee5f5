//! Crash detection as the host sees it. [`Machine`] lists the duties of a host that turns it on.

use crate::base::time::Time;
use crate::pool::machine::Machine;
use crate::pool::parts::crashes::Crashes;
pub(crate) use crate::pool::parts::crashes::table::{WatchSignal, WatchTable, Watcher};

impl Machine {
    /// Turns crash detection on, unless the configuration rules it out. A node that doesn't probe isn't meant to detect
    /// failures.
    pub(crate) fn detect_crashes(&mut self, watcher: Watcher) {
        let config = &self.context.config;
        if config.crash_detection && !config.disable_tcp_pings && !config.probe_interval.is_zero() {
            self.crashes = Some(Box::new(Crashes::new(watcher)));
        }
    }

    pub(crate) fn detects_crashes(&self) -> bool {
        self.crashes.is_some()
    }

    pub(crate) fn has_crash_work(&self) -> bool {
        self.crashes.as_ref().is_some_and(|crashes| crashes.has_work(&self.context))
    }

    pub(super) fn wake_crashes(&mut self) {
        if let Some(crashes) = &mut self.crashes {
            crashes.wake();
        }
    }

    pub(crate) fn serve_crashes(&mut self, now: Time, table: &mut WatchTable) {
        self.at(now);
        if let Some(crashes) = &mut self.crashes {
            crashes.serve(&mut self.context, table);
        }
    }

    pub(crate) fn handle_watch_signal(&mut self, now: Time, signal: WatchSignal) {
        self.at(now);
        if let Some(crashes) = &mut self.crashes {
            crashes.on_signal(&mut self.context, signal);
        }
    }
}
