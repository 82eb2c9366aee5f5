//! The map for tables with a fixed bound of at most about a thousand entries.
//!
//! Each type of `BTreeMap` adds several kilobytes of machine code to the library, and a sorted vector almost none. But
//! an insertion moves the later entries, so a table that grows with the members or the load stays a `BTreeMap`.

use std::mem;

pub(crate) type SmallMap<K, V> = litemap::LiteMap<K, V>;

/// The methods that `LiteMap` lacks. They visit the entries in the order of their keys.
pub(crate) trait SmallMapExt<K, V> {
    fn values_mut<'a>(&'a mut self) -> impl Iterator<Item = &'a mut V>
    where
        V: 'a;

    fn retain_mut(&mut self, keeps: impl FnMut(&K, &mut V) -> bool);

    /// Removes the first entry that matches.
    fn remove_first(&mut self, matches: impl FnMut(&K, &V) -> bool) -> Option<(K, V)>;

    fn pop_first(&mut self) -> Option<(K, V)> {
        self.remove_first(|_, _| true)
    }
}

impl<K: Ord + Clone, V> SmallMapExt<K, V> for SmallMap<K, V> {
    fn values_mut<'a>(&'a mut self) -> impl Iterator<Item = &'a mut V>
    where
        V: 'a,
    {
        self.iter_mut().map(|(_, value)| value)
    }

    fn retain_mut(&mut self, mut keeps: impl FnMut(&K, &mut V) -> bool) {
        let mut entries = mem::take(self).into_tuple_vec();
        entries.retain_mut(|(key, value)| keeps(key, value));
        *self = Self::from_sorted_store_unchecked(entries);
    }

    fn remove_first(&mut self, mut matches: impl FnMut(&K, &V) -> bool) -> Option<(K, V)> {
        let key = self.iter().find(|(key, value)| matches(key, value))?.0.clone();
        let value = self.remove(&key)?;
        Some((key, value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_changed_and_removed_in_the_order_of_their_keys() {
        let mut map: SmallMap<_, _> = [4, 2, 5, 1, 3].into_iter().map(|key| (key, 0)).collect();
        map.values_mut().zip(1..).for_each(|(value, place)| *value = place);
        map.retain_mut(|key, value| {
            *value *= 10;
            *key != 3
        });

        assert_eq!(map.remove_first(|_, value| *value > 20), Some((4, 40)));
        assert_eq!(map.remove_first(|key, _| *key == 3), None);
        assert_eq!(map.pop_first(), Some((1, 10)));
        assert_eq!(map.into_tuple_vec(), [(2, 20), (5, 50)]);
    }
}
