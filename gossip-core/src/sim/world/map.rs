//! The shared map in the simulator, the clocks that stamp its entries, and the disks that hold its files.

use std::time::SystemTime;

use crate::pool::api::error::CommandError;
use crate::pool::api::map::Put;
use crate::sim::network::ports::HostId;
use crate::sim::node::Disk;
use crate::sim::world::World;

impl World {
    /// Writes an entry of the shared map.
    pub fn put(&mut self, node: HostId, key: &str, value: &[u8], put: Put) -> Result<(), CommandError> {
        let clock = self.clock(node);
        let pool = self.nodes[node.index()].pool_id();
        self.ledgers.entry(pool).or_default().expiries.is_writing = true;
        let written =
            self.command(node, |machine, now| machine.write_entry(now, clock, key, Some(value), put));
        self.ledgers.entry(pool).or_default().expiries.is_writing = false;
        written?;
        // A write before the node's first event has no event of its own.
        if let Some(entry) = self.machine(node).map()?.get(key).filter(|_| !put.own).cloned() {
            let truth = self.ledgers.entry(pool).or_default();
            truth.expiries.note(self.fabric.now, &entry, None);
        }
        Ok(())
    }

    /// Deletes a shared or an own entry, and returns whether it existed.
    pub fn remove(&mut self, node: HostId, key: &str, own: bool) -> Result<bool, CommandError> {
        let clock = self.clock(node);
        self.command(node, |machine, now| machine.write_entry(now, clock, key, None, Put { own, ttl: None }))
    }

    /// Sets the node's time of day ahead by so many microseconds, or back. Its timers aren't affected.
    pub fn set_clock_error(&mut self, node: HostId, micros: i64) {
        let node = &mut self.nodes[node.index()];
        node.has_set_clock |= node.clock_error != micros;
        node.clock_error = micros;
    }

    /// The time of day on a node.
    pub fn clock(&self, node: HostId) -> SystemTime {
        self.nodes[node.index()].clock(self.now())
    }

    /// The content of the node's `map_file`, once it has saved a change. The file survives restarts.
    pub fn map_file(&self, node: HostId) -> Option<&[u8]> {
        self.nodes[node.index()].disk.file.as_deref()
    }

    /// Replaces or deletes the node's `map_file`. If the node can't start with it, the scenario fails.
    pub fn set_map_file(&mut self, node: HostId, content: Option<Vec<u8>>) {
        let disk = &mut self.nodes[node.index()].disk;
        if content.is_none() {
            disk.roll = Default::default();
        }
        disk.file = content;
    }

    /// Makes the saves of the node's map fail, hang or work again.
    pub fn set_disk(&mut self, node: HostId, disk: Disk) {
        self.nodes[node.index()].set_disk(&mut self.fabric, disk);
    }
}
