//! The bounded queue of datagrams for one pool.
//!
//! Adding a datagram returns the waker instead of using it, so that the caller can wake the pool once per batch.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use parking_lot::Mutex;
use tokio::task::coop;

use crate::net::inbound::Datagram;
use crate::net::wait::queue::Refused;

/// Datagrams that are taken under one lock.
const BATCH: usize = 64;

/// The capacity that an empty queue keeps.
const KEPT: usize = 4 * BATCH;

/// `limit` doesn't include the batch that the receiver is working on.
pub(in crate::net) fn pool_inbox(limit: usize) -> (InboxSender, InboxReceiver) {
    let shared = Arc::new(Mutex::new(InboxState { limit: limit.max(1), ..InboxState::default() }));
    (InboxSender(Arc::clone(&shared)), InboxReceiver { shared, batch: VecDeque::new() })
}

#[derive(Debug, Default)]
struct InboxState {
    waiting: VecDeque<Datagram>,
    limit: usize,
    waker: Option<Waker>,
    /// One of the ends is gone.
    closed: bool,
}

/// Dropping it closes the queue.
#[derive(Debug)]
pub(in crate::net) struct InboxSender(Arc<Mutex<InboxState>>);

impl InboxSender {
    /// The caller must wake the returned waker.
    pub(in crate::net) fn put(&self, datagram: Datagram) -> Result<Option<Waker>, Refused> {
        let mut state = self.0.lock();
        if state.closed {
            return Err(Refused::Closed);
        }
        if state.waiting.len() >= state.limit {
            return Err(Refused::Full);
        }
        state.waiting.push_back(datagram);
        Ok(state.waker.take())
    }
}

impl Drop for InboxSender {
    fn drop(&mut self) {
        let waker = {
            let mut state = self.0.lock();
            state.closed = true;
            state.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

/// The datagrams of one pool.
#[derive(Debug)]
pub struct InboxReceiver {
    shared: Arc<Mutex<InboxState>>,
    /// The rest of the current batch.
    batch: VecDeque<Datagram>,
}

impl InboxReceiver {
    /// Waits for the next datagram; `None` when the queue is closed and empty. Cancel-safe.
    pub async fn recv(&mut self) -> Option<Datagram> {
        poll_fn(|cx| self.poll_recv(cx)).await
    }

    /// The oldest datagram, if there is one.
    pub fn try_recv(&mut self) -> Option<Datagram> {
        if self.batch.is_empty() {
            take_batch(&mut self.shared.lock().waiting, &mut self.batch);
        }
        self.batch.pop_front()
    }

    /// The number of queued datagrams.
    pub fn len(&self) -> usize {
        self.batch.len() + self.shared.lock().waiting.len()
    }

    /// Whether the queue is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn poll_recv(&mut self, cx: &mut Context<'_>) -> Poll<Option<Datagram>> {
        // Yields to other tasks even if the queue is never empty.
        let budget = ready!(coop::poll_proceed(cx));
        if self.batch.is_empty() {
            let mut state = self.shared.lock();
            if state.waiting.is_empty() && !state.closed {
                if !state.waker.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
                    state.waker = Some(cx.waker().clone());
                }
                return Poll::Pending;
            }
            take_batch(&mut state.waiting, &mut self.batch);
        }
        budget.made_progress();
        Poll::Ready(self.batch.pop_front())
    }
}

impl Drop for InboxReceiver {
    fn drop(&mut self) {
        let waiting = {
            let mut state = self.shared.lock();
            state.closed = true;
            std::mem::take(&mut state.waiting)
        };
        drop(waiting);
    }
}

fn take_batch(waiting: &mut VecDeque<Datagram>, batch: &mut VecDeque<Datagram>) {
    batch.extend(waiting.drain(..waiting.len().min(BATCH)));
    if waiting.is_empty() {
        waiting.shrink_to(KEPT);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use std::task::Wake;

    use super::*;
    use crate::base::time::Time;
    use crate::net::udp::buffers::Buffers;

    /// Counts how often it is woken.
    #[derive(Debug, Default)]
    struct Count(AtomicUsize);

    impl Wake for Count {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, SeqCst);
        }
    }

