//! The rules by which entries replace each other and age.
//!
//! ```text
//! value --deleted or expired--> tombstone --three minutes--> retired --`kept`--> forgotten
//! ```
//!
//! A tombstone is kept for as long as an entry that it replaced could still come back from a member that was away.
//! So an entry with a time to live that replaced nothing is retired as soon as it expires.

use std::time::Duration;

use super::table::MapTable;
use crate::base::time::Time;
use crate::pool::api::error::CommandError;
use crate::pool::api::map_entry::{DELETION_COMPARED, EntryFields, MapEntry, own_id};
use crate::pool::api::map_room::Room;

/// The times of one entry differ between members by the time that the entry travelled. Smaller differences than this
/// are ignored, or two members would prolong a tombstone in turns.
const TRAVEL: Duration = Duration::from_secs(1);

/// A stamp that is at most so many microseconds above the replaced one is taken as inherited. Each write adds one, and
/// this node may have missed some writes.
const INHERITED: u64 = 1000;

/// What became of another member's entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum EntryFate {
    New,
    Known,
    /// This tombstone replaces it. It was retired, and is compared again.
    Deleted(MapEntry),
    NoRoom,
}

impl MapTable {
    /// Writes an entry of this node, with a version above that of the entry that it replaces.
    pub(super) fn write(&mut self, now: Time, mut new: EntryFields<'_>) -> Result<MapEntry, CommandError> {
        let own = new.is_own.then(|| own_id(new.key, new.writer));
        let old = self.find(own.as_deref().unwrap_or(new.key), &new);
        let known = old.as_ref().map(MapEntry::fields);
        let freed = old.as_ref().filter(|old| old.fields().value.is_some()).map(MapEntry::cost);
        let limit = self.limit;
        let usage = self.usage;
        new.kept = new.expires;
        if new.value.is_none() {
            new.expires = now + DELETION_COMPARED.min(self.memory);
            // An entry that this node doesn't have may be on the other side of a partition, unless it is the only writer.
            new.kept = if new.is_own && freed.is_some() { new.expires } else { now + self.memory };
            if known.is_none_or(|known| known.is_retired) && usage.deletions >= limit / 2 {
                new.expires = now;
            }
        }
        if let Some(known) = known {
            new.version.stamp = new.version.stamp.max(known.version.stamp.saturating_add(1));
            new.kept = new.kept.max(known.kept.min(self.kept_at_most(now, &new)));
            new.is_missed = self.may_be_missed(&known);
        }
        let entry = new.at(now);
        let growth = entry.cost().saturating_sub(freed.unwrap_or(0));
        if new.value.is_some() && growth > 0 {
            let room = Room::new(limit, usage.values, usage.deletions);
            if growth > room.free() || !self.make_room(growth, &new) {
                return Err(CommandError::MapFull { limit });
            }
        }
        self.store(now, old, entry.clone(), true);
        Ok(entry)
    }

