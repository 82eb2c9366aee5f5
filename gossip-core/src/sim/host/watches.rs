//! Lets the pools of a simulated process share their watches, as those of a real node do.

use crate::pool::core::PoolCore;
use crate::pool::machine::crashes::{WatchTable, Watcher};
use crate::sim::host::Host;
use crate::sim::network::event_queue::{HostInput, HostReply};
use crate::sim::network::fabric::Fabric;
use crate::sim::network::ports::HostId;

impl Host {
    pub(crate) fn watcher(&self) -> Watcher {
        Watcher(self.id.index() as u64)
    }

    /// Lends the table of the process to the machine, if it has work. Returns whether it had any.
    pub(crate) fn serve_crashes(&mut self, fabric: &mut Fabric) -> bool {
        let Some(PoolCore { machine, .. }) = &mut self.core else { return false };
        if !machine.has_crash_work() {
            return false;
        }
        let now = fabric.now;
        machine.serve_crashes(now, watch_table(fabric, self.id));
        while let Some((Watcher(index), signal)) = watch_table(fabric, self.id).poll_signal() {
            let input = HostInput::Answer { life: self.life, answer: HostReply::Watch(signal) };
            fabric.schedule_at(now, HostId::new(index as usize), input);
        }
        true
    }

    /// Ends the watches with a FIN, as the kernel does when a process ends. Call it just before the crash, which
    /// resets all other connections.
    pub(crate) fn hang_up(&self, fabric: &mut Fabric) {
        for connection in self.connections.values() {
            if connection.exchange.is_watch() {
                fabric.close(connection.stream, connection.side);
            }
        }
    }
}

fn watch_table(fabric: &mut Fabric, host: HostId) -> &mut WatchTable {
    fabric.watches.entry(fabric.ports.computer(host)).or_default()
}
