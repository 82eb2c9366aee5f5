//! Packet buffers that return to their free list when dropped.
//!
//! Nearly every datagram fits into a slot of 2 KiB. Slots are reused, so the steady state allocates nothing. A larger
//! datagram gets a buffer of its exact size, which counts as the number of slots that it would fill.
//!
//! Memory is limited for the whole port, and a stalled pool or packet receiver must not use up the share of the others.
//! So each gets a buffer only while it holds fewer slots than are free (dynamic thresholds, Choudhury and Hahne 1998).
//! One stalled owner then holds at most half of the slots, and `n` of them leave `1 / (n + 1)` free. The number of
//! slots is at least twice the limit of the longest queue.

use std::fmt;
use std::net::IpAddr;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;

use crate::base::time::Time;

/// Bytes of a slot.
pub const SLOT: usize = 2048;

/// A slot has this size until it needs more. A join brings hundreds of small datagrams at once.
const SMALL_SLOT: usize = 256;

/// The minimum limit of a port: 16 MiB.
pub const SLOTS: usize = 8192;

/// Slots that an owner may need for datagrams on their way to its queue.
pub const IN_TRANSIT: usize = 256;

/// The port needs this many slots for each place in a queue, because an owner may hold only half of them.
pub const SLOTS_PER_PLACE: usize = 2;

/// Free slots that an idle port keeps.
const KEPT: usize = 4;

/// The free list covers the peak of this window and the previous one. The excess after a flood is freed gradually.
const WINDOW: Duration = Duration::from_secs(2);

/// The most slots freed per datagram.
const FREED_MAX: usize = 16;

/// The longest wait for the free list. The program drops buffers too, and its thread may be suspended with the lock.
const LOCK_WAIT: Duration = Duration::from_micros(50);

#[derive(Debug)]
pub(in crate::net) struct Buffers {
    free: Mutex<Free>,
    /// Slots held by packets, of `limit`.
    held: AtomicUsize,
    limit: AtomicUsize,
}

#[derive(Debug, Default)]
struct Free {
    slots: Vec<Vec<u8>>,
    /// The most slots held at once, in this window and in the one before.
    peaks: [usize; 2],
    window_ends: Time,
}

impl Free {
    /// `held` is the number of slots in use, including this one.
    fn take(&mut self, now: Time, held: usize) -> Option<Vec<u8>> {
        if now >= self.window_ends {
            let is_next = now < self.window_ends + WINDOW;
            self.peaks = [0, if is_next { self.peaks[0] } else { 0 }];
            self.window_ends = now + WINDOW;
        }
        self.peaks[0] = self.peaks[0].max(held);
        let beyond = (self.slots.len() + held).saturating_sub(self.kept() + 1);
        self.slots.truncate(self.slots.len().saturating_sub(beyond.min(FREED_MAX)));
        self.slots.pop()
    }

    fn put(&mut self, slot: Vec<u8>, held: usize) {
        if self.slots.len() + held < self.kept() {
            self.slots.push(slot);
        }
    }

    fn kept(&self) -> usize {
        self.peaks[0].max(self.peaks[1]).max(KEPT)
    }
}

impl Buffers {
    pub(in crate::net) fn new() -> Arc<Self> {
        Self::with_slots(SLOTS)
    }

    fn with_slots(limit: usize) -> Arc<Self> {
        Arc::new(Self { free: Mutex::default(), held: AtomicUsize::new(0), limit: limit.into() })
    }

    pub(in crate::net) fn held(&self) -> usize {
        self.held.load(Relaxed)
    }

    pub(in crate::net) fn limit(&self) -> usize {
        self.limit.load(Relaxed)
    }

    /// Raises the limit so that a queue of this length can fill up.
    pub(in crate::net) fn make_room(&self, queue: usize) {
        self.limit.fetch_max(SLOTS_PER_PLACE * (queue + IN_TRANSIT), Relaxed);
    }

    pub(in crate::net) fn open_account(self: &Arc<Self>) -> Arc<Account> {
        Arc::new(Account { buffers: Arc::clone(self), held: AtomicUsize::new(0) })
    }
}

/// The slots in use by one pool or by the packet receiver.
#[derive(Debug)]
pub(in crate::net) struct Account {
    buffers: Arc<Buffers>,
    held: AtomicUsize,
}