    /// Returns a waker, and the counter of its wake-ups.
    fn counted() -> (Arc<Count>, Waker) {
        let count = Arc::new(Count::default());
        (Arc::clone(&count), Waker::from(count))
    }

    fn datagram(number: u8) -> Datagram {
        let bytes = Buffers::new().open_account().copy(&[number], Time::ZERO).unwrap();
        Datagram { from: ([127, 0, 0, 1], 1).into(), received: Time::ZERO, bytes }
    }

    fn number(datagram: Option<Datagram>) -> Option<u8> {
        datagram.map(|datagram| datagram.bytes[0])
    }

    #[test]
    fn datagrams_keep_their_order_and_are_refused_beyond_the_limit() {
        let (sender, mut pool_inbox) = pool_inbox(200);

        let put: Vec<_> = (0..=200).map(|number| sender.put(datagram(number)).map(drop)).collect();

        assert!(put[..200].iter().all(Result::is_ok));
        assert_eq!(put[200], Err(Refused::Full));
        assert_eq!(pool_inbox.len(), 200);
        for expected in 0..200 {
            assert_eq!(number(pool_inbox.try_recv()), Some(expected));
        }
        assert!(pool_inbox.is_empty() && pool_inbox.try_recv().is_none());
        assert!(pool_inbox.shared.lock().waiting.capacity() <= KEPT, "the memory is freed");
    }

    #[test]
    fn only_the_first_put_returns_the_waker() {
        let (sender, mut pool_inbox) = pool_inbox(8);
        let (count, waker) = counted();
        let mut cx = Context::from_waker(&waker);
        assert!(pool_inbox.poll_recv(&mut cx).is_pending());

        let wakers: Vec<_> = (0..3).filter_map(|number| sender.put(datagram(number)).unwrap()).collect();

        assert_eq!((wakers.len(), count.0.load(SeqCst)), (1, 0));
        wakers.into_iter().for_each(Waker::wake);
        assert_eq!(count.0.load(SeqCst), 1);
        for expected in 0..3 {
            assert_eq!(pool_inbox.poll_recv(&mut cx).map(number), Poll::Ready(Some(expected)));
        }
        assert!(pool_inbox.poll_recv(&mut cx).is_pending());
        assert!(sender.put(datagram(3)).unwrap().is_some(), "it waits again");
    }

    #[test]
    fn dropping_the_sender_wakes_the_receiver() {
        let (sender, mut pool_inbox) = pool_inbox(8);
        let (count, waker) = counted();
        let mut cx = Context::from_waker(&waker);
        assert!(pin!(pool_inbox.recv()).poll(&mut cx).is_pending());
        drop(sender.put(datagram(1)).unwrap());
        assert!(number(pool_inbox.try_recv()).is_some());
        assert!(pin!(pool_inbox.recv()).poll(&mut cx).is_pending());
        drop(sender);

        assert_eq!(count.0.load(SeqCst), 1);
        assert!(matches!(pin!(pool_inbox.recv()).poll(&mut cx), Poll::Ready(None)));
    }

    #[test]
    fn dropping_the_receiver_closes_the_queue_and_frees_its_buffers() {
        let buffers = Buffers::new();
        let account = buffers.open_account();
        let (sender, mut pool_inbox) = pool_inbox(8);
        for _ in 0..3 {
            let bytes = account.copy(b"bytes", Time::ZERO).unwrap();
            let datagram = Datagram { from: ([127, 0, 0, 1], 1).into(), received: Time::ZERO, bytes };
            sender.put(datagram).unwrap();
        }
        drop(pool_inbox.try_recv());

        drop(pool_inbox);

        assert_eq!(buffers.held(), 0);
        assert_eq!(sender.put(datagram(1)).map(drop), Err(Refused::Closed));
    }
}
