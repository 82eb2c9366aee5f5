//! Reuses the buffers of long requests, replies and messages.
//!
//! When a few of them are freed together, glibc returns their pages to the kernel (`M_TRIM_THRESHOLD` in mallopt(3)).
//! The page faults of the next ones then cost more than sending them. So the process keeps a few buffers while such
//! calls are being made. No thread ever waits for another one here.

use std::mem;
use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use bytes::Bytes;

use crate::wire::budget::Buffers;
use crate::wire::link::REQUEST_MAX;

/// The sizes that are reused, and how many buffers are kept.
const SIZES: RangeInclusive<usize> = 128 * 1024..=REQUEST_MAX;
const KEPT: usize = 8;

static SPARE: SpareBuffers = SpareBuffers::new();

/// The buffers for the records that links receive.
pub(crate) const REUSED: Buffers =
    Buffers { allocate: |len| SPARE.allocate(len), share: |data| SPARE.share(data) };

/// Like `Bytes::copy_from_slice`, for bindings that must copy the data of a call.
pub fn copy(data: &[u8]) -> Bytes {
    let mut buffer = SPARE.allocate(data.len());
    buffer.extend_from_slice(data);
    SPARE.share(buffer)
}

/// Frees the spare buffers. Drivers call it regularly and at their end.
pub(crate) fn release() {
    SPARE.release();
}

struct SpareBuffers {
    slots: [Mutex<Vec<u8>>; KEPT],
    /// Whether a buffer has been asked for since the last release. Otherwise none is kept.
    is_wanted: AtomicBool,
}

struct Reusable {
    buffer: Vec<u8>,
    home: &'static SpareBuffers,
}

impl SpareBuffers {
    const fn new() -> Self {
        Self { slots: [const { Mutex::new(Vec::new()) }; KEPT], is_wanted: AtomicBool::new(false) }
    }

    fn allocate(&self, len: usize) -> Vec<u8> {
        if SIZES.contains(&len) {
            self.is_wanted.store(true, SeqCst);
            // The limits on memory count lengths, so a buffer must not be much larger.
            let fits = len..=len + len / 8;
            let mut slots = self.slots.iter().flat_map(Mutex::try_lock);
            if let Some(mut slot) = slots.find(|slot| fits.contains(&slot.capacity())) {
                return mem::take(&mut slot);
            }
        }
        Vec::with_capacity(len)
    }

    fn share(&'static self, buffer: Vec<u8>) -> Bytes {
        if SIZES.contains(&buffer.capacity()) {
            Bytes::from_owner(Reusable { buffer, home: self })
        } else {
            buffer.into()
        }
    }

    fn release(&self) {
        self.is_wanted.store(false, SeqCst);
        for mut slot in self.slots.iter().flat_map(Mutex::try_lock) {
            *slot = Vec::new();
        }
    }
}

impl AsRef<[u8]> for Reusable {
    fn as_ref(&self) -> &[u8] {
        &self.buffer
    }
}

impl Drop for Reusable {
    fn drop(&mut self) {
        let mut slots = self.home.slots.iter().flat_map(Mutex::try_lock);
        if let Some(mut slot) = slots.find(|slot| slot.capacity() == 0)
            && self.home.is_wanted.load(SeqCst)
        {
            self.buffer.clear();
            *slot = mem::take(&mut self.buffer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_buffers_are_reused_until_they_are_released() {
        static SPARE: SpareBuffers = SpareBuffers::new();
        let kept = || SPARE.slots.iter().filter(|slot| slot.lock().unwrap().capacity() > 0).count();
        let filled = |len| {
            let mut buffer = SPARE.allocate(len);
            buffer.push(7);
            SPARE.share(buffer)
        };
        drop([REQUEST_MAX; 2 * KEPT].map(filled));
        assert_eq!(kept(), KEPT);

        let held = [REQUEST_MAX - 1, REQUEST_MAX / 2, 1].map(filled);
        assert!(held.iter().all(|bytes| **bytes == [7]));
        assert_eq!(kept(), KEPT - 1, "only the first has about the same size");

        SPARE.release();
        drop(held);
        assert_eq!(kept(), 0);
    }
}
