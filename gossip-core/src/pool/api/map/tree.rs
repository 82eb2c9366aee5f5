//! A sorted set of entries whose clones share their memory: a B+ tree that copies a node before it changes it.
//!
//! Lookups by prefix need a range that begins in logarithmic time, which the crate immutable-chunkmap lacks.

#![allow(
    clippy::indexing_slicing,
    reason = "every place comes from a search in the same node, and no branch is empty"
)]

use std::sync::Arc;

use crate::pool::api::map_entry::MapEntry;

/// Items in a node. The first change after a snapshot copies one node on each level.
const MOST: usize = 32;
const FEWEST: usize = MOST / 4;

#[derive(Debug, Clone)]
pub(crate) struct EntryTree {
    root: Arc<TreeNode>,
    len: usize,
}

#[derive(Debug, Clone)]
enum TreeNode {
    Leaf(Vec<MapEntry>),
    Branch(Vec<Subtree>),
}

#[derive(Debug, Clone)]
struct Subtree {
    /// No id in the subtree is lower, unless it is the first of all. An entry in this place would keep its value alive.
    bound: Arc<[u8]>,
    node: Arc<TreeNode>,
}

impl Default for EntryTree {
    fn default() -> Self {
        Self { root: Arc::new(TreeNode::Leaf(Vec::new())), len: 0 }
    }
}

impl EntryTree {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn get(&self, id: &[u8]) -> Option<&MapEntry> {
        let mut node = &*self.root;
        loop {
            match node {
                TreeNode::Leaf(entries) => return entries.get(search(entries, id).ok()?),
                TreeNode::Branch(subtrees) => node = &subtrees[place_of(subtrees, id)].node,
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

    /// Adds an entry, or replaces the one with its id.
    pub(crate) fn insert(&mut self, entry: MapEntry) {
        let root = Arc::make_mut(&mut self.root);
        self.len += usize::from(root.insert(entry));
        if let Some(right) = root.split() {
            let left = Subtree { bound: Arc::default(), node: Arc::clone(&self.root) };
            self.root = Arc::new(TreeNode::Branch(vec![left, right]));
        }
    }

    pub(crate) fn remove(&mut self, id: &[u8]) {
        self.len -= usize::from(Arc::make_mut(&mut self.root).remove(id));
        if let TreeNode::Branch(subtrees) = &*self.root
            && let [only] = subtrees.as_slice()
        {
            self.root = Arc::clone(&only.node);
        }
    }
}

impl TreeNode {
    fn len(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(subtrees) => subtrees.len(),
        }
    }

    /// Returns whether the id is new.
    fn insert(&mut self, entry: MapEntry) -> bool {
        match self {
            Self::Leaf(entries) => {
                let found = search(entries, entry.id());
                match found {
                    Ok(place) => entries[place] = entry,
                    Err(place) => entries.insert(place, entry),
                }
                found.is_err()
            }
            Self::Branch(subtrees) => {
                let place = place_of(subtrees, entry.id());
                let child = Arc::make_mut(&mut subtrees[place].node);
                let is_new = child.insert(entry);
                if let Some(right) = child.split() {
                    subtrees.insert(place + 1, right);
                }
                is_new
            }
        }
    }

    /// Returns whether the id was there.
    fn remove(&mut self, id: &[u8]) -> bool {
        match self {
            Self::Leaf(entries) => search(entries, id).map(|place| entries.remove(place)).is_ok(),
            Self::Branch(subtrees) => {
                let place = place_of(subtrees, id);
                let was_there = Arc::make_mut(&mut subtrees[place].node).remove(id);
                if subtrees[place].node.len() < FEWEST {
                    let place = place.max(1);
                    let right = subtrees.remove(place);
                    let left = Arc::make_mut(&mut subtrees[place - 1].node);
                    left.append(&right.node);
                    if let Some(right) = left.split() {
                        subtrees.insert(place, right);
                    }
                }
                was_there
            }
        }
    }

    fn append(&mut self, neighbour: &Self) {
        match (self, neighbour) {
            (Self::Leaf(entries), Self::Leaf(more)) => entries.extend_from_slice(more),
            (Self::Branch(subtrees), Self::Branch(more)) => subtrees.extend_from_slice(more),
            _ => debug_assert!(false, "all leaves have the same depth"),
        }
    }

    /// Splits off the upper half of a node that is full.
    fn split(&mut self) -> Option<Subtree> {
        if self.len() < MOST {
            return None;
        }
        let middle = self.len() / 2;
        let (bound, node) = match self {
            Self::Leaf(entries) => (entries[middle].id().into(), Self::Leaf(entries.split_off(middle))),
            Self::Branch(subtrees) => {
                (Arc::clone(&subtrees[middle].bound), Self::Branch(subtrees.split_off(middle)))
            }
        };
        Some(Subtree { bound, node: Arc::new(node) })
    }
}

fn search(entries: &[MapEntry], id: &[u8]) -> Result<usize, usize> {
    entries.binary_search_by(|entry| entry.id().cmp(id))
}

fn place_of(subtrees: &[Subtree], id: &[u8]) -> usize {
    subtrees[1..].partition_point(|subtree| *subtree.bound <= *id)
}

/// The entries from `id` on in its leaf. Adds the subtrees that follow on each level to `later`.
fn descend<'a>(mut node: &'a TreeNode, id: &[u8], later: &mut Vec<&'a [Subtree]>) -> &'a [MapEntry] {
    loop {
        match node {
            TreeNode::Leaf(entries) => return &entries[entries.partition_point(|entry| entry.id() < id)..],
            TreeNode::Branch(subtrees) => {
                let place = place_of(subtrees, id);
                later.push(&subtrees[place + 1..]);
                node = &subtrees[place].node;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::base::rng::Rng;
    use crate::base::time::Time;
    use crate::pool::api::map_entry::EntryFields;

    #[test]
    fn it_behaves_like_a_sorted_set_and_its_clones_never_change() {
        let rng = &mut Rng::from_seed(1);
        let mut tree = EntryTree::default();
        let mut model = BTreeSet::new();
        let mut snapshots = Vec::new();
        for share_of_inserts in [0.9, 0.1, 0.6, 0.0] {
            for step in 0..20_000 {
                let key = rng.below(3000).to_string();
                let entry = EntryFields { key: key.as_bytes(), ..EntryFields::default() }.at(Time::ZERO);
                if rng.chance(share_of_inserts) {
                    tree.insert(entry.clone());
                    model.insert(entry.clone());
                } else {
                    tree.remove(entry.id());
                    model.remove(&entry);
                }
                assert_eq!((tree.len(), tree.get(entry.id())), (model.len(), model.get(&entry)));
                assert!(tree.starting_at(entry.id()).take(3).eq(model.range(entry.clone()..).take(3)));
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
