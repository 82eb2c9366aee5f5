//! A row for each process that has broadcast: how far its sequence numbers go, and which of them this node lacks.
//!
//! Rows outlive messages, so a node knows what it has missed however long it was away. A number that is neither in a
//! gap nor above the highest has been dealt with, and its message is never delivered again.

use std::collections::BTreeMap;
use std::time::Duration;

use super::digest::Id;
use crate::base::time::Time;
use crate::wire::rows::Numbers;

/// A row expires this long after its process was last a live member, or was last heard of.
const REMEMBERED: Duration = Duration::from_secs(24 * 3600);

/// A row that expires within this time is neither summed nor sent, so that members don't hand it back and forth.
const LAST_HOUR: Duration = Duration::from_secs(3600);

/// How often the rows of live members are renewed. Members disagree by this much about the end of a row.
const SWEEP_INTERVAL: Duration = Duration::from_secs(300);

/// A full table keeps rows that were renewed within this time, because members may still store their messages.
const IN_USE: Duration = Duration::from_secs(1200);

/// Beyond this many gaps in all rows, the lowest gap counts as lost.
const GAPS_MAX: usize = 1 << 16;

#[derive(Debug, Default)]
pub(super) struct SenderTable {
    rows: BTreeMap<u64, SenderRow>,
    rows_max: usize,
    /// The last number of each gap, and when the gap was found, by its first number.
    gaps: BTreeMap<Id, (u64, Time)>,
    /// No gap was found earlier.
    oldest_gap: Time,
    checksum: u64,
    /// When a highest number last rose.
    changed: Time,
    next_sweep: Time,
    /// An unknown row that expires by this time may have been here, and is ignored.
    evicted_until: Time,
    /// No row can be evicted earlier.
    full_until: Time,
    lost: u64,
    /// The instances to which the lost messages belong, and when their gaps were found.
    lost_from: Vec<(u64, Time)>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SenderRow {
    pub(super) highest: u64,
    /// The highest number that expired, overflowed, was lost or preceded the join. There is no gap below it.
    pub(super) dropped: u64,
    /// That number is known to have existed at this time.
    pub(super) dropped_existed: Time,
    pub(super) expires: Time,
    is_shared: bool,
}

impl SenderRow {
    fn summand(&self, instance: u64) -> u64 {
        if self.is_shared { instance.wrapping_mul(self.highest) } else { 0 }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sighting {
    New,
    Repeated,
    TableFull,
}

impl SenderTable {
    pub(super) fn new(rows_max: usize) -> Self {
        Self { rows_max, ..Self::default() }
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    /// 0 if there is no row to compare.
    pub(super) fn checksum(&self) -> u64 {
        self.checksum
    }

    pub(super) fn changed(&self) -> Time {
        self.changed
    }

    pub(super) fn row(&self, instance: u64) -> Option<&SenderRow> {
        self.rows.get(&instance)
    }

    /// The instances of the rows that members compare.
    pub(super) fn shared(&self) -> impl Iterator<Item = u64> {
        self.rows.iter().filter(|(_, row)| row.is_shared).map(|(instance, _)| *instance)
    }

    /// Notes a message that has arrived.
    pub(super) fn insert(&mut self, now: Time, id: Id) -> Sighting {
        let Some(before) = self.set_highest(now, id, now + REMEMBERED) else { return Sighting::TableFull };
        if id.sequence > before {
            self.open_gap(now, id.instance, before + 1, id.sequence - 1);
        } else if self.close(id.instance, id.sequence, id.sequence) == 0 {
            return Sighting::Repeated;
        }
        debug_assert!(!self.lacks(id), "a message is new only once");
        Sighting::New
    }

    /// Notes a message of this node, whose row always has room.
    pub(super) fn insert_own(&mut self, now: Time, id: Id) {
        self.rows.entry(id.instance).or_default();
        self.set_highest(now, id, now + REMEMBERED);
    }

    /// Notes that a number exists. Its row lasts at least for the time `remaining`, if a member has named one.
    pub(super) fn raise(&mut self, now: Time, id: Id, remaining: Option<Duration>) {
        let expires = now + remaining.unwrap_or(REMEMBERED).min(REMEMBERED);
        if let Some(before) = self.set_highest(now, id, expires).filter(|before| *before < id.sequence) {
            self.open_gap(now, id.instance, before + 1, id.sequence);
        }
    }

    /// Returns the former highest number, or `None` if there is no room for the row.
    fn set_highest(&mut self, now: Time, id: Id, expires: Time) -> Option<u64> {
        if !self.rows.contains_key(&id.instance) && !self.make_room(now, expires) {
            return None;
        }
        let row = self.rows.entry(id.instance).or_default();
        let before = *row;
        row.highest = row.highest.max(id.sequence);
        row.expires = row.expires.max(expires);
        row.is_shared = row.expires > now + LAST_HOUR;
        let others = self.checksum.wrapping_sub(before.summand(id.instance));
        self.checksum = others.wrapping_add(row.summand(id.instance));
        if row.highest > before.highest {
            self.changed = now;
        }
        debug_assert!(row.dropped <= row.highest);
        Some(before.highest)
    }

    /// A full table evicts a sixteenth of its rows, those that expire first.
    fn make_room(&mut self, now: Time, expires: Time) -> bool {
        if self.rows.len() >= self.rows_max && now >= self.full_until {
            let mut ends: Vec<_> = self.rows.values().map(|row| row.expires).collect();
            let (_, last, _) = ends.select_nth_unstable(self.rows.len() / 16);
            let last = (*last).min(now + REMEMBERED - IN_USE);
            self.retain(|_, row| row.expires > last);
            self.evicted_until = last + 2 * SWEEP_INTERVAL;
            self.full_until = now + Duration::from_secs(1);
        }
        self.rows.len() < self.rows_max && expires > self.evicted_until
    }

    /// Renews the rows of live processes, and removes those that have expired.
    pub(super) fn sweep(&mut self, now: Time, is_live: impl Fn(u64) -> bool) {
        self.next_sweep = now + SWEEP_INTERVAL;
        self.retain(|instance, row| {
            if is_live(instance) {
                row.expires = now + REMEMBERED;
            }
            row.is_shared = row.expires > now + LAST_HOUR;
            row.expires > now
        });
    }

    pub(super) fn is_sweep_due(&self, now: Time) -> bool {
        now >= self.next_sweep && !self.rows.is_empty()
    }

    fn retain(&mut self, mut keep: impl FnMut(u64, &mut SenderRow) -> bool) {
        debug_assert_eq!(self.checksum, self.sum_of_rows(), "the checksum follows every change of a row");
        debug_assert!(self.gaps.iter().all(|(first, (last, _))| self.is_valid_gap(*first, *last)));
        self.rows.retain(|instance, row| keep(*instance, row));
        self.gaps.retain(|first, _| self.rows.contains_key(&first.instance));
        self.checksum = self.sum_of_rows();
    }

    fn sum_of_rows(&self) -> u64 {
        self.rows.iter().map(|(instance, row)| row.summand(*instance)).fold(0, u64::wrapping_add)
    }

    fn open_gap(&mut self, found: Time, instance: u64, first: u64, last: u64) {
        if first <= last {
            let first = Id { instance, sequence: first };
            let replaced = self.gaps.insert(first, (last, found));
            debug_assert!(replaced.is_none() && self.is_valid_gap(first, last), "{first:?} to {last}");
        }
    }

    /// A gap lies above `dropped` and not above `highest`, and overlaps no other gap. Otherwise a message could be
    /// delivered twice, or after its loss was reported.
    fn is_valid_gap(&self, first: Id, last: u64) -> bool {
        self.row(first.instance).is_some_and(|row| row.dropped < first.sequence && last <= row.highest)
            && self.gaps_within(first.instance, first.sequence, last).count() == 1
    }

    /// Whether a message would be new.
    pub(super) fn lacks(&self, id: Id) -> bool {
        self.row(id.instance).is_none_or(|row| id.sequence > row.highest)
            || self.gaps_within(id.instance, id.sequence, id.sequence).next().is_some()
    }

    /// The gaps of a row that overlap these numbers, the highest first.
    pub(super) fn gaps_within(&self, instance: u64, first: u64, last: u64) -> impl Iterator<Item = Numbers> {
        let below = self.gaps.range(Id { instance, sequence: 0 }..=Id { instance, sequence: last }).rev();
        below.map(|(start, (end, _))| start.sequence..=*end).take_while(move |gap| *gap.end() >= first)
    }

    /// The missing messages among these numbers, the highest first.
    pub(super) fn missing(&self, instance: u64, first: u64, last: u64) -> impl Iterator<Item = Id> {
        let gaps = self.gaps_within(instance, first, last);
        let numbers = gaps.flat_map(move |gap| (first.max(*gap.start())..=last.min(*gap.end())).rev());
        numbers.map(move |sequence| Id { instance, sequence })
    }

    /// The instance of each gap, and when the gap was found.
    pub(super) fn gaps(&self) -> impl Iterator<Item = (u64, Time)> {
        self.gaps.iter().map(|(first, (_, found))| (first.instance, *found))
    }

    /// When the gap of a missing message was found.
    pub(super) fn missing_since(&self, id: Id) -> Option<Time> {
        let (_, &(last, found)) = self.gaps.range(Id { sequence: 0, ..id }..=id).next_back()?;
        (id.sequence <= last).then_some(found)
    }

    /// Removes these numbers from the gaps. Returns how many were in one.
    pub(super) fn close(&mut self, instance: u64, first: u64, last: u64) -> u64 {
        let id = |sequence| Id { instance, sequence };
        let mut closed = 0;
        loop {
            let Some(gap) = self.gaps_within(instance, first, last).next() else { return closed };
            let Some((end, found)) = self.gaps.remove(&id(*gap.start())) else { return closed };
            closed += end.min(last) - first.max(*gap.start()) + 1;
            if *gap.start() < first {
                self.open_gap(found, instance, *gap.start(), first - 1);
            }
            if end > last {
                self.open_gap(found, instance, last + 1, end);
            }
        }
    }

    /// Gives up `last`, which `existed` at that time, and all lower numbers. Returns how many of them were missing.
    pub(super) fn skip_up_to(&mut self, last: Id, existed: Time) -> u64 {
        let row = self.rows.get_mut(&last.instance);
        let Some(row) = row.filter(|row| row.dropped < last.sequence) else { return 0 };
        row.dropped = last.sequence.min(row.highest);
        row.dropped_existed = existed;
        self.close(last.instance, 1, last.sequence)
    }

    /// The same, and counts the missing ones as lost.
    pub(super) fn drop_up_to(&mut self, last: Id, existed: Time) {
        let lowest_gap = self.gaps.range(Id { sequence: 0, ..last }..=last).next();
        self.lost_from.extend(lowest_gap.map(|(_, &(_, found))| (last.instance, found)));
        let lost = self.skip_up_to(last, existed);
        self.lost = self.lost.saturating_add(lost);
    }

    /// The instances whose messages were lost since the last call, and when their gaps were found.
    pub(super) fn take_lost_from(&mut self) -> Vec<(u64, Time)> {
        std::mem::take(&mut self.lost_from)
    }

    /// Gives up all gaps without counting them.
    pub(super) fn skip_gaps(&mut self, now: Time) {
        while let Some((first, (last, _))) = self.gaps.pop_last() {
            self.skip_up_to(Id { sequence: last, ..first }, now);
        }
    }

    /// Gives up the gaps that have been open for longer than `storage_time`. Returns how many messages were lost since
    /// the last call.
    pub(super) fn take_lost(&mut self, now: Time, storage_time: Duration) -> u64 {
        if now.since(self.oldest_gap) > storage_time || self.gaps.len() > GAPS_MAX {
            let surplus = self.gaps.len().saturating_sub(GAPS_MAX);
            let is_over = |place: usize, found: Time| place < surplus || now.since(found) > storage_time;
            let gaps = self.gaps.iter().enumerate().filter(|(place, (_, gap))| is_over(*place, gap.1));
            let gaps: Vec<_> =
                gaps.map(|(_, (first, gap))| (Id { sequence: gap.0, ..*first }, gap.1)).collect();
            for (last, found) in gaps {
                self.drop_up_to(last, found);
            }
            self.oldest_gap = self.gaps().map(|(_, found)| found).min().unwrap_or(now);
        }
        std::mem::take(&mut self.lost)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::base::rng::Rng;

    const MINUTE: Duration = Duration::from_secs(60);

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    fn id(instance: u64, sequence: u64) -> Id {
        Id { instance, sequence }
    }

    #[test]
    fn each_number_is_new_once_in_any_order() {
        let mut rng = Rng::from_seed(1);
        let mut table = SenderTable::new(10);
        let mut seen = BTreeSet::new();
        for _ in 0..5000 {
            let low = 1 + rng.below(500) as u64;
            let id = if rng.chance(0.5) { id(1, low) } else { id(2, u64::MAX - low % 300) };

            assert_eq!(table.lacks(id), !seen.contains(&id));
            assert_eq!(table.insert(at(0), id) == Sighting::New, seen.insert(id));
        }
        assert_eq!(table.checksum(), 500 - 2);
    }

    #[test]
    fn each_gap_is_lost_once_after_its_own_storage_time() {
        let mut table = SenderTable::new(10);
        for (second, sequence) in [(0, 1), (0, 3), (0, 2), (1, 5), (30, 8)] {
            table.insert(at(second), id(7, sequence));
        }

        assert_eq!([61, 62, 90, 91, 200].map(|second| table.take_lost(at(second), MINUTE)), [0, 1, 0, 2, 0]);
        assert_eq!(table.insert(at(200), id(7, 4)), Sighting::Repeated);
    }

    #[test]
    fn a_new_sender_every_second_for_two_days_fits_the_table() {
        let mut table = SenderTable::new(4096);
        for second in 1..2 * 24 * 3600 {
            assert_eq!(table.insert(at(second), id(second, 1)), Sighting::New);
            assert!(table.len() <= 4096);
        }

        table.raise(at(2 * 24 * 3600), id(1, 1), Some(REMEMBERED / 2));

        assert!(table.row(1).is_none(), "a member can't bring back an evicted row");
    }

    #[test]
    fn a_full_table_keeps_rows_whose_messages_may_be_stored() {
        let mut table = SenderTable::new(1);
        table.insert(at(0), id(1, 1));

        assert_eq!(table.insert(at(600), id(2, 1)), Sighting::TableFull);
        assert_eq!(table.insert(at(1201), id(2, 1)), Sighting::New);
    }
}
