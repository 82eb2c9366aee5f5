//! A queue whose items are handled one at a time. It occupies a thread only while it has items.
//!
//! ```text
//!   push to an idle queue    --> the caller starts a run
//!   push to a running queue  --> queued; the run finds it
//!   run: take, do, take, do ... nothing left --> idle
//! ```
//!
//! The items and the flag `running` share one lock, so a run that is ending misses no item, and two runs never overlap.

use std::mem;

use parking_lot::Mutex;

/// Handles the items in `Q` one at a time.
#[derive(Debug)]
pub(crate) struct SerialQueue<Q> {
    state: Mutex<SerialState<Q>>,
}

#[derive(Debug)]
struct SerialState<Q> {
    queue: Q,
    running: bool,
    open: bool,
}

/// What to do after something was put into a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub(crate) enum Then {
    /// Nothing: a run is in progress, or the queue is closed.
    Leave,
    /// Start a run: call [`SerialQueue::next`] until it returns `None`.
    Run,
}

impl<Q> SerialQueue<Q> {
    pub(crate) fn new(queue: Q) -> Self {
        Self { state: Mutex::new(SerialState { queue, running: false, open: true }) }
    }

    /// Changes the queue, unless it is closed.
    pub(crate) fn put(&self, change: impl FnOnce(&mut Q)) -> Then {
        self.change(true, change)
    }

    pub(crate) fn inspect<T>(&self, inspect: impl FnOnce(&Q) -> T) -> T {
        inspect(&self.state.lock().queue)
    }

    /// Changes the queue for the last time. Later changes are ignored.
    pub(crate) fn close(&self, change: impl FnOnce(&mut Q)) -> Then {
        self.change(false, change)
    }

    fn change(&self, stays_open: bool, change: impl FnOnce(&mut Q)) -> Then {
        let mut state = self.state.lock();
        if !state.open {
            return Then::Leave;
        }
        state.open = stays_open;
        change(&mut state.queue);
        if mem::replace(&mut state.running, true) { Then::Leave } else { Then::Run }
    }

    /// The next item of a run. If there is none, the run is over and the queue is idle.
    pub(crate) fn next<T>(&self, take: impl FnOnce(&mut Q) -> Option<T>) -> Option<T> {
        let mut state = self.state.lock();
        let item = take(&mut state.queue);
        state.running = item.is_some();
        item
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::sync::Arc;
    use std::thread;

    use super::*;

    fn next(serial: &SerialQueue<VecDeque<u32>>) -> Option<u32> {
        serial.next(VecDeque::pop_front)
    }

    #[test]
    fn only_a_push_to_an_idle_queue_starts_a_run() {
        let serial = SerialQueue::new(VecDeque::new());

        assert_eq!(serial.put(|queue| queue.push_back(1)), Then::Run);
        assert_eq!(serial.put(|queue| queue.push_back(2)), Then::Leave);
        assert_eq!([(); 3].map(|()| next(&serial)), [Some(1), Some(2), None]);
        assert_eq!(serial.put(|queue| queue.push_back(3)), Then::Run);
    }

    #[test]
    fn a_closed_queue_accepts_nothing_after_its_last_change() {
        let serial = SerialQueue::new(VecDeque::from([1]));

        assert_eq!(serial.close(|queue| *queue = VecDeque::from([9])), Then::Run);
        assert_eq!(serial.put(|queue| queue.push_back(2)), Then::Leave);

        assert_eq!([(); 2].map(|()| next(&serial)), [Some(9), None]);
    }

    #[test]
    fn no_item_is_missed_and_the_order_is_kept_when_pushes_race_with_runs() {
        const COUNT: u32 = 20_000;
        let serial = Arc::new(SerialQueue::new(VecDeque::new()));
        let seen = Arc::new(Mutex::new(Vec::new()));

        let mut runs = Vec::new();
        for number in 0..COUNT {
            if serial.put(|queue| queue.push_back(number)) == Then::Run {
                let serial = Arc::clone(&serial);
                let seen = Arc::clone(&seen);
                runs.push(thread::spawn(move || {
                    while let Some(number) = next(&serial) {
                        seen.lock().push(number);
                    }
                }));
            }
        }
        for run in runs {
            run.join().unwrap();
        }

        assert!(seen.lock().iter().copied().eq(0..COUNT));
    }
}
