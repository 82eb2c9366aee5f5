//! The entries of a prefix at one moment, and how they differ from those at another.
//!
//! Snapshots share the leaves that haven't changed between them, so a comparison reads only the entries of the others.

use std::cmp::Ordering;
use std::ops::Range;
use std::ptr;

use super::MapView;
use super::tree::{EntryTree, Leaf};
use crate::pool::api::map_entry::MapEntry;

/// The result of [`MapView::entries`]. A whole snapshot would also keep the old values of all other keys alive.
#[derive(Debug, Default)]
pub struct MapRange {
    shared: Leaves,
    own: Leaves,
}

/// One difference between two ranges.
#[derive(Debug)]
pub struct Splice<'a> {
    /// The positions of the entries that the earlier range loses.
    pub removed: Range<usize>,
    /// The entries that replace them.
    pub added: Vec<&'a MapEntry>,
}

/// The entries of one kind.
#[derive(Debug, Default)]
struct Leaves {
    /// Each with the number of entries before it.
    list: Vec<(Leaf, usize)>,
}

impl MapRange {
    /// The entries of `view` whose keys begin with `prefix`.
    pub fn new(view: &MapView, prefix: &str) -> Self {
        // No key has a zero byte, but the ids of own entries do.
        if prefix.contains('\0') {
            return Self::default();
        }
        Self { shared: Leaves::new(&view.0.shared, prefix), own: Leaves::new(&view.0.own, prefix) }
    }

    /// The splices that turn the list of `earlier` into that of this range. They are in order, and don't touch.
    pub fn splices_since<'a>(&'a self, earlier: &'a Self) -> Vec<Splice<'a>> {
        let (old, new) = self.unshared_with(earlier);
        let mut splices: Vec<Splice<'a>> = Vec::new();
        for (old, new) in pair_up(old, new, |old, new| old.cmp(new)) {
            let entry = match (old, new) {
                (Some(old), Some(new)) if is_same(old, new) => continue,
                (Some(entry), _) | (_, Some(entry)) => entry,
                (None, None) => continue,
            };
            let start = earlier.shared.count_before(entry) + earlier.own.count_before(entry);
            let end = start + usize::from(old.is_some());
            match splices.last_mut() {
                Some(last) if last.removed.end == start => {
                    last.removed.end = end;
                    last.added.extend(new);
                }
                _ => splices.push(Splice { removed: start..end, added: Vec::from_iter(new) }),
            }
        }
        splices
    }

    /// The entries of the leaves that only `earlier` has, and of those that only this range has. Both are sorted.
    fn unshared_with<'a>(&'a self, earlier: &'a Self) -> (Vec<&'a MapEntry>, Vec<&'a MapEntry>) {
        let (mut old, mut new) = (Vec::new(), Vec::new());
        let order = |old: &&Leaf, new: &&Leaf| {
            if old.is(new) { Ordering::Equal } else { old.entries().first().cmp(&new.entries().first()) }
        };
        for (before, now) in [(&earlier.shared, &self.shared), (&earlier.own, &self.own)] {
            for (old_leaf, new_leaf) in pair_up(before.iter(), now.iter(), order) {
                if !old_leaf.zip(new_leaf).is_some_and(|(old, new)| old.is(new)) {
                    old.extend(old_leaf.into_iter().flat_map(Leaf::entries));
                    new.extend(new_leaf.into_iter().flat_map(Leaf::entries));
                }
            }
        }
        // Each has two sorted runs, which the stable sort merges in linear time.
        old.sort();
        new.sort();
        (old, new)
    }
}

impl Leaves {
    fn new(tree: &EntryTree, prefix: &str) -> Self {
        let mut count = 0;
        let with_position = |leaf: Leaf| {
            let position = count;
            count += leaf.entries().len();
            (leaf, position)
        };
        Self { list: tree.leaves(prefix.as_bytes()).into_iter().map(with_position).collect() }
    }

    fn iter(&self) -> impl Iterator<Item = &Leaf> {
        self.list.iter().map(|(leaf, _)| leaf)
    }