    /// Merges an entry that another member sent. `is_live`: the owner of an own entry is a live member.
    ///
    /// `newest` keeps the merged entry with the highest stamp. Inherited stamps don't count, because they say nothing
    /// about their writer's clock.
    pub(super) fn merge(
        &mut self,
        now: Time,
        entry: &MapEntry,
        is_live: bool,
        newest: &mut Option<MapEntry>,
    ) -> EntryFate {
        let received = entry.fields();
        let mut old = self.find(entry.id(), &received);
        // After a suspension, entries arrive before the timer fires.
        let has_expired = |known: EntryFields<'_>| known.value.is_some() && known.expires <= now;
        if let Some(expired) = old.take_if(|old| has_expired(old.fields())) {
            self.age_entry(now, expired);
            old = self.find(entry.id(), &received);
        }
        let mut new = received;
        if new.value.is_none() {
            new.expires = new.expires.min(now + self.memory);
        }
        new.kept = new.kept.min(new.expires.max(self.kept_at_most(now, &new)));
        match old.as_ref().map(MapEntry::fields) {
            Some(known) if !replaces(now, &new, &known) => {
                let longer = self.outlasting(now, known, &new);
                let is_changed = differs(&longer, &known);
                // The sender lacks the tombstone. A comparison that began while it was retired would not send it.
                let lacks_tombstone = known.value.is_none() && known.version != new.version;
                if !is_changed && !lacks_tombstone {
                    return EntryFate::Known;
                }
                let longer = longer.at(now);
                let must_send = lacks_tombstone && !longer.fields().is_retired;
                if is_changed {
                    self.store(now, old, longer.clone(), is_live);
                }
                return if must_send { EntryFate::Deleted(longer) } else { EntryFate::Known };
            }
            Some(known) => new = self.outlasting(now, new, &known),
            // This node knows best which own entries it has, even if it has forgotten the deletion.
            None if is_live && new.value.is_some() && self.is_local(&new) => {
                new.version.stamp += 1;
                let Ok(tombstone) = self.write(now, EntryFields { value: None, ..new }) else {
                    return EntryFate::Known;
                };
                return EntryFate::Deleted(tombstone);
            }
            None => {}
        }
        let entry = if differs(&new, &received) { new.at(now) } else { entry.clone() };
        let held = |entry: &MapEntry| if entry.fields().is_retired { 0 } else { entry.cost() };
        if !self.make_room(held(&entry).saturating_sub(old.as_ref().map_or(0, held)), &new) {
            return EntryFate::NoRoom;
        }
        let stamp = |entry: Option<&MapEntry>| entry.map_or(0, |entry| entry.fields().version.stamp);
        if new.version.stamp > stamp(newest.as_ref()).max(stamp(old.as_ref()).saturating_add(INHERITED)) {
            *newest = Some(entry.clone());
        }
        let overdue = (new.kept <= now).then(|| entry.clone());
        self.store(now, old, entry, is_live);
        if let Some(overdue) = overdue {
            self.old_tombstones.hold_back(overdue);
        }
        EntryFate::New
    }

    /// How long a replaced entry is kept out at most. A file, or a member that was away, can bring back a shared one after
    /// any time.
    fn kept_at_most(&self, now: Time, entry: &EntryFields<'_>) -> Time {
        if entry.is_own { now + self.memory } else { Time::FAR }
    }

    /// A retired tombstone as this node keeps it. Without a file, only one that a member may have missed has to last.
    pub(super) fn retained(&self, tombstone: &MapEntry) -> MapEntry {
        let fields = tombstone.fields();
        let longest = fields.expires + self.memory;
        if self.file.is_some() || fields.is_missed || fields.kept <= longest {
            return tombstone.clone();
        }
        EntryFields { kept: longest, ..fields }.at(fields.expires)
    }

    /// The `winner` with times that cover those of the `loser`, of which other members may have copies.
    fn outlasting<'a>(
        &self,
        now: Time,
        mut winner: EntryFields<'a>,
        loser: &EntryFields<'_>,
    ) -> EntryFields<'a> {
        let kept = loser.kept.min(self.kept_at_most(now, loser));
        if kept > winner.kept.max(now) + TRAVEL {
            winner.kept = kept;
        }
        let is_same = winner.version == loser.version;
        if winner.value.is_none() && !loser.is_retired && (is_same || winner.is_retired) {
            let compared = winner.kept.min(if is_same { loser.expires } else { now + DELETION_COMPARED });
            if compared > winner.expires.max(now) + TRAVEL {
                winner.expires = compared;
            }
        }
        winner.is_missed |= if is_same { loser.is_missed } else { self.may_be_missed(loser) };
        winner
    }
}

/// The higher version wins, unless it has expired and the other entry is the write of another process that outlives it.
/// That write may be the later one: the clock of the first writer may have been ahead.
pub(super) fn replaces(now: Time, new: &EntryFields<'_>, known: &EntryFields<'_>) -> bool {
    let yields = |high: &EntryFields<'_>, low: &EntryFields<'_>| {
        high.kept <= now && low.kept > now && high.version.boot_id != low.version.boot_id
    };
    if new.version > known.version {
        return !yields(new, known);
    }
    // A copy of an entry that `known` has replaced outlives it by the time that the copy has travelled.
    yields(known, new) && new.kept > known.kept + TRAVEL
}

fn differs(one: &EntryFields<'_>, other: &EntryFields<'_>) -> bool {
    (one.expires, one.kept, one.is_missed) != (other.expires, other.kept, other.is_missed)
}
