//! A set of messages that is kept in the form in which digests list it.

use std::collections::{BTreeMap, btree_map};
use std::ops::Bound;

use super::envelope::{BITMAP_MAX, DigestEntry, Id};

/// Sequence numbers in a block, the most that an entry of a digest has.
const SPAN: u64 = 8 * BITMAP_MAX as u64;

/// An instance, and how many blocks of its sequence numbers come before this one.
pub(crate) type BlockId = (u64, u64);

/// Time and memory grow with the number of blocks, and a burst from one origin fills only a few.
#[derive(Debug, Default)]
pub(crate) struct Catalogue {
    blocks: BTreeMap<BlockId, [u8; BITMAP_MAX]>,
}

impl Catalogue {
    pub(crate) fn insert(&mut self, id: Id) {
        let (block, byte, bit) = place(id);
        if let Some(byte) = self.blocks.entry(block).or_default().get_mut(byte) {
            *byte |= bit;
        }
    }

    pub(crate) fn remove(&mut self, id: Id) {
        let (block, byte, bit) = place(id);
        let Some(bits) = self.blocks.get_mut(&block) else { return };
        if let Some(byte) = bits.get_mut(byte) {
            *byte &= !bit;
        }
        if bits.iter().all(|byte| *byte == 0) {
            self.blocks.remove(&block);
        }
    }

    /// Removes a whole block.
    pub(crate) fn remove_block(&mut self, block: BlockId) {
        self.blocks.remove(&block);
    }

    /// The block that inserting `id` would add.
    pub(crate) fn new_block(&self, id: Id) -> Option<BlockId> {
        let (block, ..) = place(id);
        (!self.blocks.contains_key(&block)).then_some(block)
    }

    pub(crate) fn contains(&self, id: Id) -> bool {
        let (block, byte, bit) = place(id);
        let byte = self.blocks.get(&block).and_then(|bits| bits.get(byte));
        byte.is_some_and(|byte| byte & bit != 0)
    }

    /// Whether it has a message of this instance.
    pub(crate) fn knows(&self, instance: u64) -> bool {
        self.blocks_of(instance).next().is_some()
    }

    /// The entries of all blocks, ascending.
    pub(crate) fn entries(&self) -> impl Iterator<Item = DigestEntry> {
        self.blocks.iter().map(|(block, bits)| entry(*block, bits))
    }

    /// The entries of all blocks: first those after `last`, then the others up to `last`.
    pub(crate) fn after(&self, last: BlockId) -> impl Iterator<Item = (BlockId, DigestEntry)> {
        let later = self.blocks.range((Bound::Excluded(last), Bound::Unbounded));
        later.chain(self.blocks.range(..=last)).map(|(block, bits)| (*block, entry(*block, bits)))
    }

    /// The entries of one instance, from the block of `first` on.
    pub(crate) fn entries_from(&self, first: Id) -> impl Iterator<Item = DigestEntry> {
        let (block, ..) = place(first);
        self.blocks.range(block..=(first.instance, u64::MAX)).map(|(block, bits)| entry(*block, bits))
    }

    /// The entries of one instance, the latest first.
    pub(crate) fn latest_of(&self, instance: u64) -> impl Iterator<Item = DigestEntry> {
        self.blocks_of(instance).rev().map(|(block, bits)| entry(*block, bits))
    }

    fn blocks_of(&self, instance: u64) -> btree_map::Range<'_, BlockId, [u8; BITMAP_MAX]> {
        self.blocks.range((instance, 0)..=(instance, u64::MAX))
    }
}

/// The block of a message, the byte in it and the bit.
const fn place(id: Id) -> (BlockId, usize, u8) {
    let offset = id.sequence % SPAN;
    ((id.instance, id.sequence / SPAN), (offset / 8) as usize, 1 << (offset % 8))
}

/// From the first byte that is not zero to the last.
fn entry((instance, block): BlockId, bits: &[u8]) -> DigestEntry {
    let skipped = bits.iter().take_while(|byte| **byte == 0).count();
    let end = bits.iter().rposition(|byte| *byte != 0).map_or(skipped, |last| last + 1);
    let bitmap = bits.get(skipped..end).unwrap_or_default().to_vec();
    DigestEntry { instance, first: block * SPAN + 8 * skipped as u64, bitmap }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::base::rng::Rng;

    #[test]
    fn it_lists_what_a_plain_set_holds() {
        let mut rng = Rng::from_seed(3);
        let mut catalogue = Catalogue::default();
        let mut plain = BTreeSet::new();
        for _ in 0..20_000 {
            let sequence = if rng.chance(0.01) { u64::MAX } else { 1 + rng.below(1000) as u64 };
            let id = Id { instance: rng.below(3) as u64, sequence };
            match rng.chance(0.6) {
                true => {
                    catalogue.insert(id);
                    plain.insert(id);
                }
                false => {
                    catalogue.remove(id);
                    plain.remove(&id);
                }
            }
            assert_eq!(catalogue.contains(id), plain.contains(&id));
        }

        let listed = catalogue.after((1, 2)).collect::<Vec<_>>();

        let ids: Vec<_> = listed.iter().flat_map(|(_, entry)| entry.ids()).collect();
        assert_eq!(ids.iter().copied().collect::<BTreeSet<_>>(), plain);
        assert_eq!(ids.len(), plain.len());
        assert!(listed[0].0 > (1, 2) && listed.last().is_some_and(|(last, _)| *last == (1, 2)));
        let latest: Vec<_> = catalogue.latest_of(2).collect();
        assert!(latest.is_sorted_by(|one, next| one.first > next.first));
        assert_eq!(latest.len(), listed.iter().filter(|((instance, _), _)| *instance == 2).count());

        assert!(catalogue.knows(2) && !catalogue.knows(3));

        for id in plain.iter() {
            catalogue.remove(*id);
        }
        assert!(catalogue.blocks.is_empty());
    }
}
