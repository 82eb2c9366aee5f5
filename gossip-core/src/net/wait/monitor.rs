//! A state that threads and tasks of the application wait for: by blocking, by awaiting, or with a file descriptor.
//!
//! The state and its file descriptor change under one lock, so no wake-up is lost or spurious. The descriptor is
//! created on first use. It is not signalled while a thread is blocked, which saves two system calls for each item.

use std::future::poll_fn;
use std::io;
use std::mem;
use std::ops::Deref;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::TryLockError;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::task::{Context, Poll, Waker};
use std::thread;
use std::time::Duration;

use super::ready_fd::ReadyFd;
use crate::base::lock::{lock, wait_while};
use crate::sync::{Condvar, Mutex, MutexGuard, OnceLock};

/// A task yields after this many items. tokio's own budget would not work on other executors.
const IN_A_ROW: u32 = 16;

/// How often a reader checks whether a diversion has ended.
const DIVERSION_CHECK: Duration = Duration::from_micros(50);

/// How full a state is, in two measures of its own choice.
pub(crate) type Level = [usize; 2];

/// A state behind a lock, and the means to wait for it.
#[derive(Debug)]
pub(crate) struct Monitor<S> {
    held: Mutex<Guarded<S>>,
    ready: Condvar,
    fd: OnceLock<ReadyFd>,
    /// The level after the latest change.
    level: [AtomicUsize; 2],
    /// Newer items are in a stand-in; see `stand_in.rs`.
    is_diverted: AtomicBool,
}

/// A monitor whose lock is held.
pub(super) struct Locked<'m, S> {
    monitor: &'m Monitor<S>,
    held: MutexGuard<'m, Guarded<S>>,
}

#[derive(Debug)]
struct Guarded<S> {
    state: S,
    /// The number of blocked threads. If it is zero, the system call that wakes one is skipped.
    blocked: usize,
    /// One of them has been woken and hasn't run yet, so further items need no system call either.
    is_waking: bool,
    /// The waiting tasks, each with its number.
    tasks: Vec<(u64, Waker)>,
    /// How many tasks have ever waited.
    numbers: u64,
    /// Items that tasks have taken since one of them last had to wait.
    in_a_row: u32,
}

/// A state that may have an item to take.
pub(crate) trait Ready {
    /// Whether taking would return immediately, with an item or because the state is closed.
    fn is_ready(&self) -> bool;

    /// What a stand-in must know of this state.
    fn level(&self) -> Level {
        Level::default()
    }
}

impl<S: Ready> Monitor<S> {
    pub(crate) fn new(state: S) -> Self {
        let level = state.level().map(AtomicUsize::new);
        let held = Mutex::new(Guarded {
            state,
            blocked: 0,
            is_waking: false,
            tasks: Vec::new(),
            numbers: 0,
            in_a_row: 0,
        });
        Self { held, ready: Condvar::new(), fd: OnceLock::new(), level, is_diverted: AtomicBool::new(false) }
    }

    /// Changes the state and wakes one blocked thread, which wakes the next one if items are left.
    /// All tasks are woken, because a cancelled task would not wake another.
    pub(crate) fn put<T>(&self, put: impl FnOnce(&mut S) -> T) -> T {
        Locked { monitor: self, held: self.lock() }.put(put)
    }

    /// Changes the state and wakes all threads and tasks.
    pub(crate) fn end<T>(&self, end: impl FnOnce(&mut S) -> T) -> T {
        let done = self.put(end);
        self.ready.notify_all();
        done
    }

    /// Takes from the state once it is ready, or when `timeout` has passed; `None` waits
    /// for ever.
    pub(crate) fn take<T>(&self, timeout: Option<Duration>, take: impl FnOnce(&mut S) -> T) -> T {
        let mut held = self.lock();
        if timeout != Some(Duration::ZERO) && !held.state.is_ready() {
            held.blocked += 1;
            held = wait_while(&self.ready, held, timeout, |held| {
                held.is_waking = false;
                !held.state.is_ready() || self.is_diverted()
            });
            held.blocked -= 1;
        }
        let taken = take(&mut held.state);
        self.publish(&held);
        let wakes = held.blocked > 0 && held.state.is_ready();
        drop(held);
        if wakes {
            self.ready.notify_one();
        }
        taken
    }

