//! Bounded tables, in which the oldest entry makes room for a new one.

use crate::base::small_map::SmallMap;
use crate::base::time::Time;

/// Removes the oldest entry if there are `most`; true if so.
pub(crate) fn make_room<K: Clone + Ord, V>(
    table: &mut SmallMap<K, V>,
    most: usize,
    since: impl Fn(&V) -> Time,
) -> bool {
    if table.len() < most {
        return false;
    }
    let oldest = table.iter().min_by_key(|(_, entry)| since(entry)).map(|(key, _)| key.clone());
    oldest.is_some_and(|oldest| table.remove(&oldest).is_some())
}
