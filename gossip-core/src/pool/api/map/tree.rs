//! A sorted set of entries whose clones share their memory: a B+ tree that copies a node before it changes it.
//!
//! Lookups by prefix need a range that begins in logarithmic time, which the crate immutable-chunkmap lacks.

#![allow(
    clippy::indexing_slicing,
    reason = "every place comes from a search in the same node, and no branch is empty"
)]

use std::sync::Arc;

use super::heads::{HasId, IdHeads, MOST};
use crate::pool::api::map_entry::MapEntry;

const FEWEST: usize = MOST / 4;

/// The entries for which a leaf makes room at a time.
const GROWTH: usize = 8;

#[derive(Debug, Clone)]
pub(crate) struct EntryTree {
    root: Arc<TreeNode>,
    len: usize,
}

#[derive(Debug, Clone)]
enum TreeNode {
    Leaf(Vec<MapEntry>, IdHeads),
    /// The heads leave out the first subtree, whose bound is never compared.
    Branch(Vec<Subtree>, IdHeads),
}

#[derive(Debug, Clone)]
struct Subtree {
    /// No id in the subtree is lower, unless it is the first of all. An entry in this place would keep its value alive.
    bound: Arc<[u8]>,
    node: Arc<TreeNode>,
}

/// Entries that are neighbours in a tree. The tree copies a leaf that is held here before it changes the leaf.
#[derive(Debug, Clone)]
pub(super) struct Leaf(Arc<TreeNode>);

impl Leaf {
    pub(super) fn entries(&self) -> &[MapEntry] {
        match &*self.0 {
            TreeNode::Leaf(entries, _) => entries,
            TreeNode::Branch(..) => &[],
        }
    }

    pub(super) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl HasId for MapEntry {
    #[inline]
    fn id(&self) -> &[u8] {
        Self::id(self)
    }
}

impl HasId for Subtree {
    #[inline]
    fn id(&self) -> &[u8] {
        &self.bound
    }
}

impl Default for EntryTree {
    fn default() -> Self {
        Self { root: Arc::new(TreeNode::leaf(Vec::new())), len: 0 }
    }
}

impl EntryTree {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn first(&self) -> Option<&MapEntry> {
        let mut node = &*self.root;
        loop {
            match node {
                TreeNode::Leaf(entries, _) => return entries.first(),
                TreeNode::Branch(subtrees, _) => node = &subtrees[0].node,
            }
        }
    }

    pub(crate) fn get(&self, id: &[u8]) -> Option<&MapEntry> {
        let mut node = &*self.root;
        loop {
            match node {
                TreeNode::Leaf(entries, heads) => return entries.get(heads.search(entries, id).ok()?),
                TreeNode::Branch(subtrees, heads) => node = &subtrees[place_of(subtrees, heads, id)].node,
            }
        }
    }

    /// The entries whose ids are `id` or higher, in order.
    pub(crate) fn starting_at<'a>(&'a self, id: &[u8]) -> impl Iterator<Item = &'a MapEntry> + use<'a> {
        let mut later = Vec::new();
        let mut leaf = descend(&self.root, id, &mut later).iter();
        std::iter::from_fn(move || {
            loop {
                if let Some(entry) = leaf.next() {
                    return Some(entry);
                }
                if let Some((next, rest)) = later.pop()?.split_first() {
                    later.push(rest);
                    leaf = descend(&next.node, b"", &mut later).iter();
                }
            }
        })
    }

    /// The entries whose ids begin with `prefix`, in order. No leaf is empty, and none has another entry.
    pub(super) fn leaves(&self, prefix: &[u8]) -> Vec<Leaf> {
        let mut leaves = Vec::new();
        collect_leaves(&self.root, prefix, &mut leaves);
        leaves
    }

    /// Adds an entry, or replaces the one with its id.
    pub(crate) fn insert(&mut self, entry: MapEntry) {
        let root = Arc::make_mut(&mut self.root);
        self.len += usize::from(root.insert(entry));
        if let Some(right) = root.split() {
            let left = Subtree { bound: Arc::default(), node: Arc::clone(&self.root) };
            self.root = Arc::new(TreeNode::branch(vec![left, right]));
        }
    }

