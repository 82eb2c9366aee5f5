//! Searches the ids of a node of the [tree](super::tree) without reading most of them.
//!
//! Each id is in another allocation, which is seldom in the processor's cache, and neighbours begin alike. So a node
//! keeps the *head* of each id: the four bytes that follow the prefix that all its ids share.

#![allow(
    clippy::indexing_slicing,
    reason = "a node has no more items than heads, and no id is shorter than the prefix"
)]

use std::cmp::Ordering;

/// Items in a node. The first change after a snapshot copies one node on each level.
pub(super) const MOST: usize = 32;

pub(super) trait HasId {
    fn id(&self) -> &[u8];
}

/// The methods take the node's items, which are sorted by id.
#[derive(Debug, Clone)]
pub(super) struct IdHeads {
    /// The length of a prefix that all ids share.
    prefix: usize,
    /// Unused places have the highest number.
    heads: [u32; MOST],
}

impl Default for IdHeads {
    fn default() -> Self {
        Self { prefix: 0, heads: [u32::MAX; MOST] }
    }
}

impl IdHeads {
    pub(super) fn of(items: &[impl HasId]) -> Self {
        let (Some(first), Some(last)) = (items.first(), items.last()) else { return Self::default() };
        let prefix = first.id().iter().zip(last.id()).take_while(|(one, other)| one == other).count();
        let mut new = Self { prefix, ..Self::default() };
        for (head, item) in new.heads.iter_mut().zip(items) {
            *head = head_of(item.id(), prefix);
        }
        new
    }

    /// As `binary_search`.
    #[inline]
    pub(super) fn search(&self, items: &[impl HasId], id: &[u8]) -> Result<usize, usize> {
        let head = head_of(id, self.prefix);
        // These loops compile to a few vector instructions without a branch.
        let first = self.heads.iter().map(|other| u32::from(*other < head)).sum::<u32>() as usize;
        let mut place = first;
        if self.heads.get(first) == Some(&head) {
            let end = self.heads.iter().map(|other| u32::from(*other <= head)).sum::<u32>() as usize;
            match items[first..end.min(items.len())].binary_search_by(|item| item.id().cmp(id)) {
                Ok(offset) => return Ok(first + offset),
                Err(offset) => place += offset,
            }
        }
        // The head says nothing about an id with another prefix.
        let Some(near) = items.get(first).or_else(|| items.last()) else { return Err(0) };
        Err(match id[..self.prefix.min(id.len())].cmp(&near.id()[..self.prefix]) {
            Ordering::Less => 0,
            Ordering::Equal => place,
            Ordering::Greater => items.len(),
        })
    }

    /// The item at `place` is new.
    pub(super) fn on_insert(&mut self, items: &[impl HasId], place: usize) {
        let id = items[place].id();
        let shares_prefix = |other: usize| id.starts_with(&items[other].id()[..self.prefix]);
        let last = items.len() - 1;
        if last == 0 || place == 0 && !shares_prefix(1) || place == last && !shares_prefix(last - 1) {
            *self = Self::of(items);
        } else {
            self.heads.copy_within(place..MOST - 1, place + 1);
            self.heads[place] = head_of(id, self.prefix);
        }
    }

    pub(super) fn on_remove(&mut self, place: usize) {
        self.heads.copy_within(place + 1.., place);
        self.heads[MOST - 1] = u32::MAX;
    }
}

/// A short id is padded with zeros, so a lower id never has a higher head.
#[inline]
fn head_of(id: &[u8], prefix: usize) -> u32 {
    let rest = id.get(prefix..).unwrap_or_default();
    let padded = || std::array::from_fn(|place| rest.get(place).copied().unwrap_or(0));
    u32::from_be_bytes(rest.first_chunk().copied().unwrap_or_else(padded))
}