impl Account {
    /// A copy of `bytes`, or `None` if this owner may hold no more.
    pub(in crate::net) fn copy(self: &Arc<Self>, bytes: &[u8], now: Time) -> Option<PacketBuf> {
        let slots = bytes.len().div_ceil(SLOT).max(1);
        let held = self.held.load(Relaxed);
        let free = self.buffers.limit().saturating_sub(self.buffers.held.load(Relaxed));
        // Two sockets may get here at once, and exceed the limit by one packet each.
        if free < slots || held >= free {
            return None;
        }
        let all_held = self.buffers.held.fetch_add(slots, Relaxed) + slots;
        self.held.fetch_add(slots, Relaxed);
        let storage = if slots > 1 {
            bytes.into()
        } else {
            let free = self.buffers.free.try_lock_for(LOCK_WAIT);
            let mut slot = free.and_then(|mut free| free.take(now, all_held)).unwrap_or_default();
            slot.clear();
            slot.reserve_exact(if bytes.len() <= SMALL_SLOT { SMALL_SLOT } else { SLOT });
            slot.extend_from_slice(bytes);
            slot
        };
        Some(PacketBuf { storage, asked: None, is_at_seed_port: false, account: Arc::clone(self) })
    }
}

/// The bytes of one datagram. Its slot goes back to the port when it is dropped.
pub struct PacketBuf {
    storage: Vec<u8>,
    /// The address of this host that the datagram was sent to, where there are several.
    pub(in crate::net) asked: Option<IpAddr>,
    /// It has arrived at the seed port of a worker.
    pub(crate) is_at_seed_port: bool,
    account: Arc<Account>,
}

impl Deref for PacketBuf {
    type Target = [u8];
    fn deref(&self) -> &[u8] {
        &self.storage
    }
}

impl DerefMut for PacketBuf {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.storage
    }
}

impl Drop for PacketBuf {
    fn drop(&mut self) {
        let buffers = &self.account.buffers;
        let slots = self.storage.len().div_ceil(SLOT).max(1);
        self.account.held.fetch_sub(slots, Relaxed);
        let held = buffers.held.fetch_sub(slots, Relaxed) - slots;
        if slots == 1
            && let Some(mut free) = buffers.free.try_lock_for(LOCK_WAIT)
        {
            free.put(std::mem::take(&mut self.storage), held);
        }
    }
}

impl fmt::Debug for PacketBuf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_is_used_again_and_shows_only_the_new_bytes() {
        let buffers = Buffers::with_slots(4);
        let account = buffers.open_account();
        let first = account.copy(b"longer than the second", Time::ZERO).unwrap();
        let place = first.as_ptr();
        drop(first);

        let second = account.copy(b"second", Time::ZERO).unwrap();

        assert_eq!(second.as_ptr(), place);
        assert_eq!(&*second, b"second");
    }

    #[test]
    fn every_length_is_copied_exactly() {
        let account = Buffers::with_slots(64).open_account();

        for len in [0, 1, SLOT - 1, SLOT, SLOT + 1, 65507] {
            let bytes: Vec<u8> = (0..len).map(|i| i as u8).collect();
            let mut packet = account.copy(&bytes, Time::ZERO).unwrap();
            assert_eq!(*packet, *bytes);
            for byte in packet.iter_mut() {
                *byte = 0;
            }
        }
        assert_eq!(account.held.load(Relaxed), 0);
        assert_eq!(account.buffers.held.load(Relaxed), 0);
    }

    #[test]
    fn a_stalled_owner_leaves_room_for_the_others() {
        let buffers = Buffers::with_slots(90);
        let stalled = [buffers.open_account(), buffers.open_account()];
        let held: Vec<_> = stalled
            .iter()
            .flat_map(|account| std::iter::from_fn(|| account.copy(&[0; 1400], Time::ZERO)))
            .collect();

        assert!(held.len() < 90 - 20, "two stalled owners hold {} of 90", held.len());
        assert!(buffers.open_account().copy(&[0; 1400], Time::ZERO).is_some());
    }

    #[test]
    fn the_slots_of_a_flood_are_kept_for_a_while_and_then_freed() {
        let buffers = Buffers::with_slots(2000);
        let account = buffers.open_account();
        let kept = || buffers.free.lock().slots.len();
        let flood = |now: Time| {
            let held: Vec<_> = (0..900).map(|_| account.copy(b"flood", now).unwrap()).collect();
            drop(held);
        };

        flood(Time::ZERO);
        assert_eq!(kept(), 900);
        flood(Time::ZERO + WINDOW);
        assert_eq!(kept(), 900, "the next flood finds them");

        for second in 0..1000 {
            drop(account.copy(b"a packet now and then", Time::ZERO + WINDOW + Duration::from_secs(second)));
        }
        assert_eq!(kept(), KEPT);
    }
}
