//! Lets the pools of a simulated process share their watches, as those of a real node do.

use crate::pool::machine::crashes::{WatchTable, Watcher};
use crate::sim::network::event_queue::{NodeInput, NodeReply};
use crate::sim::network::fabric::Fabric;
use crate::sim::network::ports::HostId;
use crate::sim::node::SimNode;

impl SimNode {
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

/// Runs `work` with the table of the node's process, and then passes on the table's signals.
pub(super) fn lend_watches(
    fabric: &mut Fabric,
    node: HostId,
    life: u32,
    work: &mut dyn FnMut(&mut WatchTable, Watcher),
) {
    work(watch_table(fabric, node), Watcher(node.index() as u64));
    while let Some((Watcher(index), signal)) = watch_table(fabric, node).poll_signal() {
        let input = NodeInput::Answer { life, answer: NodeReply::Watch(signal) };
        fabric.schedule_at(fabric.now, HostId::new(index as usize), input);
    }
}

fn watch_table(fabric: &mut Fabric, node: HostId) -> &mut WatchTable {
    fabric.watches.entry(fabric.ports.computer(node)).or_default()
}
