//! The datagrams that members are to forward. If one isn't acknowledged in time, its sender forwards the entry instead.

use std::time::Duration;

use super::format::fingerprint;
use crate::base::time::Time;
use crate::pool::api::map_entry::MapEntry;
use crate::pool::context::HashRange;

/// The most datagrams that wait. Comparisons make up for the others.
const OPEN_MAX: usize = 64;

/// An overdue datagram keeps its place for this long, so that a late acknowledgement shows the round trip. That also
/// limits the extra traffic if no member acknowledges anything.
const KEPT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Forwarders {
    /// The oldest first.
    open: Vec<Unacknowledged>,
    shortest_wait: Duration,
    /// The longest of the recent round trips.
    round_trip: Duration,
}

#[derive(Debug)]
struct Unacknowledged {
    sent: Time,
    range: HashRange,
    entry: MapEntry,
    is_overdue: bool,
}

impl Forwarders {
    pub(super) fn new(shortest_wait: Duration) -> Self {
        Self { open: Vec::new(), shortest_wait, round_trip: Duration::ZERO }
    }

    pub(super) fn on_sent(&mut self, now: Time, range: HashRange, entry: &MapEntry) {
        self.open.retain(|open| !open.is_overdue || now.since(open.sent) < KEPT);
        if !range.is_empty() && self.open.len() < OPEN_MAX {
            self.open.push(Unacknowledged { sent: now, range, entry: entry.clone(), is_overdue: false });
        }
    }

    pub(super) fn on_acknowledged(&mut self, now: Time, id: HashRange) {
        if let Some(place) = self.open.iter().position(|open| acknowledgement(open.range, &open.entry) == id)
        {
            let took = now.since(self.open.remove(place).sent);
            // A longer time comes from a pause. A shorter pause must not make the wait longer than a repair takes.
            if took < KEPT {
                self.round_trip = took.max(self.round_trip * 15 / 16).min(self.shortest_wait * 4);
            }
        }
    }

    /// When the next datagram is overdue.
    pub(super) fn next_deadline(&self) -> Option<Time> {
        let first = self.open.iter().find(|open| !open.is_overdue)?;
        Some(first.sent + self.shortest_wait.max(self.round_trip * 2))
    }

    pub(super) fn take_overdue(&mut self, now: Time) -> Option<(HashRange, MapEntry)> {
        self.next_deadline().filter(|due| *due <= now)?;
        let first = self.open.iter_mut().find(|open| !open.is_overdue)?;
        first.is_overdue = true;
        Some((first.range, first.entry.clone()))
    }
}

/// Identifies a datagram in the place of a range. Successive entries often have the same range.
pub(super) fn acknowledgement(range: HashRange, entry: &MapEntry) -> HashRange {
    HashRange { from: range.from, to: fingerprint(entry) as u32 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::map_entry::EntryFields;

    const RANGE: HashRange = HashRange { from: 1, to: 9 };

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::from_millis(millis)
    }

    fn entry(key: &[u8]) -> MapEntry {
        EntryFields { key, ..EntryFields::default() }.at(Time::ZERO)
    }

    #[test]
    fn the_wait_follows_the_round_trip_of_the_acknowledged_entry() {
        let mut forwarders = Forwarders::new(Duration::from_millis(50));
        forwarders.on_sent(at(0), RANGE, &entry(b"late"));
        forwarders.on_sent(at(0), RANGE, &entry(b"quick"));
        forwarders.on_acknowledged(at(1), acknowledgement(RANGE, &entry(b"quick")));

        assert_eq!(forwarders.take_overdue(at(49)), None);
        assert_eq!(forwarders.take_overdue(at(50)), Some((RANGE, entry(b"late"))));
        assert_eq!(forwarders.next_deadline(), None);

        forwarders.on_acknowledged(at(160), acknowledgement(RANGE, &entry(b"late")));
        forwarders.on_sent(at(200), RANGE, &entry(b"next"));
        assert_eq!(forwarders.next_deadline(), Some(at(520)));
    }

    #[test]
    fn a_pause_prolongs_the_wait_only_up_to_a_limit() {
        let mut forwarders = Forwarders::new(Duration::from_millis(50));
        forwarders.on_sent(at(0), RANGE, &entry(b"key"));
        forwarders.on_acknowledged(at(900), acknowledgement(RANGE, &entry(b"key")));

        forwarders.on_sent(at(1000), RANGE, &entry(b"key"));

        assert_eq!(forwarders.next_deadline(), Some(at(1400)));
    }

    #[test]
    fn a_long_pause_does_not_prolong_the_wait() {
        let mut forwarders = Forwarders::new(Duration::from_millis(50));
        forwarders.on_sent(at(0), RANGE, &entry(b"key"));
        forwarders.on_acknowledged(at(1500), acknowledgement(RANGE, &entry(b"key")));

        forwarders.on_sent(at(2000), RANGE, &entry(b"key"));

        assert_eq!(forwarders.next_deadline(), Some(at(2050)));
    }

    #[test]
    fn members_that_never_acknowledge_cause_limited_traffic() {
        let mut forwarders = Forwarders::new(Duration::from_millis(50));

        let overdue = (0..2000).filter_map(|millis| {
            forwarders.on_sent(at(millis), RANGE, &entry(b"key"));
            forwarders.take_overdue(at(millis))
        });

        assert_eq!(overdue.count(), OPEN_MAX * 2);
    }
}
