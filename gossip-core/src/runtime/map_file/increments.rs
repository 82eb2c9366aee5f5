//! Lets the saver of a large, busy map append its changes to a journal, and write a snapshot only now and then.

use std::time::Duration;

use super::disk::{LockedFile, SaveMark};
use super::journal::{self, Appender};
use crate::base::time::Time;
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::map_file::MapSnapshot;
use crate::runtime::clock::Clock;

/// A file of up to this size is written again after each change.
const SMALL: u64 = 1 << 20;

/// A larger file may lag by a second for every so many bytes. The bound leaves time to write it within the minute.
const BYTES_PER_SECOND: u64 = 128 << 10;
const LAG_MAX: Duration = Duration::from_secs(55);

/// It exists only while the file and the synced journal have all earlier changes of this worker's map.
pub(super) struct Increments {
    journal: Appender,
    base: SaveMark,
    /// The bytes in the journals that the save of `base` has left behind.
    earlier_bytes: u64,
    /// When the file began to lag.
    first: Option<Time>,
}

impl Increments {
    /// Call it when the file has the whole map. Returns `None` if each change is to be saved in a snapshot.
    pub(super) fn begin(file: &LockedFile, config: &PoolConfig, clock: Clock) -> Option<Self> {
        // A program that has chosen its own interval expects the file to follow at that pace.
        let has_default_interval = config.map_save_interval == PoolConfig::lan(config.id.0).map_save_interval;
        let base = file.present_mark().filter(|base| base.len > SMALL && has_default_interval)?;
        Some(Self {
            journal: Appender::new(file, config, clock).ok()?,
            base,
            earlier_bytes: journal::total_len(&file.folder, &file.name).ok()?,
            first: None,
        })
    }

    pub(super) fn is_lagging(&self) -> bool {
        self.first.is_some()
    }

    /// Appends and syncs the changes of `snapshot`, before which the map was `quiet` for so long. Returns their bytes, or
    /// `None` if the saver must write the whole snapshot.
    pub(super) fn append(
        &mut self,
        file: &LockedFile,
        snapshot: &MapSnapshot,
        quiet: Duration,
    ) -> Option<u64> {
        let (changes, present) = (snapshot.changes.as_ref()?, file.present_mark()?);
        // A later file is the save of another worker, which has merged the base.
        let is_replaced = present != self.base && present.time() <= self.base.time();
        let lag = snapshot.taken_at().since(*self.first.get_or_insert_with(|| snapshot.taken_at()));
        let is_due =
            lag >= Duration::from_secs(present.len / BYTES_PER_SECOND).min(LAG_MAX) || quiet >= LAG_MAX;
        let journaled = journal::total_len(&file.folder, &file.name).ok()?.saturating_sub(self.earlier_bytes);
        if is_replaced || is_due || journaled >= present.len {
            return None;
        }
        if changes.is_empty() { Some(0) } else { self.journal.append_and_sync(changes).ok() }
    }
}