    /// Returns whether the id was there.
    pub(crate) fn remove(&mut self, id: &[u8]) -> bool {
        let was_there = Arc::make_mut(&mut self.root).remove(id);
        self.len -= usize::from(was_there);
        if let TreeNode::Branch(subtrees, _) = &*self.root
            && let [only] = subtrees.as_slice()
        {
            self.root = Arc::clone(&only.node);
        }
        was_there
    }
}

impl TreeNode {
    fn leaf(entries: Vec<MapEntry>) -> Self {
        let heads = IdHeads::of(&entries);
        Self::Leaf(entries, heads)
    }

    fn branch(subtrees: Vec<Subtree>) -> Self {
        let heads = IdHeads::of(&subtrees[1..]);
        Self::Branch(subtrees, heads)
    }

    fn len(&self) -> usize {
        match self {
            Self::Leaf(entries, _) => entries.len(),
            Self::Branch(subtrees, _) => subtrees.len(),
        }
    }

    /// Returns whether the id is new.
    fn insert(&mut self, entry: MapEntry) -> bool {
        match self {
            Self::Leaf(entries, heads) => {
                let found = heads.search(entries, entry.id());
                match found {
                    Ok(place) => entries[place] = entry,
                    Err(place) => {
                        // Doubling would give the copy of a leaf up to twice the room that it can ever use.
                        if entries.len() == entries.capacity() {
                            entries.reserve_exact(GROWTH.min(MOST - entries.len()));
                        }
                        entries.insert(place, entry);
                        heads.on_insert(entries, place);
                    }
                }
                found.is_err()
            }
            Self::Branch(subtrees, heads) => {
                let place = place_of(subtrees, heads, entry.id());
                let child = Arc::make_mut(&mut subtrees[place].node);
                let is_new = child.insert(entry);
                if let Some(right) = child.split() {
                    subtrees.insert(place + 1, right);
                    heads.on_insert(&subtrees[1..], place);
                }
                is_new
            }
        }
    }

    /// Returns whether the id was there.
    fn remove(&mut self, id: &[u8]) -> bool {
        match self {
            Self::Leaf(entries, heads) => {
                let Ok(place) = heads.search(entries, id) else { return false };
                entries.remove(place);
                heads.on_remove(place);
                true
            }
            Self::Branch(subtrees, heads) => {
                let place = place_of(subtrees, heads, id);
                let was_there = Arc::make_mut(&mut subtrees[place].node).remove(id);
                if subtrees[place].node.len() < FEWEST {
                    let place = place.max(1);
                    let right = subtrees.remove(place);
                    let left = Arc::make_mut(&mut subtrees[place - 1].node);
                    left.append(&right.node);
                    if let Some(right) = left.split() {
                        subtrees.insert(place, right);
                    }
                    *heads = IdHeads::of(&subtrees[1..]);
                }
                was_there
            }
        }
    }

    /// If the node is full afterwards, it must be split before it is searched.
    fn append(&mut self, neighbour: &Self) {
        match (&*self, neighbour) {
            (Self::Leaf(entries, _), Self::Leaf(more, _)) => {
                *self = Self::leaf([&entries[..], more].concat())
            }
            (Self::Branch(subtrees, _), Self::Branch(more, _)) => {
                *self = Self::branch([&subtrees[..], more].concat())
            }
            _ => debug_assert!(false, "all leaves have the same depth"),
        }
    }

    /// Splits off the upper half of a node that is full.
    fn split(&mut self) -> Option<Subtree> {
        if self.len() < MOST {
            return None;
        }
        let middle = self.len() / 2;
        let (bound, left, right) = match self {
            Self::Leaf(entries, _) => {
                let left = entries.drain(..middle).collect();
                (entries[0].id().into(), Self::leaf(left), Self::leaf(entries.split_off(0)))
            }
            Self::Branch(subtrees, _) => {
                let right = subtrees.split_off(middle);
                (Arc::clone(&right[0].bound), Self::branch(std::mem::take(subtrees)), Self::branch(right))
            }
        };
        *self = left;
        Some(Subtree { bound, node: Arc::new(right) })
    }
}

#[inline]
fn place_of(subtrees: &[Subtree], heads: &IdHeads, id: &[u8]) -> usize {
    heads.search(&subtrees[1..], id).map_or_else(|place| place, |place| place + 1)
}

