//! Which listeners a worker's program has, and which it has closed. The packet receiver counts as one.

use std::collections::{HashSet, VecDeque};

use crate::mux::listener::ListenerName;

/// So many closed listeners are remembered. A program that drains closes only a few.
pub(super) const CLOSED_MAX: usize = 16;

/// A checksum that stands for a listener in the messages between workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in crate::net) struct ListenerKey(pub(super) [u8; 4]);

impl ListenerKey {
    pub(in crate::net) const PACKETS: Self = Self([0xff; 4]);

    pub(in crate::net) fn of(name: &ListenerName) -> Self {
        Self(crc32fast::hash(&name.opening()).to_be_bytes())
    }
}

#[derive(Debug, Default)]
pub(super) struct OwnListeners {
    open: HashSet<ListenerKey>,
    /// The latest come last.
    closed: VecDeque<ListenerKey>,
}

impl OwnListeners {
    pub(super) fn on_opened(&mut self, key: ListenerKey) {
        self.open.insert(key);
        self.closed.retain(|closed| *closed != key);
    }

    pub(super) fn on_closed(&mut self, key: ListenerKey) {
        self.open.remove(&key);
        if self.closed.len() == CLOSED_MAX {
            self.closed.pop_front();
        }
        self.closed.push_back(key);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// The closed listeners, and as many of the `wanted` ones as this worker lacks, within the same limit.
    pub(super) fn missing(&self, wanted: &[ListenerKey]) -> Vec<ListenerKey> {
        let lacking = wanted.iter().filter(|key| !self.open.contains(key) && !self.closed.contains(key));
        self.closed.iter().chain(lacking).copied().take(CLOSED_MAX).collect()
    }

    pub(super) fn is_open(&self, key: ListenerKey) -> bool {
        self.open.contains(&key)
    }

    /// Whether this worker has closed no listener but those that the holder of the seed port has closed too. Otherwise the
    /// port would go to a worker that drains, or to and fro.
    pub(super) fn has_closed_only(&self, is_closed_at_holder: impl Fn(ListenerKey) -> bool) -> bool {
        self.closed.iter().copied().all(is_closed_at_holder)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_misses_what_it_has_closed_and_what_it_has_never_had() {
        let [open, closed, other] = [1, 2, 3].map(|byte| ListenerKey([byte; 4]));
        let mut listeners = OwnListeners::default();
        listeners.on_opened(open);
        listeners.on_opened(closed);
        listeners.on_closed(closed);

        assert_eq!(listeners.missing(&[open, closed, other]), [closed, other]);

        listeners.on_opened(closed);
        assert_eq!(listeners.missing(&[]), []);
    }
}
