//! An ordered map for keys that usually arrive and leave in ascending order, as the numbers and deadlines of calls do.
//!
//! Such keys are the worst case for a B-tree, which keeps splitting its last node and shifting its first. Here they
//! pass through a ring buffer. An entry that another one overtakes moves to a tree, at most once, so no order of
//! operations is much slower than a tree alone.

use std::collections::{BTreeMap, VecDeque};

/// An empty ring buffer keeps at most this capacity.
const KEPT: usize = 128;

#[derive(Debug)]
pub(crate) struct QueueMap<K, V> {
    /// All its keys are below those of `queue`.
    tree: BTreeMap<K, V>,
    queue: VecDeque<(K, V)>,
}

/// The keys alone.
pub(crate) type QueueSet<K> = QueueMap<K, ()>;

impl<K, V> Default for QueueMap<K, V> {
    fn default() -> Self {
        Self { tree: BTreeMap::new(), queue: VecDeque::new() }
    }
}

impl<K: Ord, V> QueueMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.tree.len() + self.queue.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    #[inline]
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let last = self.queue.back().map(|(last, _)| last).or_else(|| Some(self.tree.last_key_value()?.0));
        if last.is_none_or(|last| *last < key) {
            self.queue.push_back((key, value));
            return None;
        }
        self.tree_up_to(&key).insert(key, value)
    }

    #[inline]
    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        if self.queue.len() <= 1 && self.queue.capacity() > KEPT {
            self.queue.shrink_to(KEPT);
        }
        match self.place(key) {
            Some(0) => self.queue.pop_front().map(|(_, value)| value),
            Some(_) => self.tree_up_to(key).remove(key),
            None => self.tree.remove(key),
        }
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        match self.place(key) {
            Some(place) => self.queue.get(place).map(|(_, value)| value),
            None => self.tree.get(key),
        }
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        match self.place(key) {
            Some(place) => self.queue.get_mut(place).map(|(_, value)| value),
            None => self.tree.get_mut(key),
        }
    }

    /// The lowest key.
    pub(crate) fn first(&self) -> Option<&K> {
        self.tree.first_key_value().map(|(key, _)| key).or_else(|| Some(&self.queue.front()?.0))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.tree.iter().chain(self.queue.iter().map(|(key, value)| (key, value)))
    }

    /// The entries from the key `first` on.
    pub(crate) fn iter_from(&self, first: K) -> impl Iterator<Item = (&K, &V)> {
        let place = self.queue.partition_point(|(key, _)| *key < first);
        self.tree.range(first..).chain(self.queue.range(place..).map(|(key, value)| (key, value)))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    #[inline]
    fn place(&self, key: &K) -> Option<usize> {
        if self.queue.front()?.0 == *key {
            return Some(0);
        }
        self.queue.binary_search_by(|(other, _)| other.cmp(key)).ok()
    }

    /// The tree, after all entries up to the key `last` have moved there.
    #[inline(never)]
    fn tree_up_to(&mut self, last: &K) -> &mut BTreeMap<K, V> {
        while let Some((key, value)) = self.queue.pop_front_if(|(key, _)| *key <= *last) {
            self.tree.insert(key, value);
        }
        &mut self.tree
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_behaves_like_a_tree() {
        for seed in 0..50 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let (mut map, mut tree) = (QueueMap::default(), BTreeMap::new());
            for step in 0..200_u32 {
                let any = rng.u32(..=step);
                let is_in_order = rng.u64(..50) >= seed;
                if rng.u8(..5) < 3 {
                    let key = if is_in_order { step } else { any };
                    assert_eq!(map.insert(key, step), tree.insert(key, step));
                } else {
                    let key = map.first().copied().filter(|_| is_in_order).unwrap_or(any);
                    assert_eq!(map.remove(&key), tree.remove(&key));
                }

                assert!(map.iter().eq(&tree) && map.iter_from(any).eq(tree.range(any..)), "seed {seed}");
                assert_eq!((map.first(), map.len()), (tree.keys().next(), tree.len()));
                assert_eq!(map.get(&any), tree.get(&any));
                assert_eq!(map.get_mut(&any), tree.get_mut(&any));
            }
        }
    }

    #[test]
    fn the_memory_of_a_burst_is_freed() {
        let mut map = QueueSet::default();
        for key in 0..10_000 {
            map.insert(key, ());
        }

        for key in 0..10_000 {
            map.remove(&key);
        }

        assert!(map.is_empty() && map.queue.capacity() <= KEPT);
    }
}
