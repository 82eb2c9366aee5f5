//! The invariants of the shared map, checked on each host after every event.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::api::map::{MapChange, MapView};
use crate::pool::api::map_entry::{EntryVersion, MapEntry};
use crate::pool::machine::Machine;

/// A map with up to this many entries is checked in full after every change. A larger one is checked when it has had as
/// many changes as it has entries, so that the work stays linear.
const SMALL: usize = 64;

/// A time to live is passed on as the time that is left, so the hops of a working network prolong it by up to this much.
const TRAVEL: Duration = Duration::from_secs(1);

/// How long deletions are remembered in a pool without a `reconnect_timeout`.
const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, Default)]
pub(crate) struct MapObserver {
    /// The events since the last check.
    changes: Vec<MapChange>,
    /// The map that results from applying all events so far.
    mirror: Option<BTreeSet<MapEntry>>,
    /// Shared entries that have disappeared, and when.
    gone: BTreeMap<MapEntry, Time>,
    /// The revision of the map and the version of the members at the last full check.
    checked: (u64, u64),
}

/// The shared entries with a time to live that any host of a pool has had.
#[derive(Debug, Default)]
pub(crate) struct Expiries(BTreeMap<(MapEntry, EntryVersion), Expiry>);

#[derive(Debug, Clone, Copy)]
struct Expiry {
    first_seen: Time,
    /// The earliest of all copies, which is the writer's.
    at: Time,
}

impl Expiries {
    fn note(&mut self, now: Time, entry: &MapEntry) {
        if let Some(at) = entry.expires().filter(|_| !entry.is_own()) {
            let known =
                self.0.entry((entry.clone(), version(entry))).or_insert(Expiry { first_seen: now, at });
            known.at = known.at.min(at);
        }
    }

    fn expired(&self, now: Time, entry: &MapEntry) -> Option<Expiry> {
        self.0.get(&(entry.clone(), version(entry))).copied().filter(|expiry| expiry.at <= now)
    }

    /// Whether `entry` may appear although `gone`, which has the same or a higher version, has disappeared.
    fn allow(&self, now: Time, entry: &MapEntry, gone: &MapEntry, stalled_until: Option<Time>) -> bool {
        // map.md: "their clocks decide, and all members keep the same value until it expires"
        if version(entry).start != version(gone).start && self.expired(now, gone).is_some() {
            return true;
        }
        // map.md: "If a member was suspended or a connection stalled, an expired entry can appear again"
        self.expired(now, entry).is_some_and(|expiry| {
            stalled_until >= Some(expiry.first_seen) || entry.expires() <= Some(expiry.at + TRAVEL)
        })
    }
}

impl MapObserver {
    pub(crate) fn on_notice(&mut self, change: &MapChange) {
        self.changes.push(change.clone());
    }

    /// `stalled_until` is the last time at which data was delayed anywhere in the world.
    pub(crate) fn check(
        &mut self,
        now: Time,
        machine: &Machine,
        stalled_until: Option<Time>,
        expiries: &mut Expiries,
    ) -> Result<(), String> {
        let Ok(map) = machine.map() else { return Ok(()) };
        for change in std::mem::take(&mut self.changes) {
            match change {
                MapChange::Written(entry) => {
                    expiries.note(now, &entry);
                    if let Some((gone, since)) = self.on_written(&entry)?
                        && is_remembered(machine, now.since(since))
                        && !expiries.allow(now, &entry, &gone, stalled_until)
                    {
                        return Err(format!("{entry:?} appears after {gone:?} has disappeared"));
                    }
                }
                MapChange::Removed(entry) => self.on_removed(now, entry)?,
                MapChange::Reload => {
                    // The map already shows the changes that follow.
                    map.entries("").for_each(|entry| expiries.note(now, entry));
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

    /// Returns an entry of that key which has disappeared although it isn't older, and when it did.
    fn on_written(&mut self, entry: &MapEntry) -> Result<Option<(MapEntry, Time)>, String> {
        match self.mirror()?.replace(entry.clone()).as_ref().map(version) {
            Some(before) if before >= version(entry) => Err(format!("{entry:?} follows {before:?}")),
            _ => Ok(self.gone.remove_entry(entry).filter(|(gone, _)| version(gone) >= version(entry))),
        }
    }

    fn on_removed(&mut self, now: Time, entry: MapEntry) -> Result<(), String> {
        if !self.mirror()?.remove(&entry) {
            return Err(format!("{entry:?} is removed, but wasn't there"));
        }
        if !entry.is_own() {
            self.gone.insert(entry, now);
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

/// Whether the host must still know of a deletion that it received `ago`.
fn is_remembered(machine: &Machine, ago: Duration) -> bool {
    let timeout = machine.config().reconnect_timeout;
    let memory = if timeout.is_zero() { DAY } else { timeout };
    // The time counts from the deletion, which may have taken a while to arrive.
    ago < memory / 2 && machine.stats().map_forgotten == 0
}

fn version(entry: &MapEntry) -> EntryVersion {
    entry.fields().version
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::map_entry::EntryFields;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    fn copy(expires: u64) -> MapEntry {
        let fields = EntryFields { key: b"k", value: Some(b"v"), ..EntryFields::default() };
        EntryFields { expires: at(expires), kept: at(expires), ..fields }.at(Time::ZERO)
    }

    #[test]
    fn an_entry_may_return_only_after_its_expiry_and_a_stall() {
        let mut expiries = Expiries::default();
        // The writer's copy, and one that was delayed for five seconds.
        expiries.note(at(10), &copy(20));
        expiries.note(at(15), &copy(25));
        let may_return =
            |now, stall: Option<u64>| expiries.allow(at(now), &copy(28), &copy(25), stall.map(at));

        assert!(may_return(21, Some(18)));
        assert!(!may_return(19, Some(18)));
        assert!(!may_return(21, Some(9)));
        assert!(!may_return(21, None));
    }
}
