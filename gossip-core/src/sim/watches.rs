//! Lets the pools of a simulated process share their watches, as those of a real node do.

use crate::pool::hosted::HostedPool;
use crate::pool::machine::crashes::{WatchTable, Watcher};
use crate::sim::fabric::Fabric;
use crate::sim::host::Host;
use crate::sim::ports::HostId;
use crate::sim::queue::{HostInput, HostReply};

impl Host {
    pub(super) fn watcher(&self) -> Watcher {
        Watcher(self.id.index() as u64)
    }

    /// Lends the table of the process to the machine, if it has work. Returns whether it had any.
    pub(super) fn serve_crashes(&mut self, fabric: &mut Fabric) -> bool {
        let Some(HostedPool { machine, .. }) = &mut self.hosted else { return false };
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
    pub(super) fn hang_up(&self, fabric: &mut Fabric) {
        for talk in self.conversations.values() {
            if talk.exchange.is_watch() {
                fabric.close(talk.stream, talk.side);
            }
        }
    }
}

fn watch_table(fabric: &mut Fabric, host: HostId) -> &mut WatchTable {
    fabric.watches.entry(fabric.ports.computer(host)).or_default()
}
