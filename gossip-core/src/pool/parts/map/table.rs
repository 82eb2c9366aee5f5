//! The entries of a node's map, and the rules by which they replace each other and age.
//!
//! ```text
//! value --deleted or expired--> tombstone --`kept`--> retired --two minutes--> forgotten
//! ```
//!
//! A tombstone is kept for as long as an entry that it replaced could still come back from a member that was cut off.
//! So an entry with a time to live that replaced nothing is retired as soon as it expires.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher;
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use siphasher::sip::SipHasher13;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::error::CommandError;
use crate::pool::api::map::{MapChange, MapView};
use crate::pool::api::map_entry::{EntryFields, EntryVersion, MapEntry, own_id};

pub(super) const BUCKETS: usize = 256;

/// Entries that are merged, sent or aged in one step, so that no ack waits for more than a few milliseconds.
pub(super) const BATCH: usize = 2048;

/// A retired tombstone keeps older copies out for this long. For as long again, writes of this node still exceed its
/// version: other members may have retired it a little later.
const GRACE: Duration = Duration::from_secs(60);

/// The times of one entry differ between members by the time that the entry travelled. Smaller differences than this
/// are ignored, or two members would prolong a tombstone in turns.
const TRAVEL: Duration = Duration::from_secs(1);

/// How long deletions are remembered in a pool without a `reconnect_timeout`.
const DAY: Duration = Duration::from_secs(24 * 3600);

/// The name of a member and the random number of its start. A restarted member is another owner.
type OwnerId = (NodeName, u64);

#[derive(Debug)]
pub(super) struct MapTable {
    /// All entries except the hidden ones, by a hash of their ids.
    buckets: Vec<MapBucket>,
    /// The sum of the sums of all buckets.
    total: u64,
    owners: BTreeMap<OwnerId, OwnEntries>,
    /// The owners that aren't live members, and since when. After a leave, this node has the time [`Time::FAR`]: it
    /// never drops its own entries, because it must send them again if it returns.
    hidden: BTreeSet<(Time, OwnerId)>,
    this_node: OwnerId,
    /// When entries age next. The start number distinguishes own entries of the same id.
    deadlines: BTreeSet<(Time, u64, MapEntry)>,
    view: MapView,
    changes: Vec<MapChange>,
    /// The cost of the entries in the buckets, and of all entries.
    used: usize,
    held: usize,
    limit: usize,
    /// How long deletions and hidden entries are remembered.
    memory: Duration,
}

#[derive(Debug, Clone, Default)]
struct MapBucket {
    entries: BTreeSet<MapEntry>,
    /// Of the fingerprints of the entries that aren't retired.
    sum: u64,
}

#[derive(Debug)]
struct OwnEntries {
    entries: BTreeSet<MapEntry>,
    hidden_since: Option<Time>,
}

/// What became of another member's entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EntryFate {
    New,
    Known,
    NoRoom,
}

impl MapTable {
    pub(super) fn new(config: &PoolConfig, this_node: OwnerId) -> Self {
        Self {
            buckets: vec![MapBucket::default(); BUCKETS],
            total: 0,
            owners: BTreeMap::new(),
            hidden: BTreeSet::new(),
            this_node,
            deadlines: BTreeSet::new(),
            view: MapView::default(),
            changes: Vec::new(),
            used: 0,
            held: 0,
            limit: config.map_size,
            memory: if config.reconnect_timeout.is_zero() {
                DAY
            } else {
                config.reconnect_timeout.max(GRACE)
            },
        }
    }

    pub(super) fn view(&self) -> &MapView {
        &self.view
    }

    pub(super) fn total(&self) -> u64 {
        self.total
    }

    /// Bytes that count towards `map_size`.
    pub(super) fn used(&self) -> usize {
        self.used
    }

    pub(super) fn sums(&self) -> impl Iterator<Item = u64> {
        self.buckets.iter().map(|bucket| bucket.sum)
    }

    /// The entries of a bucket that are compared, from the first one after the id `after`.
    pub(super) fn bucket<'a>(&'a self, bucket: u8, after: &'a [u8]) -> impl Iterator<Item = &'a MapEntry> {
        let bucket = self.buckets.get(usize::from(bucket)).into_iter();
        let entries =
            bucket.flat_map(move |bucket| bucket.entries.range::<[u8], _>((Excluded(after), Unbounded)));
        entries.filter(|entry| !entry.fields().is_retired)
    }

