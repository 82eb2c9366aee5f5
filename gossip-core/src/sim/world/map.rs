//! The shared map in the simulator, and the clocks that stamp its entries.

use std::time::{Duration, SystemTime};

use crate::base::time::Time;
use crate::pool::api::error::CommandError;
use crate::pool::api::map::Put;
use crate::sim::network::ports::HostId;
use crate::sim::world::World;

/// From 1970 to the beginning of every world: 1 January 2026.
const BEGINNING: Duration = Duration::from_secs(1_767_225_600);

impl World {
    /// Writes an entry of the shared map.
    pub fn put(&mut self, host: HostId, key: &str, value: &[u8], put: Put) -> Result<(), CommandError> {
        let clock = self.clock(host);
        let pool = self.hosts[host.index()].pool_id();
        self.ledgers.entry(pool).or_default().expiries.is_writing = true;
        let written =
            self.command(host, |machine, now| machine.write_entry(now, clock, key, Some(value), put));
        self.ledgers.entry(pool).or_default().expiries.is_writing = false;
        written?;
        // A write before the host's first event has no event of its own.
        if let Some(entry) = self.machine(host).map()?.get(key).filter(|_| !put.own).cloned() {
            let truth = self.ledgers.entry(pool).or_default();
            truth.expiries.note(self.fabric.now, &entry, None);
        }
        Ok(())
    }

    /// Deletes a shared or an own entry, and returns whether it existed.
    pub fn remove(&mut self, host: HostId, key: &str, own: bool) -> Result<bool, CommandError> {
        let clock = self.clock(host);
        self.command(host, |machine, now| machine.write_entry(now, clock, key, None, Put { own, ttl: None }))
    }

    /// Sets the host's time of day ahead by so many microseconds, or back. Its timers aren't affected.
    pub fn set_clock_error(&mut self, host: HostId, micros: i64) {
        self.hosts[host.index()].clock_error = micros;
    }

    /// The time of day on a host.
    pub fn clock(&self, host: HostId) -> SystemTime {
        let exact = (BEGINNING + self.now().since(Time::ZERO)).as_micros() as u64;
        let micros = exact.saturating_add_signed(self.hosts[host.index()].clock_error);
        SystemTime::UNIX_EPOCH + Duration::from_micros(micros)
    }
}
