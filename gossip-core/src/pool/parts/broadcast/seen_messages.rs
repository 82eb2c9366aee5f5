//! Which messages were seen, so that each is delivered once.
//!
//! Each origin has a window of its latest sequence numbers. Earlier numbers count as seen. An origin is forgotten only
//! after it has been silent for longer than members store messages. If there is no room until then, messages of further
//! origins are dropped, because delivering twice would be worse.
//!
//! A gap is closed by repairs while other members store the missing messages. After that they are lost, unless
//! a member has [explained](super::gaps) the gap.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::parts::broadcast::envelope::{DigestEntry, Id};
use crate::pool::parts::broadcast::message_store::MESSAGES_MAX;

/// Sequence numbers in a window: as many as other members may store, and send again.
const SPAN: u64 = MESSAGES_MAX as u64;

/// Gaps of one origin that are found within this time expire together, so that few have to be remembered.
const GAPS_TOGETHER: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct SeenMessages {
    windows: BTreeMap<u64, Window>,
    origins_max: usize,
    /// No origin can be forgotten earlier: until then there is no need to look for one.
    full_until: Time,
    /// No gap is older.
    oldest_gap: Option<Time>,
    /// See [`forget_gaps`](Self::forget_gaps).
    excused_until: Time,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sighting {
    /// This many earlier messages of its origin have fallen out of the window, and can't arrive any more.
    New {
        lost: u64,
    },
    Repeated,
    TooManyOrigins,
}

impl SeenMessages {
    pub(crate) fn new(origins_max: usize) -> Self {
        let full_until = Time::ZERO;
        let excused_until = Time::ZERO;
        Self { windows: BTreeMap::new(), origins_max, full_until, oldest_gap: None, excused_until }
    }

    /// Notes a message. Origins that were silent for `memory` may be forgotten.
    pub(crate) fn insert(&mut self, now: Time, memory: Duration, id: Id, is_named: bool) -> Sighting {
        let is_excused = now <= self.excused_until;
        let Some(window) = self.window(now, memory, id.instance) else { return Sighting::TooManyOrigins };
        if window.last == 0 && !is_excused {
            if window.unclear == 0 && id.sequence > 1 {
                window.lacks_first = true;
            }
            window.last = window.unclear;
        }
        let follows_gap = window.last > 0 && id.sequence > window.last.saturating_add(1);
        let Some(lost) = window.insert(id.sequence) else { return Sighting::Repeated };
        window.has_names |= is_named;
        if follows_gap {
            match window.gaps.back_mut() {
                Some((at, end)) if now.since(*at) < GAPS_TOGETHER => *end = id.sequence,
                _ => window.gaps.push_back((now, id.sequence)),
            }
            self.oldest_gap = self.oldest_gap.or(Some(now));
        }
        Sighting::New { lost }
    }

    /// How many messages have been missing for longer than `patience`. Each is counted once.
    pub(crate) fn take_lost(&mut self, now: Time, patience: Duration) -> u64 {
        let is_old = |at: Time| now.since(at) > patience;
        if !self.oldest_gap.is_some_and(is_old) {
            return 0;
        }
        let mut lost = 0;
        for window in self.windows.values_mut() {
            while let Some((_, end)) = window.gaps.pop_front_if(|(at, _)| is_old(*at)) {
                lost += window.missing(end);
                window.unclear = window.unclear.max(end);
                window.lacks_first = false;
            }
        }
        self.oldest_gap =
            self.windows.values().filter_map(|window| window.gaps.front()).map(|(at, _)| *at).min();
        lost
    }

    pub(crate) fn contains(&self, id: Id) -> bool {
        self.windows.get(&id.instance).is_some_and(|window| window.contains(id.sequence))
    }

    /// The messages of an entry that were not seen.
    pub(crate) fn unseen<'a>(&'a self, entry: &'a DigestEntry) -> impl Iterator<Item = Id> + 'a {
        let window = self.windows.get(&entry.instance);
        entry.ids().filter(move |id| window.is_none_or(|window| !window.contains(id.sequence)))
    }

    /// Forgets all gaps, because a loss has already been reported, or this node was not a member. That includes the
    /// gap before each origin's next message, if it arrives by `until`.
    pub(crate) fn forget_gaps(&mut self, until: Time) {
        for window in self.windows.values_mut() {
            window.unclear = window.unclear.max(window.last);
            window.last = 0;
            window.gaps.clear();
            window.lacks_first = false;
        }
        self.oldest_gap = None;
        self.excused_until = until;
    }

    /// Whether an origin may have gaps that aren't losses, or losses that aren't gaps.
    pub(crate) fn needs_explanation(&self, instance: u64) -> bool {
        let window = self.windows.get(&instance);
        window.is_some_and(|window| window.lacks_first || window.has_names && !window.gaps.is_empty())
    }

    /// The messages of an origin that will count as lost unless they arrive, ascending.
    pub(crate) fn missing(&self, instance: u64) -> impl Iterator<Item = Id> {
        self.windows.get(&instance).into_iter().flat_map(move |window| {
            let first = window.floor.max(window.unclear.saturating_add(1));
            let missing = (first..window.last).filter(|sequence| !window.contains(*sequence));
            missing.map(move |sequence| Id { instance, sequence })
        })
    }

    /// Whether messages before the first one that arrived are missing, and may have been meant for this node.
    pub(crate) fn lacks_first(&self, instance: u64) -> bool {
        self.windows.get(&instance).is_some_and(|window| {
            window.lacks_first
                && (window.floor.max(1)..window.unclear).any(|sequence| !window.contains(sequence))
        })
    }

    /// Notes the first message that an origin sent after this node had joined, or `None` if that can't be found out.
    /// Returns whether this was unknown.
    pub(crate) fn set_first(&mut self, now: Time, instance: u64, first: Option<u64>) -> bool {
        let Some(window) = self.windows.get_mut(&instance).filter(|window| window.lacks_first) else {
            return false;
        };
        window.lacks_first = false;
        if let Some(first) = first.filter(|first| *first < window.unclear) {
            window.unclear = first.saturating_sub(1);
            if window.gaps.is_empty() {
                window.gaps.push_back((now, window.last));
            }
            self.oldest_gap.get_or_insert(now);
        }
        true
    }

    /// Counts a missing message as seen, because a newer one has replaced it. Returns whether it was missing.
    pub(crate) fn skip(&mut self, id: Id) -> bool {
        let window = self.windows.get_mut(&id.instance).filter(|window| id.sequence < window.last);
        window.and_then(|window| window.insert(id.sequence)).is_some()
    }

    /// When this node first heard of an origin.
    pub(crate) fn known_since(&self, instance: u64) -> Option<Time> {
        self.windows.get(&instance).map(|window| window.since)
    }

    /// Whether any message of this origin was seen.
    pub(crate) fn knows(&self, instance: u64) -> bool {
        self.windows.contains_key(&instance)
    }

    /// Counts `last` and the earlier messages of its origin as seen.
    pub(crate) fn insert_up_to(&mut self, now: Time, memory: Duration, last: Id) {
        if let Some(window) = self.window(now, memory, last.instance) {
            window.insert_up_to(last.sequence);
        }
    }

    /// How many origins are remembered.
    pub(crate) fn len(&self) -> usize {
        self.windows.len()
    }

    /// The window of an origin, if there is room for it.
    fn window(&mut self, now: Time, memory: Duration, instance: u64) -> Option<&mut Window> {
        if self.windows.len() >= self.origins_max && !self.windows.contains_key(&instance) {
            if now < self.full_until {
                return None;
            }
            let mut oldest = now;
            self.windows.retain(|_, window| {
                let is_kept = now.since(window.used) <= memory;
                oldest = if is_kept { oldest.min(window.used) } else { oldest };
                is_kept
            });
            if self.windows.len() >= self.origins_max {
                self.full_until = oldest + memory;
                return None;
            }
        }
        let window =
            self.windows.entry(instance).or_insert_with(|| Window { since: now, ..Window::default() });
        window.used = now;
        Some(window)
    }
}

/// The latest sequence numbers of one origin. Its memory covers the numbers from the first that is
/// missing to the last that was seen.
#[derive(Debug, Default)]
struct Window {
    /// All numbers below count as seen; a multiple of 64.
    floor: u64,
    /// Bits from the floor on.
    words: VecDeque<u64>,
    since: Time,
    used: Time,
    /// The origin has sent named messages.
    has_names: bool,
    /// It isn't known which of the messages before the first one that arrived were sent after this node joined.
    lacks_first: bool,
    /// A missing number up to this one need not count as lost: the message may have been sent before this node joined,
    /// or been reported already.
    unclear: u64,
    /// The highest number that was seen.
    last: u64,
    /// When numbers below each of these were found to be missing, the earliest first.
    gaps: VecDeque<(Time, u64)>,
}

impl Window {
    fn insert_up_to(&mut self, sequence: u64) {
        self.unclear = self.unclear.max(sequence);
        self.last = self.last.max(sequence);
        self.raise_floor(sequence / 64 * 64);
        if self.floor <= sequence {
            let seen = u64::MAX >> (63 - sequence % 64);
            match self.words.front_mut() {
                Some(word) => *word |= seen,
                None => self.words.push_back(seen),
            }
            self.drop_full();
        }
    }

    /// How many numbers below `end` are missing, without those that are [`unclear`](Self::unclear);
    /// at most [`SPAN`].
    fn missing(&self, end: u64) -> u64 {
        let first = self.floor.max(self.unclear.saturating_add(1));
        let Some(all) = end.checked_sub(first) else { return 0 };
        // The bits of a word that are for numbers below `end`.
        let below = |end: u64, word: u64| match end.saturating_sub(word) {
            0 => 0,
            bits => u64::MAX >> 64_u64.saturating_sub(bits),
        };
        let words = self.words.iter().zip((self.floor..end).step_by(64));
        let seen = words.map(|(bits, word)| bits & below(end, word) & !below(first, word));
        (all - seen.map(|bits| u64::from(bits.count_ones())).sum::<u64>()).min(SPAN)
    }

    fn contains(&self, sequence: u64) -> bool {
        let Some((word, bit)) = self.place(sequence) else { return true };
        self.words.get(word).is_some_and(|word| word & bit != 0)
    }

    /// How many missing numbers fall out of the window; `None` if the number was seen before.
    fn insert(&mut self, sequence: u64) -> Option<u64> {
        if self.last == 0 {
            self.unclear = self.unclear.max(sequence);
        }
        let lost = self.raise_floor(sequence.saturating_sub(SPAN - 1) / 64 * 64);
        let (word, bit) = self.place(sequence)?;
        if self.words.len() <= word {
            self.words.resize(word + 1, 0);
        }
        let word = self.words.get_mut(word).filter(|word| **word & bit == 0)?;
        *word |= bit;
        self.last = self.last.max(sequence);
        self.drop_full();
        Some(lost)
    }

    /// The word and the bit of a number; `None` below the floor.
    fn place(&self, sequence: u64) -> Option<(usize, u64)> {
        let offset = sequence.checked_sub(self.floor)?;
        Some((usize::try_from(offset / 64).ok()?, 1 << (offset % 64)))
    }

    /// Drops what lies below `floor`, a multiple of 64. Returns how many numbers were [`missing`](Self::missing).
    fn raise_floor(&mut self, floor: u64) -> u64 {
        if floor <= self.floor {
            return 0;
        }
        let lost = self.missing(floor);
        let words = usize::try_from((floor - self.floor) / 64).unwrap_or(usize::MAX);
        self.words.drain(..words.min(self.words.len()));
        self.floor = floor;
        lost
    }

    /// Drops full words at the front. Sequence numbers begin at 1, so bit 0 is never set.
    fn drop_full(&mut self) {
        while let Some(&front) = self.words.front() {
            // The last word of all numbers stays.
            let next = self.floor.checked_add(64).filter(|_| front | u64::from(self.floor == 0) == u64::MAX);
            let Some(next) = next else { break };
            self.words.pop_front();
            self.floor = next;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    fn id(sequence: u64) -> Id {
        Id { instance: 7, sequence }
    }

    const NEW: Sighting = Sighting::New { lost: 0 };

    fn insert(seen: &mut SeenMessages, sequence: u64) -> Sighting {
        seen.insert(Time::ZERO, LONG, id(sequence), false)
    }

    #[test]
    fn each_number_is_new_once_in_any_order() {
        let mut seen = SeenMessages::new(10);
        let mut order: Vec<u64> = (1..=1000).collect();
        crate::base::rng::Rng::from_seed(1).shuffle(&mut order);

        for sequence in &order {
            assert_eq!(insert(&mut seen, *sequence), NEW);
        }
        for sequence in 1..=1000 {
            assert_eq!(insert(&mut seen, sequence), Sighting::Repeated);
        }
        assert!(seen.windows[&7].words.len() <= 1, "what is complete takes no memory");
    }

    #[test]
    fn a_window_is_bounded_and_earlier_numbers_count_as_seen() {
        let mut seen = SeenMessages::new(10);
        insert(&mut seen, 1);

        insert(&mut seen, 1_000_000);
        insert(&mut seen, u64::MAX);

        assert_eq!(insert(&mut seen, 2), Sighting::Repeated);
        assert!(seen.windows[&7].words.len() <= SPAN as usize / 64 + 1);
    }

    #[test]
    fn the_highest_numbers_are_numbers_like_others() {
        for first in [u64::MAX - 200, u64::MAX - 63, u64::MAX] {
            let mut seen = SeenMessages::new(10);

            (first..=u64::MAX).for_each(|sequence| assert_eq!(insert(&mut seen, sequence), NEW));
            seen.insert_up_to(Time::ZERO, LONG, id(u64::MAX));

            assert!((first..=u64::MAX).all(|sequence| insert(&mut seen, sequence) == Sighting::Repeated));
        }
    }

    #[test]
    fn what_falls_out_of_the_window_or_stays_away_is_lost() {
        let mut seen = SeenMessages::new(10);
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        (5..=100).for_each(|sequence| _ = insert(&mut seen, sequence));
        assert_eq!(insert(&mut seen, 111), NEW);

        assert_eq!(seen.take_lost(at(60), LONG), 0, "repairs may still come");
        assert_eq!(seen.take_lost(at(61), LONG), 10, "but 1 to 4 are from before its time");
        assert_eq!(seen.take_lost(at(200), LONG), 0, "each is counted once");

        assert_eq!(insert(&mut seen, 120), NEW);
        let past = 128 + SPAN - 1;
        assert_eq!(insert(&mut seen, past), Sighting::New { lost: 128 - 112 - 1 });
    }

    #[test]
    fn a_gap_that_was_repaired_does_not_delay_the_report_of_later_ones() {
        let mut seen = SeenMessages::new(10);
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        for (second, sequence) in [(0, 1), (0, 3), (0, 2), (1, 5), (30, 8)] {
            seen.insert(at(second), LONG, id(sequence), false);
        }

        assert_eq!([60, 61, 90, 91].map(|second| seen.take_lost(at(second), LONG)), [0, 1, 0, 2]);
    }

    #[test]
    fn a_message_below_a_named_one_is_lost_unless_it_is_known_to_be_replaced() {
        let mut seen = SeenMessages::new(10);
        insert(&mut seen, 1);
        seen.insert(Time::ZERO, LONG, id(5), true);
        assert!(seen.needs_explanation(7));

        assert!(seen.skip(id(3)) && !seen.skip(id(3)) && !seen.skip(id(6)));

        assert_eq!(seen.missing(7).collect::<Vec<_>>(), [id(2), id(4)]);
        assert_eq!(seen.take_lost(Time::ZERO + LONG * 2, LONG), 2);
    }

    #[test]
    fn earlier_messages_count_as_seen_and_later_ones_stay_as_they_were() {
        for before in [vec![], vec![3, 70, 300]] {
            for last in [0, 1, 5, 62, 63, 64, 127, 200, 500] {
                let mut seen = SeenMessages::new(10);
                for sequence in before.iter() {
                    let _ = insert(&mut seen, *sequence);
                }

                seen.insert_up_to(Time::ZERO, LONG, id(last));

                for sequence in 1..600 {
                    let expected = sequence <= last || before.contains(&sequence);
                    assert_eq!(seen.windows[&7].contains(sequence), expected, "{sequence} after {last}");
                }
                assert_eq!(insert(&mut seen, last + 1), NEW);
            }
        }
    }

    #[test]
    fn an_origin_is_forgotten_only_after_a_long_silence() {
        let mut seen = SeenMessages::new(2);
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let from = |instance| Id { instance, sequence: 1 };
        seen.insert(at(0), LONG, from(1), false);
        seen.insert(at(30), LONG, from(2), false);

        assert_eq!(seen.insert(at(31), LONG, from(3), false), Sighting::TooManyOrigins);
        assert_eq!(seen.insert(at(61), LONG, from(3), false), NEW);

        assert!(!seen.knows(1) && seen.knows(2) && seen.len() == 2);
    }
}