    pub(super) fn take_changes(&mut self) -> Vec<MapChange> {
        std::mem::take(&mut self.changes)
    }

    /// From now on the application is notified of changes.
    pub(super) fn announce(&mut self) {
        if !self.view.is_complete() {
            self.change(MapChange::Reload);
        }
    }

    /// Writes an entry of this node, with a version above that of the entry that it replaces.
    pub(super) fn write(&mut self, now: Time, mut new: EntryFields<'_>) -> Result<MapEntry, CommandError> {
        let id = if new.is_own { own_id(new.key, new.writer) } else { new.key.to_vec() };
        let old = self.find(&id, &new);
        new.kept = if new.value.is_some() { new.expires } else { now + self.memory };
        if let Some(old) = old.as_ref().map(MapEntry::fields) {
            new.version.stamp = new.version.stamp.max(old.version.stamp.saturating_add(1));
            new.kept = new.kept.max(self.horizon(now, &old));
        }
        let entry = new.at(now);
        let growth = entry.cost().saturating_sub(old.as_ref().map_or(0, MapEntry::cost));
        if growth > 0 && (self.used + growth > self.limit || !self.make_room(growth, &new)) {
            return Err(CommandError::MapFull { limit: self.limit });
        }
        self.add_owner(now, &new, true);
        self.replace(old, Some(entry.clone()));
        Ok(entry)
    }

    /// Merges an entry that another member sent. `is_live`: the owner of an own entry is a live member.
    pub(super) fn merge(&mut self, now: Time, entry: &MapEntry, is_live: bool) -> EntryFate {
        let new = entry.fields();
        let old = self.find(entry.id(), &new);
        let mut entry = entry.clone();
        if let Some(known) = old.as_ref().map(MapEntry::fields) {
            let is_same = known.version == new.version;
            if is_same || known.version > new.version && now < known.kept + GRACE {
                // The sender still has its entry, so the tombstone that beats it is still needed.
                let kept = self.horizon(now, &new);
                if kept > known.kept.max(now) + TRAVEL {
                    let longer = EntryFields { kept, ..known }.at(now);
                    self.replace(old, Some(longer));
                }
                return EntryFate::Known;
            }
            let kept = self.horizon(now, &known);
            if kept > new.kept + TRAVEL {
                entry = EntryFields { kept, ..new }.at(now);
            }
        }
        let growth = entry.cost().saturating_sub(old.as_ref().map_or(0, MapEntry::cost));
        if !self.make_room(growth, &new) {
            return EntryFate::NoRoom;
        }
        self.add_owner(now, &new, is_live);
        self.replace(old, Some(entry));
        EntryFate::New
    }

    /// Until when a member that was cut off may bring this entry back.
    fn horizon(&self, now: Time, entry: &EntryFields<'_>) -> Time {
        entry.kept.min(now + self.memory)
    }

    fn find(&self, id: &[u8], like: &EntryFields<'_>) -> Option<MapEntry> {
        let entries = match owner_of(like) {
            Some(owner) => &self.owners.get(&owner)?.entries,
            None => &self.buckets.get(bucket_of(id))?.entries,
        };
        entries.get(id).cloned()
    }

    /// Both sides of a partition may have filled their maps, so the table holds twice the limit. Hidden entries make
    /// room for others: their owners send them again if they return.
    fn make_room(&mut self, growth: usize, new: &EntryFields<'_>) -> bool {
        while self.held + growth > self.limit.saturating_mul(2) {
            let spared = owner_of(new);
            let oldest = self
                .hidden
                .iter()
                .find(|(since, owner)| *since != Time::FAR && Some(owner) != spared.as_ref());
            let Some(entry) = oldest.and_then(|(_, owner)| self.first_of(owner)) else { return false };
            self.replace(Some(entry), None);
        }
        true
    }

    fn first_of(&self, owner: &OwnerId) -> Option<MapEntry> {
        self.owners.get(owner)?.entries.first().cloned()
    }