    /// Like `take`, for a task that is registered under `number`.
    fn poll_take<T>(
        &self,
        cx: &mut Context<'_>,
        number: &mut Option<u64>,
        take: impl FnOnce(&mut S) -> T,
    ) -> Poll<T> {
        let mut held = self.lock();
        let former = held.forget(number);
        let is_ready = held.state.is_ready();
        let may_continue = held.in_a_row < IN_A_ROW;
        let polled = if is_ready && may_continue {
            held.in_a_row += 1;
            let taken = take(&mut held.state);
            self.publish(&held);
            Poll::Ready(taken)
        } else {
            held.in_a_row = 0;
            if !is_ready {
                held.numbers += 1;
                *number = Some(held.numbers);
                let waiting = (held.numbers, cx.waker().clone());
                held.tasks.push(waiting);
            }
            Poll::Pending
        };
        drop(held);
        drop(former);
        if is_ready && !may_continue {
            cx.waker().wake_by_ref();
        }
        polled
    }

    pub(crate) fn inspect<T>(&self, inspect: impl FnOnce(&S) -> T) -> T {
        inspect(&self.lock().state)
    }

    /// A file descriptor that is readable exactly while the state is ready and no thread is blocked.
    pub(crate) fn readiness(&self) -> io::Result<BorrowedFd<'_>> {
        self.readiness_of(ReadyFd::new)
    }

    /// Like `readiness`, but a socket. The first call of either function decides the type.
    pub(crate) fn readiness_socket(&self) -> io::Result<BorrowedFd<'_>> {
        self.readiness_of(ReadyFd::portable)
    }

    fn readiness_of(&self, make: impl FnOnce() -> io::Result<ReadyFd>) -> io::Result<BorrowedFd<'_>> {
        if let Some(fd) = self.fd.get() {
            return Ok(fd.as_fd());
        }
        // The lock ensures that only one thread creates it, and that no change is missed.
        let held = self.lock();
        let fd = match self.fd.get() {
            Some(fd) => fd,
            None => {
                let fd = make()?;
                self.fd.get_or_init(|| fd)
            }
        };
        self.publish(&held);
        Ok(fd.as_fd())
    }

    /// Locks the state once it contains all items.
    fn lock(&self) -> MutexGuard<'_, Guarded<S>> {
        loop {
            let held = lock(&self.held);
            if !self.is_diverted() {
                return held;
            }
            drop(held);
            thread::sleep(DIVERSION_CHECK);
        }
    }

    pub(super) fn wake_one(&self) {
        self.ready.notify_one();
    }

    pub(super) fn try_lock(&self) -> Option<Locked<'_, S>> {
        let held = match self.held.try_lock() {
            Ok(held) => held,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
            Err(TryLockError::WouldBlock) => return None,
        };
        (!self.is_diverted()).then_some(Locked { monitor: self, held })
    }

    pub(super) fn lock_while_diverted(&self) -> Locked<'_, S> {
        Locked { monitor: self, held: lock(&self.held) }
    }

    /// Keeps further threads away from the state, and returns its level.
    pub(super) fn divert(&self) -> Level {
        self.is_diverted.swap(true, SeqCst);
        self.level.each_ref().map(|level| level.load(Relaxed))
    }

    pub(super) fn is_diverted(&self) -> bool {
        self.is_diverted.load(SeqCst)
    }

    /// Updates the level and the file descriptor under the lock. Blocked threads get the items first.
    fn publish(&self, held: &Guarded<S>) {
        for (published, level) in self.level.iter().zip(held.state.level()) {
            published.store(level, Relaxed);
        }
        if let Some(fd) = self.fd.get() {
            fd.set(held.blocked == 0 && held.state.is_ready());
        }
    }
}

impl<S: Ready> Locked<'_, S> {
    pub(super) fn state(&self) -> &S {
        &self.held.state
    }

    /// See [`Monitor::put`].
    pub(super) fn put<T>(self, put: impl FnOnce(&mut S) -> T) -> T {
        let monitor = self.monitor;
        self.put_with(put, || monitor.wake_one())
    }

    /// Like `put`. If a thread is blocked, `wake_one` must cause a call of [`Monitor::wake_one`].
    pub(super) fn put_with<T>(self, put: impl FnOnce(&mut S) -> T, wake_one: impl FnOnce()) -> T {
        let Self { monitor, mut held } = self;
        let done = put(&mut held.state);
        monitor.publish(&held);
        let is_awaited = held.blocked > 0 && !mem::replace(&mut held.is_waking, true);
        let tasks = mem::take(&mut held.tasks);
        drop(held);
        if is_awaited {
            wake_one();
        }
        wake(tasks);
        done
    }

    /// Lets `absorb` add the diverted items.
    pub(super) fn end_diversion<T>(&mut self, absorb: impl FnOnce(&mut S) -> T) -> T {
        let done = absorb(&mut self.held.state);
        self.monitor.publish(&self.held);
        self.monitor.is_diverted.store(false, SeqCst);
        done
    }
}

