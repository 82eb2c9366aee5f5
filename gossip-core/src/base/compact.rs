//! Sorts, collects and prepares tasks with little machine code, for work that isn't on the path of packets.
//!
//! The standard library compiles its sorting algorithm again for each type and comparison, which adds 3 to 30 kB to the
//! library each time. `collect` also sorts, if it builds a `BTreeSet` or a `BTreeMap`.

use std::cmp::Ordering;
use std::pin::Pin;

/// The result of [`task`].
pub(crate) type BoxedTask<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Prepares a future for `spawn`. tokio adds about 9 kB for each type of future, and boxed ones share a type.
pub(crate) fn task<T>(future: impl Future<Output = T> + Send + 'static) -> BoxedTask<T> {
    Box::pin(future)
}

/// A stable sort, like `slice::sort_by_key`. It allocates one index for each item.
pub(crate) fn sort_by_key<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    let order = sorted_indices(items.len(), &|one, other| key(&items[one]).cmp(&key(&items[other])));
    arrange(order, &mut |one, other| items.swap(one, other));
}

/// Like `Iterator::collect`, but inserts the items one by one.
pub(crate) fn collect<T, C: Default + Extend<T>>(items: impl Iterator<Item = T>) -> C {
    let mut collection = C::default();
    collection.extend(items);
    collection
}

#[inline(never)]
fn sorted_indices(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indices: Vec<_> = (0..count).collect();
    indices.sort_by(|&one, &other| compare(one, other));
    indices
}

/// Moves the item at `order[place]` to `place`, for each place. It follows each cycle of the permutation once.
#[inline(never)]
fn arrange(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut place = start;
        loop {
            let source = std::mem::replace(&mut order[place], place);
            if source == start {
                break;
            }
            swap(place, source);
            place = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_list_is_sorted_as_the_standard_library_sorts_it() {
        for len in 0..=5 {
            for digits in 0..5_u32.pow(len) {
                let mut items: Vec<_> =
                    (0..len).map(|place| (digits / 5_u32.pow(place) % 5, place)).collect();
                let mut expected = items.clone();
                expected.sort_by_key(|(key, _)| *key);
                sort_by_key(&mut items, |(key, _)| *key);
                assert_eq!(items, expected);
            }
        }
    }
}