    fn add_owner(&mut self, now: Time, entry: &EntryFields<'_>, is_live: bool) {
        let Some(owner) = owner_of(entry) else { return };
        self.owners.entry(owner.clone()).or_insert_with(|| {
            self.hidden.insert((now, owner.clone()));
            OwnEntries { entries: BTreeSet::new(), hidden_since: Some(now) }
        });
        if is_live {
            self.follow(now, &owner.0, Some(owner.1));
        }
    }

    /// The members that have own entries.
    pub(super) fn owners(&self) -> impl Iterator<Item = (&NodeName, u64, bool)> {
        self.owners.iter().map(|((name, start), own)| (name, *start, own.hidden_since.is_none()))
    }

    /// The members whose own entries were hidden at `time` or later.
    pub(super) fn hidden_since(&self, time: Time) -> impl Iterator<Item = &OwnerId> {
        self.hidden.iter().rev().take_while(move |(since, _)| *since >= time).map(|(_, owner)| owner)
    }

    /// Shows the own entries that the member `name` has written since this `start`, and hides all its others.
    pub(super) fn follow(&mut self, now: Time, name: &NodeName, start: Option<u64>) {
        let starts = self.owners.range((name.clone(), 0)..=(name.clone(), u64::MAX));
        let wrong = starts.filter(|((_, its), own)| own.hidden_since.is_none() != (start == Some(*its)));
        let mut wrong: Vec<_> = wrong.map(|(owner, own)| (own.hidden_since, owner.clone())).collect();
        // Hide first: the entries of two starts can have the same ids.
        wrong.sort();
        for (hidden_since, owner) in wrong {
            let Some(own) = self.owners.get_mut(&owner) else { continue };
            let from = if owner == self.this_node { Time::FAR } else { now };
            own.hidden_since = hidden_since.xor(Some(from));
            let entries: Vec<_> = own.entries.iter().cloned().collect();
            if let Some(since) = hidden_since {
                self.hidden.remove(&(since, owner));
                entries.into_iter().for_each(|entry| self.replace_in_bucket(None, Some(entry)));
            } else {
                self.hidden.insert((from, owner));
                entries.into_iter().for_each(|entry| self.replace_in_bucket(Some(entry), None));
            }
        }
    }

    /// When [`age`](Self::age) has something to do.
    pub(super) fn next_deadline(&self) -> Option<Time> {
        let hidden = self.hidden.first().map(|(since, _)| *since + self.memory);
        self.deadlines.first().map(|(due, ..)| *due).into_iter().chain(hidden).min()
    }

    /// Expires, retires or forgets a batch of entries whose time has come.
    pub(super) fn age(&mut self, now: Time) {
        for _ in 0..BATCH {
            if let Some((_, _, entry)) = self.deadlines.first().filter(|(due, ..)| *due <= now).cloned() {
                let older =
                    Some(entry.fields()).filter(|fields| !fields.is_retired).map(|fields| fields.at(now));
                self.replace(Some(entry), older);
            } else if let Some((_, owner)) =
                self.hidden.first().filter(|(since, _)| *since + self.memory <= now)
            {
                self.replace(self.first_of(owner), None);
            } else {
                return;
            }
        }
    }

    /// The only place where entries enter and leave the table. Both have the same id and owner.
    fn replace(&mut self, old: Option<MapEntry>, new: Option<MapEntry>) {
        let Some(entry) = new.as_ref().or(old.as_ref()) else { return };
        if let Some(deadline) = old.as_ref().and_then(deadline_of) {
            self.deadlines.remove(&deadline);
        }
        self.deadlines.extend(new.as_ref().and_then(deadline_of));
        self.held =
            self.held + new.as_ref().map_or(0, MapEntry::cost) - old.as_ref().map_or(0, MapEntry::cost);
        if let Some(owner) = owner_of(&entry.fields())
            && let Some(own) = self.owners.get_mut(&owner)
        {
            own.entries.remove(entry);
            own.entries.extend(new.clone());
            let hidden_since = own.hidden_since;
            if own.entries.is_empty() {
                self.owners.remove(&owner);
                self.hidden.remove(&(hidden_since.unwrap_or_default(), owner));
            }
            if hidden_since.is_some() {
                return;
            }
        }
        self.replace_in_bucket(old, new);
    }

