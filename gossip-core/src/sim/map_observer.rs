//! What must hold for the shared map of every host after every event.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::map::{MapChange, MapView};
use crate::pool::api::map_entry::{EntryVersion, MapEntry};
use crate::pool::machine::Machine;

/// A map of up to so many entries is checked in full after every change. A larger one is checked when it has had as
/// many changes as it has entries, so that the work stays linear.
const SMALL: usize = 64;

/// A host remembers an entry for at least this long after it has disappeared.
const REMEMBERED: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct MapObserver {
    /// Events since the last look.
    changes: Vec<MapChange>,
    /// The map that the events add up to, from the first one on.
    mirror: Option<BTreeSet<MapEntry>>,
    /// Shared entries that have disappeared: when, their versions, and whether they had expired.
    gone: BTreeMap<MapEntry, (Time, EntryVersion, bool)>,
    /// The revision of the map and the version of the members at the last full check.
    checked: (u64, u64),
}

impl MapObserver {
    pub(super) fn hear(&mut self, change: &MapChange) {
        self.changes.push(change.clone());
    }

    /// `has_paused` is whether any host of the world has been suspended.
    pub(super) fn look(&mut self, now: Time, machine: &Machine, has_paused: bool) -> Result<(), String> {
        let Ok(map) = machine.map() else { return Ok(()) };
        for change in std::mem::take(&mut self.changes) {
            match change {
                MapChange::Written(entry) => self.on_written(now, entry, has_paused)?,
                MapChange::Removed(entry) => self.on_removed(now, entry)?,
                MapChange::Reload => {
                    // The map already shows the changes that follow.
                    self.mirror = Some(map.entries("").cloned().collect());
                    break;
                }
            }
        }
        let state = (map.revision(), machine.version());
        if state != self.checked && (map.len() <= SMALL || state.0 - self.checked.0 >= map.len() as u64) {
            self.checked = state;
            machine.audit_map()?;
            self.check_entries(machine, map)?;
        }
        Ok(())
    }

    fn on_written(&mut self, now: Time, entry: MapEntry, has_paused: bool) -> Result<(), String> {
        let replaced = self.mirror()?.replace(entry.clone()).as_ref().map(version);
        // An entry with a time to live gives way to the writes of other processes once it has expired. And a copy that
        // was delayed on a connection has more time left (docs/map.md).
        let gone = self.gone.remove(&entry).filter(|(since, before, has_expired)| {
            let is_older_write = before.start == version(&entry).start && *before != version(&entry);
            now.since(*since) < REMEMBERED && (!has_expired || is_older_write)
        });
        // A suspended member can bring back an entry that has expired meanwhile (docs/map.md).
        let may_return = has_paused && entry.expires().is_some();
        let gone = if may_return { None } else { gone };
        match replaced.or_else(|| gone.map(|(_, version, _)| version)) {
            Some(before) if before >= version(&entry) => Err(format!("{entry:?} follows {before:?}")),
            _ => Ok(()),
        }
    }

    fn on_removed(&mut self, now: Time, entry: MapEntry) -> Result<(), String> {
        if !self.mirror()?.remove(&entry) {
            return Err(format!("{entry:?} is removed, but wasn't there"));
        }
        if !entry.is_own() {
            let since = entry.expires().map_or(now, |expires| expires.min(now));
            self.gone.insert(
                entry.clone(),
                (since, version(&entry), entry.expires().is_some_and(|expires| expires <= now)),
            );
        }
        Ok(())
    }

    fn mirror(&mut self) -> Result<&mut BTreeSet<MapEntry>, &'static str> {
        self.mirror.as_mut().ok_or("a change is reported before the map is complete")
    }

    fn check_entries(&self, machine: &Machine, map: &MapView) -> Result<(), String> {
        let is_live =
            |entry: &MapEntry| machine.member(entry.writer()).is_some_and(|member| member.state.is_live());
        if let Some(orphan) = map.entries("").find(|entry| entry.is_own() && !is_live(entry))
            && machine.is_map_settled()
        {
            return Err(format!("{orphan:?} is visible without its member"));
        }
        let whole = |entry: &MapEntry| (entry.clone(), version(entry));
        match &self.mirror {
            Some(mirror) if !mirror.iter().map(whole).eq(map.entries("").map(whole)) => {
                Err("the events don't add up to what readers see".to_owned())
            }
            _ => Ok(()),
        }
    }
}

fn version(entry: &MapEntry) -> EntryVersion {
    entry.fields().version
}
