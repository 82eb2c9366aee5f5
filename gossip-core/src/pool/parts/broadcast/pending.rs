//! Broadcasts of this node that wait for the pace, the oldest first.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

#[derive(Debug, Default)]
pub(crate) struct Pending {
    queue: VecDeque<PendingBroadcast>,
    /// How many have left the queue.
    left: u64,
    /// The number of the broadcast of each name, counted from the first of all.
    names: BTreeMap<Bytes, u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PendingBroadcast {
    /// It replaces an older broadcast of the same name; empty for none.
    pub(crate) name: Bytes,
    pub(crate) payload: Bytes,
}

impl Pending {
    /// Replaces the payload of the queued broadcast of this name. Returns false if there is none.
    pub(crate) fn replace(&mut self, name: &[u8], payload: &[u8]) -> bool {
        let place = self.names.get(name).and_then(|number| usize::try_from(number - self.left).ok());
        let older = place.and_then(|place| self.queue.get_mut(place));
        older.map(|older| older.payload = Bytes::copy_from_slice(payload)).is_some()
    }

    /// Appends a message. No message of its name may be queued.
    pub(crate) fn push(&mut self, message: PendingBroadcast) {
        if !message.name.is_empty() {
            self.names.insert(message.name.clone(), self.left + self.queue.len() as u64);
        }
        self.queue.push_back(message);
    }

    pub(crate) fn front(&self) -> Option<&PendingBroadcast> {
        self.queue.front()
    }

    pub(crate) fn pop(&mut self) {
        if let Some(message) = self.queue.pop_front() {
            self.left += 1;
            self.names.remove(&message.name);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.queue.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(name: &str, payload: &str) -> PendingBroadcast {
        PendingBroadcast { name: name.to_owned().into(), payload: payload.to_owned().into() }
    }

    #[test]
    fn a_name_is_replaced_where_it_waits_and_not_after_it_left() {
        let mut pending = Pending::default();
        for name in ["a", "", "b", ""] {
            pending.push(message(name, "old"));
        }
        pending.pop();

        assert!(!pending.replace(b"a", b"new"), "it has left");
        assert!(!pending.replace(b"", b"new"), "no name replaces nothing");
        assert!(pending.replace(b"b", b"new"));
        pending.push(message("a", "again"));
        assert!(pending.replace(b"a", b"last"));

        let mut left = Vec::new();
        while let Some(first) = pending.front().cloned() {
            left.push(first);
            pending.pop();
        }
        assert_eq!(left, [message("", "old"), message("b", "new"), message("", "old"), message("a", "last")]);
        assert!(pending.names.is_empty());
    }
}
