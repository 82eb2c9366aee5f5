//! Assigns keys to members by rendezvous hashing. `WIRE.md` specifies the score, which must never change.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::iter;

use crate::swim::node::Member;

/// Orders `members` for `key`. The first owns the key, and the next ones succeed it, even if they run on its host.
///
/// The order depends only on the key and the names, and is the same in every language and version. When a member is
/// removed, only its keys move. The iterator sorts only as far as you read it.
///
/// ```
/// # fn print(pool: &gossip_core::Pool) {
/// let members = pool.members();
/// let caches = members.iter().filter(|member| member.meta() == b"role=cache");
/// for member in gossip_core::owners("user:42", caches).take(2) {
///     println!("{member} has a copy");
/// }
/// # }
/// ```
pub fn owners<'a, Key, Members>(
    key: Key,
    members: Members,
) -> impl Iterator<Item = &'a Member> + use<'a, Key, Members>
where
    Key: AsRef<[u8]>,
    Members: IntoIterator<Item = &'a Member>,
{
    let key_hash = fnv1a(key.as_ref());
    let members: Vec<_> = members.into_iter().collect();
    let mut places = Vec::with_capacity(members.len());
    for (index, member) in members.iter().enumerate() {
        places.push(Reverse(OwnerPlace::new(key_hash, member.name().as_bytes(), index)));
    }
    let mut places = BinaryHeap::from(places);
    iter::from_fn(move || {
        let Reverse(place) = places.pop()?;
        members.get(place.index).copied()
    })
}

/// The order of [`owners`] for the bindings, without an allocation. `name_at` returns the name of each of `count`
/// candidates. Fills `order` with the indices of the first owners, and returns their number.
pub fn first_owners<'a>(
    key: &[u8],
    count: usize,
    name_at: impl Fn(usize) -> &'a [u8],
    order: &mut [usize],
) -> usize {
    let key_hash = fnv1a(key);
    let place_of = |index| OwnerPlace::new(key_hash, name_at(index), index);
    let wanted = order.len().min(count);

    // A heap of the best candidates so far, with the worst of them on top.
    let (heap, _) = order.split_at_mut(wanted);
    for (index, slot) in heap.iter_mut().enumerate() {
        *slot = index;
    }
    for parent in (0..wanted / 2).rev() {
        sift_down(heap, parent, place_of);
    }
    let mut worst = heap.first().copied().map(place_of);
    for index in wanted..count {
        if let Some(top) = heap.first_mut()
            && Some(place_of(index)) < worst
        {
            *top = index;
            sift_down(heap, 0, place_of);
            worst = heap.first().copied().map(place_of);
        }
    }
    for end in (1..wanted).rev() {
        heap.swap(0, end);
        sift_down(heap.split_at_mut(end).0, 0, place_of);
    }
    wanted
}

/// Moves the index at `parent` down until none of its children comes later in the order.
fn sift_down<'a>(heap: &mut [usize], mut parent: usize, place_of: impl Fn(usize) -> OwnerPlace<'a>) {
    loop {
        // A position beyond the end has the place `None`, which sorts before all others.
        let place_at = |position: usize| heap.get(position).copied().map(&place_of);
        let left = 2 * parent + 1;
        let right = left + 1;
        let later = if place_at(right) > place_at(left) { right } else { left };
        if place_at(later) <= place_at(parent) {
            return;
        }
        heap.swap(parent, later);
        parent = later;
    }
}

/// Sorts by descending score, then by name. The index keeps equal names in the caller's order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OwnerPlace<'a> {
    score: Reverse<u64>,
    name: &'a [u8],
    index: usize,
}

impl<'a> OwnerPlace<'a> {
    fn new(key_hash: u64, name: &'a [u8], index: usize) -> Self {
        Self { score: Reverse(score(key_hash, fnv1a(name))), name, index }
    }
}

/// FNV-1a alone spreads similar names badly, so the finaliser of SplitMix64 follows it.
pub(crate) fn score(key_hash: u64, name_hash: u64) -> u64 {
    let mut hash = key_hash ^ name_hash;
    hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

/// The hash of a key, a name or a topic: FNV-1a with 64 bits.
pub const fn fnv1a(mut bytes: &[u8]) -> u64 {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    while let [byte, rest @ ..] = bytes {
        hash = (hash ^ *byte as u64).wrapping_mul(0x0000_0100_0000_01b3);
        bytes = rest;
    }
    hash
}
