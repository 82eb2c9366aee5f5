//! The *retired* tombstones, which members no longer compare. Each node keeps as many as it has room for.
//!
//! If a member that was away brings back an entry, its tombstone is compared again and so reaches that member.

#![allow(clippy::indexing_slicing, reason = "the index is a class or a group")]

use std::collections::BTreeSet;
use std::time::Duration;

use super::format::{GROUPS, fingerprint};
use crate::base::time::Time;
use crate::pool::api::map::tree::EntryTree;
use crate::pool::api::map_entry::MapEntry;

/// A tombstone stays for this long after it was needed, so that writes exceed its version while others still have it.
const GRACE: Duration = Duration::from_secs(120);

/// A tombstone's class is a sum of these: a member that is away may have missed it, and it is kept for ever.
const MISSED: usize = 1;
const LASTING: usize = 2;

/// A group has the stamps of one period of 2²⁶ µs, about a minute, in every [`GROUPS`] periods. Members mostly differ in
/// the tombstones that they have retired last or forgotten first, and those fall into few groups.
const PERIOD_BITS: u32 = 26;

/// One of so many tombstones is sent even if it could be skipped. That bounds the work for one response.
const SKIPPED_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct OldTombstones {
    by_id: EntryTree,
    /// Each class by the time at which they are forgotten, and then by their stamps.
    by_time: [BTreeSet<(Time, u64, MapEntry)>; 4],
    bytes: [usize; 4],
    /// Those that arrived during their [`GRACE`]. They aren't passed on, because that time begins again with each copy.
    held_back: BTreeSet<MapEntry>,
    /// The sum of each group, or nothing before the first tombstone.
    sums: Vec<u64>,
    /// Missed tombstones that were forgotten early.
    pub(super) forgotten: u64,
}

impl OldTombstones {
    pub(super) fn bytes(&self) -> usize {
        self.bytes.iter().sum()
    }

    pub(super) fn get(&self, id: &[u8]) -> Option<&MapEntry> {
        self.by_id.get(id)
    }

    pub(super) fn after(&self, id: &[u8]) -> impl Iterator<Item = &MapEntry> {
        self.by_id.starting_at(id).skip_while(move |entry| entry.id() == id)
    }

    pub(super) fn sums(&self) -> &[u64] {
        &self.sums
    }

    /// The tombstones after `id` that a member with these `sums` may lack.
    pub(super) fn missing_after(&self, id: &[u8], sums: &[u64]) -> impl Iterator<Item = &MapEntry> {
        let differs: [bool; GROUPS] = std::array::from_fn(|group| {
            self.sums.get(group).is_some_and(|own| *own != 0 && sums.get(group) != Some(own))
        });
        let candidates = differs.contains(&true).then(|| self.after(id)).into_iter().flatten();
        let is_wanted = move |entry: &MapEntry| differs[group_of(entry)] && !self.held_back.contains(entry);
        let sent =
            candidates.zip(1..).filter(move |(entry, count)| is_wanted(entry) || count % SKIPPED_MAX == 0);
        sent.map(|(entry, _)| entry)
    }

    pub(super) fn snapshot(&self) -> EntryTree {
        self.by_id.clone()
    }

    /// Adds a tombstone, and forgets those for which there is no room.
    pub(super) fn insert(&mut self, entry: MapEntry, limit: usize) {
        self.remove(entry.id());
        let (class, place) = place_of(&entry);
        self.bytes[class] += entry.cost();
        self.sums.resize(GROUPS, 0);
        let sum = &mut self.sums[group_of(&entry)];
        *sum = sum.wrapping_add(summand_of(&entry));
        self.by_time[class].insert(place);
        self.by_id.insert(entry);
        while let Some(class) = self.class_without_room(limit)
            && let Some((.., first)) = self.by_time[class].first().cloned()
        {
            self.forgotten += u64::from(class & MISSED != 0);
            self.remove(first.id());
        }
    }

    /// Call it for a tombstone that was no longer needed when it arrived.
    pub(super) fn hold_back(&mut self, entry: MapEntry) {
        if self.by_id.get(entry.id()).is_some() {
            self.held_back.insert(entry);
        }
    }

    /// All may use `limit` bytes, and each class that no member has missed a quarter of it. The lasting ones only
    /// ever grow, so they leave a quarter to the others.
    fn class_without_room(&self, limit: usize) -> Option<usize> {
        let over_quarter = [0, LASTING].into_iter().find(|class| self.bytes[*class] > limit / 4);
        if over_quarter.is_some() || self.bytes() <= limit {
            return over_quarter;
        }
        let kind = if self.bytes[0] + self.bytes[MISSED] > limit / 4 { 0 } else { LASTING };
        Some(if self.by_time[kind].is_empty() { kind + MISSED } else { kind })
    }

    pub(super) fn remove(&mut self, id: &[u8]) {
        if let Some(entry) = self.by_id.get(id) {
            let (class, place) = place_of(entry);
            self.bytes[class] -= entry.cost();
            let sum = &mut self.sums[group_of(entry)];
            *sum = sum.wrapping_sub(summand_of(entry));
            self.by_time[class].remove(&place);
            self.held_back.remove(id);
            self.by_id.remove(id);
        }
    }

    /// The tombstone that is forgotten next, and when.
    pub(super) fn first(&self) -> Option<&(Time, u64, MapEntry)> {
        self.by_time.iter().filter_map(BTreeSet::first).min()
    }
}

fn group_of(entry: &MapEntry) -> usize {
    ((entry.fields().version.stamp >> PERIOD_BITS) % GROUPS as u64) as usize
}

/// A member that would forget a tombstone must learn that another one keeps it for ever.
fn summand_of(entry: &MapEntry) -> u64 {
    fingerprint(entry).rotate_left(u32::from(entry.fields().kept == Time::FAR))
}

fn place_of(entry: &MapEntry) -> (usize, (Time, u64, MapEntry)) {
    let fields = entry.fields();
    // An entry that has simply expired is of no use to an absent member.
    let is_missed = fields.is_missed && fields.kept > fields.expires;
    let class = usize::from(is_missed) * MISSED + usize::from(fields.kept == Time::FAR) * LASTING;
    (class, (fields.kept + GRACE, fields.version.stamp, entry.clone()))
}
