//! A table of values by the first bytes of connections.
//!
//! A port replaces its whole table at each registration, so that readers need no lock. Copies of a trie share their
//! nodes, and a change copies only the nodes along its key. So its cost doesn't depend on the number of entries.

use std::sync::Arc;

use crate::base::small_map::SmallMap;

#[derive(Debug, Clone)]
pub(crate) struct Trie<V> {
    value: Option<V>,
    /// Each child has a value, or children of its own.
    children: SmallMap<u8, Arc<Self>>,
}

impl<V> Default for Trie<V> {
    fn default() -> Self {
        Self { value: None, children: SmallMap::new() }
    }
}

impl<V: Clone> Trie<V> {
    pub(crate) fn is_empty(&self) -> bool {
        self.value.is_none() && self.children.is_empty()
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&V> {
        self.node(key)?.value.as_ref()
    }

    pub(crate) fn insert(&mut self, key: &[u8], value: V) {
        let mut node = self;
        for byte in key {
            node = Arc::make_mut(node.children.entry(*byte).or_default());
        }
        node.value = Some(value);
    }

    pub(crate) fn remove(&mut self, key: &[u8]) {
        let Some((first, rest)) = key.split_first() else {
            self.value = None;
            return;
        };
        let Some(child) = self.children.get_mut(first) else { return };
        Arc::make_mut(child).remove(rest);
        if child.is_empty() {
            self.children.remove(first);
        }
    }

    /// The values whose keys `bytes` begin with, each with the length of its key. The shortest key comes first.
    pub(crate) fn along<'a>(&'a self, bytes: &[u8]) -> impl Iterator<Item = (usize, &'a V)> {
        let mut rest = bytes.iter();
        let nodes = std::iter::successors(Some(self), move |node| Some(node.children.get(rest.next()?)?));
        nodes.enumerate().filter_map(|(len, node)| Some((len, node.value.as_ref()?)))
    }

    /// Whether a longer key begins with `bytes`.
    pub(crate) fn continues(&self, bytes: &[u8]) -> bool {
        self.node(bytes).is_some_and(|node| !node.children.is_empty())
    }

    /// The entries whose keys begin with `bytes`, in the order of their keys.
    pub(crate) fn beginning_with(&self, bytes: &[u8]) -> Vec<(Vec<u8>, &V)> {
        let mut entries = Vec::new();
        if let Some(node) = self.node(bytes) {
            node.collect(&mut bytes.to_vec(), &mut entries);
        }
        entries
    }

    fn node(&self, key: &[u8]) -> Option<&Self> {
        key.iter().try_fold(self, |node, byte| Some(&**node.children.get(byte)?))
    }

    fn collect<'a>(&'a self, key: &mut Vec<u8>, entries: &mut Vec<(Vec<u8>, &'a V)>) {
        if let Some(value) = &self.value {
            entries.push((key.clone(), value));
        }
        for (byte, child) in self.children.iter() {
            key.push(*byte);
            child.collect(key, entries);
            key.pop();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn it_agrees_with_a_sorted_map_and_its_copies_stay_as_they_were() {
        let mut rng = fastrand::Rng::with_seed(1);
        let (mut trie, mut model) = (Trie::default(), BTreeMap::<Vec<u8>, u32>::new());
        for number in 0..2000 {
            let key: Vec<u8> = (0..rng.usize(0..5)).map(|_| rng.u8(0..3)).collect();
            let (copy, before) = (trie.clone(), model.get(&key).copied());
            if rng.bool() {
                trie.insert(&key, number);
                model.insert(key.clone(), number);
            } else {
                trie.remove(&key);
                model.remove(&key);
            }

            let shorter = model.iter().filter(|(other, _)| key.starts_with(other));
            let longer = model.iter().filter(|(other, _)| other.starts_with(&key));
            assert_eq!(copy.get(&key).copied(), before);
            assert!(trie.along(&key).eq(shorter.map(|(other, value)| (other.len(), value))));
            assert_eq!(trie.continues(&key), longer.clone().any(|(other, _)| *other != key));
            assert!(
                trie.beginning_with(&key).into_iter().eq(longer.map(|(other, value)| (other.clone(), value)))
            );
            assert_eq!(trie.is_empty(), model.is_empty());
        }
    }
}