impl<S> Guarded<S> {
    /// Removes a waiting task. Drop its waker without the lock: it may be the last reference to the task,
    /// whose destructor calls this function again.
    fn forget(&mut self, number: &mut Option<u64>) -> Option<Waker> {
        let number = number.take()?;
        let index = self.tasks.iter().position(|(waiting, _)| *waiting == number)?;
        Some(self.tasks.swap_remove(index).1)
    }
}

fn wake(tasks: Vec<(u64, Waker)>) {
    for (_, waker) in tasks {
        waker.wake();
    }
}

/// A source of items that a task can wait for.
pub(crate) trait Takeable {
    /// The state in the monitor.
    type State: Ready;
    /// The type of the items.
    type Item;

    fn monitor(&self) -> &Monitor<Self::State>;

    /// Takes the next item from a state that is ready.
    fn take_next(state: &mut Self::State) -> Self::Item;
}

/// Takes items for a task. Dropping it unregisters the task.
#[derive(Debug)]
pub(crate) struct Taker<P: Deref<Target: Takeable>> {
    source: P,
    /// Set while the task is waiting.
    number: Option<u64>,
}

impl<P: Deref<Target: Takeable>> Taker<P> {
    pub(crate) fn new(source: P) -> Self {
        Self { source, number: None }
    }

    pub(crate) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<<P::Target as Takeable>::Item> {
        self.source.monitor().poll_take(cx, &mut self.number, P::Target::take_next)
    }

    pub(crate) async fn next(mut self) -> <P::Target as Takeable>::Item {
        poll_fn(|cx| self.poll_next(cx)).await
    }
}

