//! Compares a snapshot with a file that another worker of the host has saved.

use std::time::SystemTime;

use super::file::{MapFileError, MapSnapshot, SavedEntries};
use super::rules::replaces;
use crate::base::time::Time;
use crate::pool::api::map_entry::{EntryFields, MapEntry};

/// How a file differs from a snapshot.
#[derive(Debug, Default)]
pub(crate) struct FileDifference {
    /// The file's entries that the snapshot lacks, or has in an older version.
    pub(crate) newer: Vec<MapEntry>,
    /// The file lacks a value or a recent deletion, or has an older version of any entry.
    pub(crate) lacks_changes: bool,
    /// It lacks a retired tombstone. Workers differ in those, because each keeps as many as it has room for.
    pub(crate) lacks_old_deletions: bool,
}

impl MapSnapshot {
    pub(crate) fn taken_at(&self) -> Time {
        self.now
    }

    /// `clock` is the time of day at `now`.
    pub(crate) fn compare(
        &self,
        file: &[u8],
        now: Time,
        clock: SystemTime,
    ) -> Result<FileDifference, MapFileError> {
        let mut difference = FileDifference::default();
        // The snapshot's entries that still matter and haven't been found in the file: current ones, and retired ones.
        let mut missing = (0_usize, 0_usize);
        for own in self.entries().map(MapEntry::fields).filter(|own| own.kept > now) {
            *counter_of(&mut missing, &own) += 1;
        }
        for saved in SavedEntries::read(self.pool, file, now, clock)? {
            let saved = saved?;
            let own = self.find(saved.key).map(MapEntry::fields);
            if let Some(own) = own.filter(|own| own.kept > now) {
                let counter = counter_of(&mut missing, &own);
                *counter = counter.saturating_sub(1);
            }
            match own {
                Some(own) if own.version == saved.version => {}
                Some(own) if saved.kept <= now || !replaces(now, &saved, &own) => {
                    difference.lacks_changes = true
                }
                _ if saved.kept <= now => {}
                _ => difference.newer.push(saved.at(now)),
            }
        }
        difference.lacks_changes |= missing.0 > 0;
        difference.lacks_old_deletions = missing.1 > 0;
        Ok(difference)
    }

    /// A snapshot of the time `now` that also has the `newer` entries of a file.
    pub(crate) fn merged_with(&self, newer: &[MapEntry], now: Time, clock: SystemTime) -> Self {
        let mut merged = Self { now, clock, ..self.clone() };
        for entry in newer {
            merged.of_other_workers.insert(entry.clone());
        }
        merged
    }

    fn find(&self, key: &[u8]) -> Option<&MapEntry> {
        let value = self.values.get(str::from_utf8(key).ok()?);
        value.or_else(|| self.tombstones.iter().find_map(|tree| tree.get(key)))
    }
}

fn counter_of<'a>((current, retired): &'a mut (usize, usize), entry: &EntryFields<'_>) -> &'a mut usize {
    if entry.is_retired { retired } else { current }
}
