//! The invariants of the shared map, checked on each node after every event.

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

/// The shared entries with a time to live that any node of a pool has had.
#[derive(Debug, Default)]
pub(crate) struct Expiries {
    entries: BTreeMap<(MapEntry, EntryVersion), Expiry>,
    /// When each shared entry was written, if an entry with a time to live has had its key and a higher version.
    rewritten: BTreeMap<(MapEntry, EntryVersion), Time>,
    /// A program is calling `put`, so an entry that appears is new.
    pub(crate) is_writing: bool,
    /// The last stall of a node that passes entries on without events: it is loading the map, or has no observer.
    unobserved_stall: Option<Time>,
}

#[derive(Debug, Clone, Copy)]
struct Expiry {
    first_seen: Time,
    /// The earliest of all copies, which is the writer's.
    at: Time,
    /// The latest of the copies that stalled nodes have received, and may have passed on.
    delayed: Time,
}

impl Expiries {
    /// A node has this copy. `stalled_until` is the last time at which data from or to that node was delayed.
    pub(crate) fn note(&mut self, now: Time, entry: &MapEntry, stalled_until: Option<Time>) {
        if self.is_writing {
            self.note_write(now, entry);
        }
        if let Some(at) = entry.expires().filter(|_| !entry.is_own()) {
            let first = Expiry { first_seen: now, at, delayed: at };
            let known = self.entries.entry((entry.clone(), version(entry))).or_insert(first);
            known.at = known.at.min(at);
            if stalled_until >= Some(known.first_seen) {
                known.delayed = known.delayed.max(at);
            }
        }
    }

    fn note_write(&mut self, now: Time, entry: &MapEntry) {
        let written = (entry.clone(), version(entry));
        if self.entries.range(&written..).next().is_some_and(|((higher, _), _)| higher == entry) {
            self.rewritten.insert(written, now);
        }
    }

    pub(crate) fn note_unobserved(&mut self, stalled_until: Option<Time>) {
        self.unobserved_stall = self.unobserved_stall.max(stalled_until);
    }

    fn expired(&self, now: Time, entry: &MapEntry) -> Option<Expiry> {
        self.entries.get(&(entry.clone(), version(entry))).copied().filter(|expiry| expiry.at <= now)
    }

    /// Whether `entry` may appear although `gone`, which has the same or a higher version, has disappeared.
    fn allow(&self, now: Time, entry: &MapEntry, gone: &MapEntry) -> bool {
        // The clocks of two writers decide, and all members keep the same value until it expires (guides/map.md).
        if version(entry).boot_id != version(gone).boot_id && self.expired(now, gone).is_some() {
            return true;
        }
        // `gone` had inherited the stamp of a fast clock. Once it is forgotten, a new write has a lower one.
        let written = self.rewritten.get(&(entry.clone(), version(entry)));
        if written.is_some_and(|&written| self.expired(written, gone).is_some()) {
            return true;
        }
        // An expired entry can appear again if a member was suspended, or a connection stalled (guides/map.md).
        self.expired(now, entry).is_some_and(|expiry| {
            // It stays for the time to live that it had left when the delay began.
            entry.expires() <= Some(expiry.delayed + TRAVEL)
                || self.unobserved_stall >= Some(expiry.first_seen)
        })
    }
}

impl MapObserver {
    pub(crate) fn on_notice(&mut self, change: &MapChange) {
        self.changes.push(change.clone());
    }

    /// `stalled_until` is the last time at which data from or to this node was delayed.
    pub(crate) fn check(
        &mut self,
        now: Time,
        machine: &Machine,
        stalled_until: Option<Time>,
        expiries: &mut Expiries,
    ) -> Result<(), String> {
        let Ok(map) = machine.map() else { return Ok(()) };
        if self.mirror.is_none() {
            expiries.note_unobserved(stalled_until);
        }
        for change in std::mem::take(&mut self.changes) {
            match change {
                MapChange::Written(entry) => {
                    expiries.note(now, &entry, stalled_until);
                    if let Some((gone, since)) = self.on_written(&entry)?
                        && is_remembered(machine, now.since(since))
                        && !expiries.allow(now, &entry, &gone)
                    {
                        return Err(format!("{entry:?} appears after {gone:?} has disappeared"));
                    }
                }
                MapChange::Removed(entry) => self.on_removed(now, entry)?,
                MapChange::Reload => {
                    // The map already shows the changes that follow.
                    map.entries("").for_each(|entry| expiries.note(now, entry, stalled_until));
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

/// Whether the node must still know of a deletion that it received `ago`.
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

    /// The writer's copy expires after 20 s. Another node, whose last stall ended at `stall`, has it five seconds late.
    fn with_late_copy(stall: Option<u64>) -> Expiries {
        let mut expiries = Expiries::default();
        expiries.note(at(10), &copy(20), None);
        expiries.note(at(15), &copy(25), stall.map(at));
        expiries
    }

    #[test]
    fn an_entry_may_return_only_after_its_expiry_and_a_stall() {
        let may_return = |now, stall| with_late_copy(stall).allow(at(now), &copy(25), &copy(20));

        assert!(may_return(21, Some(15)));
        assert!(!may_return(19, Some(15)));
        assert!(!may_return(21, Some(9)));
        assert!(!may_return(21, None));
    }

    #[test]
    fn a_stall_excuses_only_the_delay_of_the_stalled_node() {
        let mut expiries = with_late_copy(Some(15));

        expiries.note(at(21), &copy(28), None);
        assert!(!expiries.allow(at(21), &copy(28), &copy(20)));

        expiries.note_unobserved(Some(at(18)));
        assert!(expiries.allow(at(21), &copy(28), &copy(20)));
    }
}
