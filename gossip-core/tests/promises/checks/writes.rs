//! All writes to the map, and which of two must win according to the manual.

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use gossip_core::{MapChange, MapEntry, Time};

use crate::checks::leading_number;
use crate::manual::millis;
use crate::process::Pid;
use crate::run::Run;

/// The value of an entry begins with the number of its write.
pub type WriteId = usize;

#[derive(Default)]
pub struct Writes {
    pub all: Vec<Write>,
    pub by_slot: BTreeMap<Slot, Vec<WriteId>>,
    pub copies: BTreeMap<Pid, MapCopy>,
}

/// A key, and for an own entry its process.
pub type Slot = (String, Option<Pid>);

pub struct Write {
    pub writer: Pid,
    pub slot: Slot,
    pub at: Time,
    /// The writer's time of day.
    pub clock: SystemTime,
    pub is_deletion: bool,
    pub expires: Option<Time>,
    /// The value that the writer saw.
    pub replaced: Option<WriteId>,
    pub is_large: bool,
    /// The processes that have had it, and when each last received it.
    pub holders: BTreeMap<Pid, Time>,
}

/// What one process has had in its map.
#[derive(Default)]
pub struct MapCopy {
    pub has_first_event: bool,
    /// Its own writes, and those that it was notified of.
    pub seen: BTreeSet<WriteId>,
    /// Shared entries whose deletion it was notified of.
    pub deleted: BTreeSet<WriteId>,
    pub load: Option<Load>,
    /// The seeds of its last join, and when that join ended.
    pub sources: Vec<Pid>,
    pub loaded: Option<Time>,
}

/// What a joining node must receive.
#[derive(Clone)]
pub struct Load {
    pub begun: Time,
    /// Each write, with the processes through which it has to come.
    pub writes: Vec<(WriteId, Vec<Pid>)>,
}

pub fn id_of(entry: &MapEntry) -> WriteId {
    leading_number(entry.value())
}

pub fn describe(change: &MapChange) -> String {
    match change {
        MapChange::Written(entry) => format!("{} is w{}", entry.key(), id_of(entry)),
        MapChange::Removed(entry) => format!("{} is gone, was w{}", entry.key(), id_of(entry)),
        MapChange::Reload => "the map is loaded".to_owned(),
    }
}

impl Run {
    /// The value that a process reads now.
    pub fn read(&self, pid: Pid, (key, owner): &Slot) -> Option<WriteId> {
        let map = self.world.machine(self.processes[pid].host).map().unwrap();
        let entry = match owner {
            Some(owner) => map.get_own(key, self.processes[*owner].name.as_bytes()),
            None => map.get(key),
        };
        entry.map(id_of)
    }

    pub fn read_all(&self, pid: Pid) -> Vec<WriteId> {
        self.world.machine(self.processes[pid].host).map().unwrap().entries("").map(id_of).collect()
    }

    /// Whether `new` must win over `old`, which has the same key.
    pub fn must_win(&self, new: WriteId, old: WriteId) -> bool {
        if old >= new {
            return false;
        }
        let newer = &self.writes.all[new];
        let older = &self.writes.all[old];
        older.writer == newer.writer
            || newer.replaced == Some(old)
            || older.at + self.mix.clock_error + millis(1) < newer.at
            || older
                .expires
                .is_some_and(|expires| expires + self.limits.round_trips < newer.at && !self.may_be_late(old))
                && !self.may_outrank(older, newer)
    }

    /// Whether an expired entry has left a tombstone that the writer of `newer` didn't know, with a later stamp. It leaves
    /// one if it has replaced another entry, and otherwise only for a second.
    fn may_outrank(&self, older: &Write, newer: &Write) -> bool {
        // LIMITS.md: If an entry wins because of a wrong clock and has already expired, its key disappears
        let is_close =
            older.expires.zip(newer.expires).is_some_and(|(old, new)| new.since(old) < millis(1100));
        (self.writes.by_slot[&newer.slot].len() > 2 || is_close)
            && self.latest_clock(older) > newer.clock
            && older.holders.get(&newer.writer).is_none_or(|&received| received > newer.at)
    }

    /// A write is stamped later than the one that it replaces, so it inherits the time of a fast clock.
    fn latest_clock(&self, write: &Write) -> SystemTime {
        std::iter::successors(Some(write), |write| write.replaced.map(|id| &self.writes.all[id]))
            .fold(write.clock, |latest, write| latest.max(write.clock))
    }

    /// Whether a process shows a write, or the effect of another one that may have won over it.
    pub fn has(&self, pid: Pid, id: WriteId) -> bool {
        let slot = &self.writes.all[id].slot;
        if let Some(shown) = self.read(pid, slot)
            && !self.may_have_been_revived(shown)
        {
            // The later of two concurrent writes wins only until it expires.
            let write = &self.writes.all[id];
            let has_lapsed = write.replaced != Some(shown)
                && write.writer != self.writes.all[shown].writer
                && write.expires.is_some_and(|expires| expires <= self.now());
            return self.writes.all[shown].slot == *slot && (has_lapsed || !self.must_win(id, shown));
        }
        self.writes.by_slot[slot].iter().any(|&other| {
            let write = &self.writes.all[other];
            let is_gone =
                write.is_deletion || write.expires.is_some_and(|expires| expires <= self.now() + millis(5));
            is_gone && !self.must_win(id, other)
        })
    }

    fn may_have_been_revived(&self, id: WriteId) -> bool {
        self.writes.all[id].expires.is_some_and(|expires| expires < self.now()) && self.may_be_late(id)
    }

    /// Whether a process that has had an entry may have received it late, and so with too much time left.
    pub fn may_be_late(&self, id: WriteId) -> bool {
        // LIMITS.md: After a suspension or a stalled connection, an expired entry can appear again
        let write = &self.writes.all[id];
        let holders: Vec<_> = write.holders.keys().copied().collect();
        // A node that is still loading passes entries on without having had an event for them.
        let loaders = self.writes.copies.iter().filter(|(_, copy)| !copy.has_first_event);
        let all: Vec<_> = loaders
            .map(|(&pid, _)| pid)
            .filter(|&pid| self.processes[pid].ended.is_none_or(|ended| ended > write.at))
            .chain(holders)
            .collect();
        let hosts = self.hosts_of(&all);
        self.network.is_cut(&hosts, write.at - self.limits.recovery)
            || !self.network.delay_by_losses(&hosts, write.at - self.limits.about_a_second).is_zero()
    }
}