    fn replace_in_bucket(&mut self, old: Option<MapEntry>, new: Option<MapEntry>) {
        let Some(entry) = new.as_ref().or(old.as_ref()) else { return };
        let Some(bucket) = self.buckets.get_mut(bucket_of(entry.id())) else { return };
        _ = if new.is_some() { bucket.entries.replace(entry.clone()) } else { bucket.entries.take(entry) };
        let difference = new.as_ref().map_or(0, summand).wrapping_sub(old.as_ref().map_or(0, summand));
        bucket.sum = bucket.sum.wrapping_add(difference);
        self.total = self.total.wrapping_add(difference);
        self.used =
            self.used + new.as_ref().map_or(0, MapEntry::cost) - old.as_ref().map_or(0, MapEntry::cost);
        match [old, new].map(|entry| entry.filter(|entry| entry.fields().value.is_some())) {
            // Only the time for which its tombstone will be kept has changed.
            [Some(_), Some(new)] if difference == 0 => self.view.apply(&MapChange::Written(new)),
            [_, Some(new)] => self.change(MapChange::Written(new)),
            [Some(old), None] => self.change(MapChange::Removed(old)),
            [None, None] => {}
        }
    }

    fn change(&mut self, change: MapChange) {
        self.view.apply(&change);
        if self.view.is_complete() {
            self.changes.push(change);
        }
    }

    /// Computes again all that the table keeps up to date, and names the first difference.
    #[cfg(feature = "sim")]
    pub(super) fn audit(&self) -> Result<(), &'static str> {
        let sum = |bucket: &MapBucket| bucket.entries.iter().map(summand).fold(0, u64::wrapping_add);
        let shown = || self.buckets.iter().flat_map(|bucket| &bucket.entries);
        let hidden = self.owners.values().filter(|own| own.hidden_since.is_some());
        let all = || shown().chain(hidden.clone().flat_map(|own| &own.entries));
        let values = shown().filter(|entry| entry.fields().value.is_some());
        let visible = self.view.entries("").map(fingerprint).fold(0, u64::wrapping_add);
        let checks = [
            (self.buckets.iter().all(|bucket| bucket.sum == sum(bucket)), "a sum is wrong"),
            (self.total == self.sums().fold(0, u64::wrapping_add), "the total is wrong"),
            (visible == values.map(fingerprint).fold(0, u64::wrapping_add), "readers see other entries"),
            (self.used == shown().map(MapEntry::cost).sum::<usize>(), "the bytes in use are miscounted"),
            (self.held == all().map(MapEntry::cost).sum::<usize>(), "the bytes held are miscounted"),
            (self.held <= self.limit.saturating_mul(2), "it exceeds its limit"),
            (self.deadlines.len() == all().filter_map(deadline_of).count(), "the deadlines are wrong"),
            (self.hidden.len() == hidden.clone().count(), "the hidden owners are wrong"),
        ];
        checks.into_iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, what)| Err(what))
    }
}

fn owner_of(entry: &EntryFields<'_>) -> Option<OwnerId> {
    entry.is_own.then(|| (entry.writer.into(), entry.version.start))
}

fn deadline_of(entry: &MapEntry) -> Option<(Time, u64, MapEntry)> {
    let fields = entry.fields();
    let due = match fields.value {
        Some(_) => fields.expires,
        None if fields.is_retired => fields.kept + GRACE * 2,
        None => fields.kept,
    };
    (due != Time::FAR).then(|| (due, fields.version.start, entry.clone()))
}

fn bucket_of(id: &[u8]) -> usize {
    crc32fast::hash(id) as usize % BUCKETS
}

/// Identifies a write: SipHash-1-3 of the id, with the version as its key. It doesn't change when the entry expires.
pub(super) fn fingerprint(entry: &MapEntry) -> u64 {
    let EntryVersion { stamp, start } = entry.fields().version;
    let mut hasher = SipHasher13::new_with_keys(stamp, start);
    hasher.write(entry.id());
    hasher.finish()
}

fn summand(entry: &MapEntry) -> u64 {
    if entry.fields().is_retired { 0 } else { fingerprint(entry) }
}
