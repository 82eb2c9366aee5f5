//! How a network thread fills a queue whose reader may be suspended while it holds the lock.
//!
//! If the lock isn't free within a moment, the change goes to a *stand-in*: an empty queue with as much room as the real
//! one had. Later changes go there at once. A temporary thread waits for the reader, and then moves the stand-in's items
//! to the real queue. Readers wait for that, so they see every item in order.

use std::fmt::Debug;
use std::hint::spin_loop;
use std::io;
use std::ops::Deref;
use std::sync::{Arc, Mutex};
use std::task::Wake;
use std::thread;
use std::time::Duration;

use crate::base::lock::lock;
use crate::net::wait::monitor::{Level, Locked, Monitor, Ready};
use crate::net::wait::wake_ups::wake_soon;

/// A reader that is running releases the lock within these attempts.
const SPINS: usize = 100;

/// A reader that shares this thread's processor needs a pause. Together they take about a millisecond.
const PAUSES: usize = 12;
const PAUSE: Duration = Duration::from_micros(20);

/// A state for which another one can stand in.
pub(crate) trait StandIn: Ready + Send + Sized + 'static {
    /// The settings that a stand-in shares with the real state.
    type Limits: Copy + Debug + Send + Sync;

    /// An empty state with the room of one at this `level`.
    fn at(limits: Self::Limits, level: Level) -> Self;

    /// Appends the content of a stand-in. The result is dropped after the locks are released.
    fn absorb(&mut self, stand_in: Self) -> impl Sized + use<Self>;
}

/// A monitor with additional functions for network threads. Other threads use the monitor's own.
#[derive(Debug)]
pub(crate) struct NetMonitor<S: StandIn> {
    shared: Arc<Shared<S>>,
    limits: S::Limits,
}

#[derive(Debug)]
struct Shared<S> {
    monitor: Monitor<S>,
    /// Readers never take this lock.
    stand_in: Mutex<Option<S>>,
}

impl<S: StandIn> NetMonitor<S> {
    pub(crate) fn new(state: S, limits: S::Limits) -> Self {
        Self { shared: Arc::new(Shared { monitor: Monitor::new(state), stand_in: Mutex::new(None) }), limits }
    }

    /// Like [`Monitor::put`], but it may change the stand-in.
    pub(crate) fn put_promptly<T>(&self, put: impl FnOnce(&mut S) -> T) -> T {
        match self.lock_promptly() {
            Some(locked) => locked.put_with(put, || wake_soon(&self.shared)),
            None => self.with_stand_in(put),
        }
    }

    /// Like [`Monitor::inspect`], but it may show the stand-in.
    pub(crate) fn inspect_promptly<T>(&self, inspect: impl FnOnce(&S) -> T) -> T {
        match self.lock_promptly() {
            Some(locked) => inspect(locked.state()),
            None => self.with_stand_in(|state| inspect(state)),
        }
    }

    fn lock_promptly(&self) -> Option<Locked<'_, S>> {
        for attempt in 0..SPINS + PAUSES {
            if self.is_diverted() {
                break;
            }
            if let Some(locked) = self.try_lock() {
                return Some(locked);
            }
            if attempt < SPINS { spin_loop() } else { thread::sleep(PAUSE) }
        }
        None
    }

    #[cold]
    fn with_stand_in<T>(&self, change: impl FnOnce(&mut S) -> T) -> T {
        let mut stand_in = lock(&self.shared.stand_in);
        if stand_in.is_none() && self.start_thread().is_err() {
            // Waiting is better than losing an event.
            drop(stand_in);
            return self.put(change);
        }
        change(stand_in.get_or_insert_with(|| S::at(self.limits, self.divert())))
    }

    /// Within `with_stand_in`, each kind of change would get its own copy of `spawn`, which has several KB.
    #[inline(never)]
    fn start_thread(&self) -> io::Result<()> {
        let shared = Arc::clone(&self.shared);
        gossip_os::thread("gossip-queue").spawn(move || shared.end_stand_in()).map(drop)
    }
}

impl<S: StandIn> Shared<S> {
    fn end_stand_in(&self) {
        let mut locked = self.monitor.lock_while_diverted();
        let mut stand_in = lock(&self.stand_in);
        let rest = locked.end_diversion(|state| stand_in.take().map(|stand_in| state.absorb(stand_in)));
        drop(stand_in);
        locked.put(|_| ());
        drop(rest);
    }
}

impl<S: StandIn> Wake for Shared<S> {
    fn wake(self: Arc<Self>) {
        self.monitor.wake_one();
    }
}

impl<S: StandIn> Deref for NetMonitor<S> {
    type Target = Monitor<S>;

    fn deref(&self) -> &Monitor<S> {
        &self.shared.monitor
    }
}
