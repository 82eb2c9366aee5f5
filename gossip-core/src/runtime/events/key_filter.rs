//! The keys and prefixes of the map that a program watches, so that other writes wake none of its threads.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicUsize, fence};

use arc_swap::ArcSwap;

use crate::pool::api::map_entry::MAP_KEY_MAX;

/// Beginning or ending a watch copies one shard.
const SHARDS: usize = 64;

/// Drivers read it without a lock. It keeps only hashes, so a key that nobody watches can match, though very seldom.
#[derive(Debug)]
pub struct KeyFilter {
    /// Each is sorted, and has a hash once for each of its watches.
    shards: [ArcSwap<Vec<u64>>; SHARDS],
    /// How many watched prefixes have each length.
    prefix_lengths: [AtomicUsize; MAP_KEY_MAX + 1],
    hasher: RandomState,
}

/// Keeps a key or a prefix in its filter until it is dropped.
#[derive(Debug)]
pub struct KeyWatch {
    filter: Arc<KeyFilter>,
    hash: u64,
    prefix_length: Option<usize>,
}

impl Default for KeyFilter {
    fn default() -> Self {
        Self {
            shards: std::array::from_fn(|_| ArcSwap::default()),
            prefix_lengths: std::array::from_fn(|_| AtomicUsize::new(0)),
            hasher: RandomState::new(),
        }
    }
}

impl KeyFilter {
    /// Each change under this key or prefix is either in a snapshot that is taken after this call, or gets an event.
    pub fn watch(self: &Arc<Self>, text: &str, is_prefix: bool) -> KeyWatch {
        let hash = self.hasher.hash_one((text.as_bytes(), is_prefix));
        let prefix_length = is_prefix.then_some(text.len());
        self.shard(hash).rcu(|hashes| {
            let (lower, higher) = hashes.split_at(hashes.partition_point(|other| *other < hash));
            [lower, &[hash], higher].concat()
        });
        if let Some(count) = self.count_of(prefix_length) {
            count.fetch_add(1, Relaxed);
        }
        // Pairs with the fence in `matches`, before which the driver has stored its snapshot.
        fence(SeqCst);
        KeyWatch { filter: Arc::clone(self), hash, prefix_length }
    }

    pub(super) fn matches(&self, key: &[u8]) -> bool {
        fence(SeqCst);
        let mut lengths = self.prefix_lengths.iter().enumerate().take(key.len() + 1);
        self.contains(key, false)
            || lengths
                .any(|(length, count)| count.load(Relaxed) > 0 && self.contains(key.split_at(length).0, true))
    }

    fn contains(&self, text: &[u8], is_prefix: bool) -> bool {
        let hash = self.hasher.hash_one((text, is_prefix));
        self.shard(hash).load().binary_search(&hash).is_ok()
    }

    #[allow(clippy::indexing_slicing, reason = "the index is a remainder")]
    fn shard(&self, hash: u64) -> &ArcSwap<Vec<u64>> {
        &self.shards[hash as usize % SHARDS]
    }

    /// A prefix that is longer than any key isn't counted.
    fn count_of(&self, prefix_length: Option<usize>) -> Option<&AtomicUsize> {
        self.prefix_lengths.get(prefix_length?)
    }
}

impl Drop for KeyWatch {
    fn drop(&mut self) {
        if let Some(count) = self.filter.count_of(self.prefix_length) {
            count.fetch_sub(1, Relaxed);
        }
        self.filter.shard(self.hash).rcu(|hashes| {
            let mut rest = Vec::clone(hashes);
            if let Ok(place) = rest.binary_search(&self.hash) {
                rest.remove(place);
            }
            rest
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_matches_while_any_watch_covers_it() {
        let filter = Arc::<KeyFilter>::default();
        let longest = "k".repeat(MAP_KEY_MAX);
        let keys = ["a", "ab", "b", "b/1", "bc", &longest];
        let matching = || keys.into_iter().filter(|key| filter.matches(key.as_bytes())).collect::<Vec<_>>();
        let _others: Vec<_> = (0..1000).map(|number| filter.watch(&number.to_string(), true)).collect();
        let _too_long = filter.watch(&"k".repeat(MAP_KEY_MAX + 1), true);
        assert!(matching().is_empty());

        let watches = [filter.watch("a", false), filter.watch("b/", true), filter.watch(&longest, true)];
        let second = filter.watch("b/", true);
        assert_eq!(matching(), ["a", "b/1", &longest]);

        drop(watches);
        assert_eq!(matching(), ["b/1"]);
        drop(second);
        assert!(matching().is_empty());

        let _all = filter.watch("", true);
        assert_eq!(matching(), keys);
    }
}
