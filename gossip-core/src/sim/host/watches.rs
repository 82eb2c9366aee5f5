//! Lets the pools of a simulated process share their watches, as those of a real node do.

use crate::pool::machine::crashes::{WatchTable, Watcher};
use crate::sim::host::Host;
use crate::sim::network::event_queue::{HostInput, HostReply};
use crate::sim::network::fabric::Fabric;
use crate::sim::network::ports::HostId;

impl Host {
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

/// Runs `work` with the table of the host's process, and then passes on the table's signals.
pub(super) fn lend_watches(
    fabric: &mut Fabric,
    host: HostId,
    life: u32,
    work: &mut dyn FnMut(&mut WatchTable, Watcher),
) {
    work(watch_table(fabric, host), Watcher(host.index() as u64));
    while let Some((Watcher(index), signal)) = watch_table(fabric, host).poll_signal() {
        let input = HostInput::Answer { life, answer: HostReply::Watch(signal) };
        fabric.schedule_at(fabric.now, HostId::new(index as usize), input);
    }
}

fn watch_table(fabric: &mut Fabric, host: HostId) -> &mut WatchTable {
    fabric.watches.entry(fabric.ports.computer(host)).or_default()
}
