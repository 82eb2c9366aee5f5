//! Decides which link's socket the driver serves next, and how much it may do for them in one turn.
//!
//! The links take turns, one read and one write at a time. When the turn's allowance is spent, the driver handles its
//! datagrams and timers first. So large calls delay the answer to a ping only by the work for one allowance and
//! one further write.

use std::collections::VecDeque;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Wake, Waker};

use parking_lot::Mutex;

use crate::base::ids::ExchangeId;

/// The bytes that the links may read and write in one turn. With AES instructions, that takes about 0.3 ms.
const ALLOWANCE: usize = 512 * 1024;

/// A system call costs about as much as this many bytes.
const STEP_MIN: usize = 4096;

/// LZW needs about this many times as long for a byte as the cipher and the socket together.
const COMPRESSION_FACTOR: usize = 8;

/// What is left of a turn's allowance.
#[derive(Debug)]
pub(super) struct Allowance(usize);

impl Allowance {
    pub(super) fn new() -> Self {
        Self(ALLOWANCE)
    }

    /// For the end of the pool, when no ping is answered any more.
    pub(super) fn unlimited() -> Self {
        Self(usize::MAX)
    }

    pub(super) fn is_spent(&self) -> bool {
        self.0 == 0
    }

    /// Counts a read or a write of `bytes`, for which the link has compressed or decompressed `coded` bytes.
    pub(super) fn spend(&mut self, bytes: usize, coded: usize) {
        self.0 = self.0.saturating_sub(bytes.max(STEP_MIN) + coded * COMPRESSION_FACTOR);
    }
}

/// The links that have work, in the order in which they got it.
#[derive(Debug, Default)]
pub(super) struct ReadyLinks(Arc<Queue>);

#[derive(Debug, Default)]
struct Queue {
    /// The lock is needed because any network thread may find that a socket is ready. No thread of the program takes it.
    ids: Mutex<VecDeque<ExchangeId>>,
    /// Saves that lock in a turn without such work.
    has_ids: AtomicBool,
    driver: OnceLock<Waker>,
}

/// Puts one link into the queue, at most once at a time. It is also the waker for that link's socket.
#[derive(Debug)]
pub(super) struct Ticket {
    id: ExchangeId,
    is_queued: AtomicBool,
    queue: Arc<Queue>,
}

impl ReadyLinks {
    pub(super) fn ticket(&self, id: ExchangeId) -> Arc<Ticket> {
        Arc::new(Ticket { id, is_queued: AtomicBool::new(false), queue: Arc::clone(&self.0) })
    }

    /// Whether a link has work. Otherwise the task is woken when one has. Always call it from the same task.
    pub(super) fn poll(&self, cx: &Context<'_>) -> bool {
        self.0.driver.get_or_init(|| cx.waker().clone());
        self.0.has_ids.load(Acquire)
    }

    /// The next link. Its ticket stays used until [`Ticket::renew`].
    pub(super) fn pop(&self) -> Option<ExchangeId> {
        if !self.0.has_ids.load(Acquire) {
            return None;
        }
        let mut ids = self.0.ids.lock();
        self.0.has_ids.store(ids.len() > 1, Release);
        ids.pop_front()
    }
}

impl Ticket {
    /// Queues the link without a wake-up, as the driver does itself.
    pub(super) fn queue(&self) {
        if !self.is_queued.swap(true, AcqRel) {
            let mut ids = self.queue.ids.lock();
            ids.push_back(self.id);
            self.queue.has_ids.store(true, Release);
        }
    }

    /// Call it before the socket is polled, so that a wake-up during the poll isn't lost.
    pub(super) fn renew(&self) {
        self.is_queued.swap(false, AcqRel);
    }
}

impl Wake for Ticket {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.queue();
        if let Some(driver) = self.queue.driver.get() {
            driver.wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_queued_once_and_take_turns() {
        let ready = ReadyLinks::default();
        let [first, second] = [1, 2].map(|id| ready.ticket(ExchangeId(id)));
        for ticket in [&first, &second, &first] {
            ticket.wake_by_ref();
        }

        assert_eq!(ready.pop(), Some(ExchangeId(1)));
        first.renew();
        first.queue();

        assert_eq!([ready.pop(), ready.pop(), ready.pop()], [Some(ExchangeId(2)), Some(ExchangeId(1)), None]);
        assert!(!ready.poll(&Context::from_waker(Waker::noop())));
    }

    #[test]
    fn small_steps_and_compression_also_end_a_turn() {
        let steps = |bytes, coded| {
            let mut allowance = Allowance::new();
            let mut count = 0;
            while !allowance.is_spent() {
                allowance.spend(bytes, coded);
                count += 1;
            }
            count
        };

        assert_eq!([steps(64 * 1024, 0), steps(0, 0), steps(100, 64 * 1024)], [8, 128, 1]);
    }
}