impl<P: Deref<Target: Takeable>> Drop for Taker<P> {
    fn drop(&mut self) {
        if self.number.is_some() {
            let waker = lock(&self.source.monitor().held).forget(&mut self.number);
            drop(waker);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::thread;

    use rustix::event::{PollFd, PollFlags, Timespec, poll};

    use super::*;

    /// A queue of numbers that can be closed.
    #[derive(Debug, Default)]
    struct Numbers {
        waiting: VecDeque<u32>,
        ended: bool,
    }

    impl Ready for Numbers {
        fn is_ready(&self) -> bool {
            self.ended || !self.waiting.is_empty()
        }
    }

    const LONG: Timespec = Timespec { tv_sec: 30, tv_nsec: 0 };
    const NOW: Timespec = Timespec { tv_sec: 0, tv_nsec: 0 };

    fn is_readable(fd: BorrowedFd<'_>, within: Timespec) -> bool {
        poll(&mut [PollFd::new(&fd, PollFlags::IN)], Some(&within)).unwrap() == 1
    }

    type Make = fn() -> io::Result<ReadyFd>;

    /// The kinds of descriptors.
    const KINDS: [(&str, Make); 2] = [("of this system", ReadyFd::new), ("portable", ReadyFd::portable)];

    #[test]
    fn a_descriptor_is_readable_exactly_while_items_are_queued_or_it_is_closed() {
        for (name, make) in KINDS {
            let monitor = Monitor::new(Numbers::default());
            monitor.put(|numbers| numbers.waiting.push_back(1));
            let fd = monitor.readiness_of(make).unwrap();

            assert!(is_readable(fd, NOW), "{name}: what came before the descriptor");
            monitor.put(|numbers| numbers.waiting.push_back(2));
            for _ in 0..2 {
                assert!(is_readable(fd, NOW), "{name}");
                monitor.take(None, |numbers| numbers.waiting.pop_front());
            }
            assert!(!is_readable(fd, NOW), "{name}: empty");
            monitor.end(|numbers| numbers.ended = true);
            monitor.take(None, |numbers| assert!(numbers.waiting.pop_front().is_none()));
            assert!(is_readable(fd, NOW), "{name}: ended");
        }
    }

    #[test]
    fn polling_and_blocking_threads_together_get_every_item() {
        const EACH: u32 = 10_000;
        let without = ("without a descriptor", None);
        for (name, make) in KINDS.map(|(name, make)| (name, Some(make))).into_iter().chain([without]) {
            let monitor = &Monitor::new(Numbers::default());
            let fd = make.map(|make| monitor.readiness_of(make).unwrap());

            let producer = &thread::current();
            let take = move |timeout| {
                monitor.take(timeout, |numbers| numbers.waiting.pop_front()).inspect(|_| producer.unpark())
            };

            let mut taken = thread::scope(|scope| {
                let blocks = || {
                    let next = || take(None);
                    std::iter::from_fn(next).collect::<Vec<_>>()
                };
                let polls = move || {
                    let Some(fd) = fd else { return blocks() };
                    let mut taken = Vec::new();
                    loop {
                        // On a busy machine the threads that block may take everything for a while.
                        if !is_readable(fd, LONG) {
                            let held = lock(&monitor.held);
                            let is_due = held.blocked == 0 && held.state.is_ready();
                            assert!(
                                !is_due || is_readable(fd, NOW),
                                "{name}: no wake-up after {} items",
                                taken.len()
                            );
                        }
                        match take(Some(Duration::ZERO)) {
                            Some(item) => taken.push(item),
                            None if monitor.inspect(|numbers| numbers.ended) => return taken,
                            // Another thread was quicker.
                            None => {}
                        }
                    }
                };
                let takers =
                    [scope.spawn(blocks), scope.spawn(blocks), scope.spawn(polls), scope.spawn(polls)];
                for number in 0..4 * EACH {
                    // The race occurs when the queue changes between empty and not empty, so it mostly has at most one
                    // item.
                    while number % 7 != 0 && monitor.inspect(|numbers| numbers.waiting.len() > 1) {
                        // A thread that yields would lose a whole time slice on a busy machine.
                        thread::park();
                    }
                    monitor.put(|numbers| numbers.waiting.push_back(number));
                }
                monitor.end(|numbers| numbers.ended = true);
                takers.into_iter().flat_map(|taker| taker.join().unwrap()).collect::<Vec<_>>()
            });

            taken.sort_unstable();
            assert!(taken.into_iter().eq(0..4 * EACH), "{name}");
        }
    }

    #[test]
    fn blocked_threads_get_items_before_the_descriptor_is_readable() {
        for (name, make) in KINDS {
            let monitor = Monitor::new(Numbers::default());
            let fd = monitor.readiness_of(make).unwrap();

            thread::scope(|scope| {
                let blocked = scope.spawn(|| monitor.take(None, |numbers| numbers.waiting.pop_front()));
                while lock(&monitor.held).blocked == 0 {
                    thread::yield_now();
                }
                let mut held = lock(&monitor.held);
                held.state.waiting.extend([1, 2]);
                monitor.publish(&held);
                assert!(!is_readable(fd, NOW), "{name}: the thread has its turn");
                monitor.ready.notify_one();
                drop(held);
                assert_eq!(blocked.join().unwrap(), Some(1), "{name}");
            });

            assert!(is_readable(fd, NOW), "{name}: it has left one");
        }
    }

    #[test]
    fn closing_wakes_polling_and_blocking_threads() {
        for (name, make) in KINDS {
            let monitor = Monitor::new(Numbers::default());
            let fd = monitor.readiness_of(make).unwrap();

            thread::scope(|scope| {
                for _ in 0..4 {
                    scope.spawn(|| {
                        assert!(is_readable(fd, LONG), "{name}");
                        monitor.take(Some(Duration::ZERO), |numbers| assert!(numbers.ended));
                    });
                    scope.spawn(|| monitor.take(None, |numbers| assert!(numbers.ended)));
                }
                monitor.end(|numbers| numbers.ended = true);
            });
        }
    }

    #[test]
    fn a_descriptor_is_made_once() {
        let monitor = Monitor::new(Numbers::default());

        let descriptors = thread::scope(|scope| {
            let asking: Vec<_> = (0..4)
                .map(|_| scope.spawn(|| std::os::fd::AsRawFd::as_raw_fd(&monitor.readiness().unwrap())))
                .collect();
            asking.into_iter().map(|asking| asking.join().unwrap()).collect::<Vec<_>>()
        });

        assert!(descriptors.iter().all(|fd| *fd == descriptors[0]), "{descriptors:?}");
    }
}