    fn count_before(&self, entry: &MapEntry) -> usize {
        let begun = self.list.partition_point(|(leaf, _)| leaf.entries().first() < Some(entry));
        let Some((leaf, position)) = self.list.split_at(begun).0.last() else { return 0 };
        position + leaf.entries().partition_point(|other| other < entry)
    }
}

/// Merges two sorted lists. Items that are equal come as a pair, and the others alone.
fn pair_up<T>(
    left: impl IntoIterator<Item = T>,
    right: impl IntoIterator<Item = T>,
    order: impl Fn(&T, &T) -> Ordering,
) -> impl Iterator<Item = (Option<T>, Option<T>)> {
    let (mut left, mut right) = (left.into_iter().peekable(), right.into_iter().peekable());
    std::iter::from_fn(move || {
        let next = match (left.peek(), right.peek()) {
            (Some(one), Some(other)) => order(one, other),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (None, None) => return None,
        };
        Some((left.next_if(|_| next.is_le()), right.next_if(|_| next.is_ge())))
    })
}

/// An entry is one immutable allocation, which snapshots share. `==` would compare only the keys.
fn is_same(one: &MapEntry, other: &MapEntry) -> bool {
    ptr::eq(one.value(), other.value())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::rng::Rng;
    use crate::base::time::Time;
    use crate::pool::api::map::MapChange;
    use crate::pool::api::map_entry::EntryFields;

    /// An own entry of `owner`, or a shared one if that is empty.
    fn entry(key: &str, owner: &[u8]) -> MapEntry {
        let (key, is_own) = (key.as_bytes(), !owner.is_empty());
        EntryFields { key, writer: owner, is_own, value: Some(b"v"), ..EntryFields::default() }.at(Time::ZERO)
    }

    #[test]
    fn the_splices_turn_any_earlier_list_into_that_of_the_snapshot() {
        for (seed, prefix) in ["", "1", "12", "3", "77", "899", "9", "x", "1\0"].into_iter().enumerate() {
            let rng = &mut Rng::from_seed(seed as u64);
            let mut view = MapView::default();
            let mut history = vec![(MapRange::default(), Vec::new())];
            for round in 0..60 {
                let share_of_writes = [0.9, 0.5, 0.05][round / 20];
                for _ in 0..[0, 1, 5, 600][rng.below(4)] {
                    let owner: &[u8] = [&b""[..], b"", b"ada", b"bob"][rng.below(4)];
                    let entry = entry(&rng.below(900).to_string(), owner);
                    let is_write = rng.chance(share_of_writes);
                    view.apply(
                        &if is_write { MapChange::Written(entry) } else { MapChange::Removed(entry) },
                        b"ada",
                    );
                }
                let range = MapRange::new(&view, prefix);
                let expected: Vec<_> = view.entries(prefix).cloned().collect();
                for (earlier, list) in [&history[history.len() - 1], &history[rng.below(history.len())]] {
                    let mut list = list.clone();
                    for Splice { removed, added } in range.splices_since(earlier).into_iter().rev() {
                        list.splice(removed, added.into_iter().cloned());
                    }
                    assert_eq!(list, expected, "prefix {prefix:?}, round {round}");
                    assert!(list.iter().zip(&expected).all(|(one, other)| is_same(one, other)));
                }
                history.push((range, expected));
            }
        }
    }

    #[test]
    fn one_change_compares_only_its_leaf_and_the_two_edges() {
        let mut view = MapView::default();
        for number in 0..30_000 {
            view.apply(&MapChange::Written(entry(&format!("{number:05}"), b"")), b"ada");
        }
        let earlier = MapRange::new(&view, "1");
        view.apply(&MapChange::Written(entry("15000", b"")), b"ada");
        view.apply(&MapChange::Written(entry("20000", b"")), b"ada");
        let range = MapRange::new(&view, "1");

        let (old, new) = range.unshared_with(&earlier);
        assert!(old.len() < 100 && new.len() < 100, "{} and {} entries", old.len(), new.len());
        let splices = range.splices_since(&earlier);
        assert!(matches!(&splices[..], [only] if only.removed == (5000..5001) && only.added.len() == 1));
    }
}