/// The entries from `id` on in its leaf. Adds the subtrees that follow on each level to `later`.
fn descend<'a>(mut node: &'a TreeNode, id: &[u8], later: &mut Vec<&'a [Subtree]>) -> &'a [MapEntry] {
    loop {
        match node {
            TreeNode::Leaf(entries, heads) => {
                return &entries[heads.search(entries, id).unwrap_or_else(|place| place)..];
            }
            TreeNode::Branch(subtrees, heads) => {
                let place = place_of(subtrees, heads, id);
                later.push(&subtrees[place + 1..]);
                node = &subtrees[place].node;
            }
        }
    }
}

/// Reads ids only along the two edges of the range.
fn collect_leaves(node: &Arc<TreeNode>, prefix: &[u8], leaves: &mut Vec<Leaf>) {
    let has_prefix = |entry: &&MapEntry| prefix.is_empty() || entry.id().starts_with(prefix);
    match &**node {
        TreeNode::Leaf(entries, _) if entries.is_empty() => {}
        TreeNode::Leaf(entries, _) if [&entries[0], &entries[entries.len() - 1]].iter().all(has_prefix) => {
            leaves.push(Leaf(Arc::clone(node)));
        }
        TreeNode::Leaf(entries, _) => {
            let inside: Vec<_> = entries.iter().filter(has_prefix).cloned().collect();
            if !inside.is_empty() {
                leaves.push(Leaf(Arc::new(TreeNode::leaf(inside))));
            }
        }
        TreeNode::Branch(subtrees, _) if prefix.is_empty() => {
            for subtree in subtrees.iter() {
                collect_leaves(&subtree.node, prefix, leaves);
            }
        }
        TreeNode::Branch(subtrees, heads) => {
            let first = place_of(subtrees, heads, prefix);
            let last =
                first + subtrees[first + 1..].partition_point(|subtree| subtree.bound.starts_with(prefix));
            for (place, subtree) in subtrees.iter().enumerate().take(last + 1).skip(first) {
                let is_inside = first < place && place < last;
                collect_leaves(&subtree.node, if is_inside { b"" } else { prefix }, leaves);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::ops::Bound::{Included, Unbounded};

    use super::*;
    use crate::base::rng::Rng;
    use crate::base::time::Time;
    use crate::pool::api::map_entry::EntryFields;

    #[test]
    #[ignore = "slow"]
    fn it_behaves_like_a_sorted_set_and_its_clones_never_change() {
        // Ids that are prefixes of others, that differ late, that have equal heads, and that have extreme bytes.
        let shapes: [fn(usize) -> Vec<u8>; 4] = [
            |number| number.to_string().into(),
            |number| format!("session/{number:012}").into(),
            |number| format!("{}/the same for all/{}", number % 7, number / 7).into(),
            |number| {
                format!("{number:b}").bytes().skip(1).map(|bit| if bit == b'0' { 0 } else { 0xff }).collect()
            },
        ];
        shapes.into_iter().for_each(check_against_a_set);
    }

    fn check_against_a_set(key_of: fn(usize) -> Vec<u8>) {
        let rng = &mut Rng::from_seed(1);
        let mut tree = EntryTree::default();
        let mut model = BTreeSet::new();
        let mut snapshots = Vec::new();
        for share_of_inserts in [0.9, 0.1, 0.6, 0.0] {
            for step in 0..20_000 {
                let key = key_of(rng.below(3000));
                let entry = EntryFields { key: &key, ..EntryFields::default() }.at(Time::ZERO);
                if rng.chance(share_of_inserts) {
                    tree.insert(entry.clone());
                    model.insert(entry.clone());
                } else {
                    tree.remove(entry.id());
                    model.remove(&entry);
                }
                assert_eq!((tree.len(), tree.get(entry.id())), (model.len(), model.get(&entry)));
                assert!(tree.starting_at(entry.id()).take(3).eq(model.range(entry.clone()..).take(3)));
                let part = &key[..rng.below(key.len())];
                let mut from_part = model.range::<[u8], _>((Included(part), Unbounded));
                assert_eq!(
                    (tree.get(part), tree.starting_at(part).next()),
                    (model.get(part), from_part.next())
                );
                if step % 2000 == 0 {
                    snapshots.push((tree.clone(), model.clone()));
                }
            }
        }
        for (tree, model) in snapshots {
            assert!(tree.starting_at(b"").eq(&model));
        }
    }
}
