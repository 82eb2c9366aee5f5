//! The data and time limits of the case `map`. `peers/chitchat` includes this file too.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

/// The number of entries that each member of the cluster writes before anything is measured.
pub(crate) const ENTRIES_EACH: usize = 5;
/// The time limit for a change, for a join, and for the first entries to reach all members.
pub(crate) const LIMIT: Duration = Duration::from_secs(30);
/// The pause before each change. Without it the CPUs and their caches would stay warm.
pub(crate) const PAUSE: Duration = Duration::from_millis(100);
/// The name of the member that reads its own entries.
pub(crate) const READER: &str = "reader";

/// The pause before a result is polled for again. It grows with the wait, so that polling costs next to no CPU time.
pub(crate) fn poll_after(waited: Duration) -> Duration {
    (waited / 50).max(Duration::from_micros(200))
}

/// A key of 20 bytes.
pub(crate) fn key(number: usize) -> String {
    format!("session/{number:012}")
}

/// A value of 100 random hexadecimal digits. It is text because chitchat only stores text.
pub(crate) fn value(number: usize) -> String {
    let part = |index: u8| {
        let mut hasher = DefaultHasher::new();
        (number, index).hash(&mut hasher);
        format!("{:010x}", hasher.finish() >> 24)
    };
    (0..10).map(part).collect()
}

/// The member that makes a change, of `count` members.
pub(crate) fn writer(change: usize, count: usize) -> usize {
    (change * 37 + 1) % count
}

/// The entry that is read at this step, of `entries`. The order is scattered, as that of requests would be.
pub(crate) fn read_at(step: usize, entries: usize) -> usize {
    step * 7919 % entries
}
