//! Limits the memory for large messages on the streams of a node.
//!
//! A few kilobytes of a peer may decompress to 40 MB, on hundreds of connections at once. So messages take
//! memory beyond [`FREE`] from a budget of the whole node. They return it when a state is merged, or a
//! message is queued for the application, where another limit applies.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bytes::Bytes;

use super::limits::STREAMS_HELD_MAX;

/// Bytes that each message may take without the budget. More is taken in pieces of this size.
pub const FREE: usize = 64 * 1024;

/// The remaining bytes. Clones share them.
#[derive(Debug, Clone)]
pub struct Budget {
    left: Arc<AtomicUsize>,
    pub(crate) buffers: Buffers,
}

/// How the records of links get their memory. A driver can reuse it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Buffers {
    /// An empty buffer with at least this capacity.
    pub(crate) allocate: fn(usize) -> Vec<u8>,
    /// Makes a full buffer immutable.
    pub(crate) share: fn(Vec<u8>) -> Bytes,
}

impl Default for Budget {
    fn default() -> Self {
        Self::new(STREAMS_HELD_MAX)
    }
}

impl Budget {
    /// A budget of so many bytes.
    pub fn new(bytes: usize) -> Self {
        let buffers = Buffers { allocate: Vec::with_capacity, share: Bytes::from };
        Self { left: Arc::new(AtomicUsize::new(bytes)), buffers }
    }

    pub(crate) fn with_buffers(self, buffers: Buffers) -> Self {
        Self { buffers, ..self }
    }

    /// The bytes that aren't reserved.
    pub fn left(&self) -> usize {
        self.left.load(Relaxed)
    }

    /// An empty reservation in this budget.
    pub fn share(&self) -> Reservation {
        Reservation { left: Arc::clone(&self.left), bytes: 0 }
    }
}

/// Bytes taken from a budget. They return when it is dropped.
#[derive(Debug)]
pub struct Reservation {
    left: Arc<AtomicUsize>,
    bytes: usize,
}

impl Reservation {
    /// Takes or returns bytes, as a message of `size` bytes needs. False, and unchanged, if too few are left.
    pub fn cover(&mut self, size: usize) -> bool {
        let bytes = if size <= FREE { 0 } else { size.div_ceil(FREE) * FREE };
        let left = &self.left;
        let covered = match bytes.checked_sub(self.bytes) {
            Some(more) => {
                more == 0 || left.try_update(Relaxed, Relaxed, |left| left.checked_sub(more)).is_ok()
            }
            None => {
                left.fetch_add(self.bytes - bytes, Relaxed);
                true
            }
        };
        if covered {
            self.bytes = bytes;
        }
        covered
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.left.fetch_add(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_messages_are_free_and_large_ones_are_covered_in_whole_pieces() {
        let budget = Budget::new(4 * FREE);
        let mut share = budget.share();

        for (size, left) in [(FREE, 4), (FREE + 1, 2), (2 * FREE, 2), (4 * FREE, 0), (1, 4)] {
            assert!(share.cover(size), "{size}");
            assert_eq!(budget.left(), left * FREE, "{size}");
        }
    }

    #[test]
    fn a_refused_reservation_changes_nothing() {
        let budget = Budget::new(4 * FREE);
        let mut one = budget.share();
        let mut other = budget.share();

        assert!(one.cover(3 * FREE));
        assert!(!other.cover(2 * FREE) && !one.cover(5 * FREE));
        assert_eq!(budget.left(), FREE);
        drop(one);
        assert!(other.cover(2 * FREE));
        drop(other);
        assert_eq!(budget.left(), 4 * FREE);
    }
}
