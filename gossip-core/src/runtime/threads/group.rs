//! Joins threads with a deadline. A plain join would wait for as long as a thread-local destructor of the program runs.

use std::io;
use std::sync::Mutex;
use std::thread::sleep;
use std::time::Duration;

use gossip_os::CallbackThread;

use crate::base::lock::lock;
use crate::runtime::clock::Clock;

/// How long a call that has failed waits for the threads that it has started. They have run no code of the program.
pub(crate) const UNDO_TIMEOUT: Duration = Duration::from_secs(3);

/// The pause between two checks doubles from the first of these to the second.
const PAUSE_MIN: Duration = Duration::from_micros(50);
const PAUSE_MAX: Duration = Duration::from_millis(20);

/// Threads that have not been joined yet.
#[derive(Default)]
pub(crate) struct ThreadGroup(Mutex<Vec<CallbackThread>>);

impl ThreadGroup {
    /// Runs `work` on a new thread.
    pub(crate) fn start(&self, name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
        self.add([CallbackThread::start(name, work)?]);
        Ok(())
    }

    /// Moves the threads of `other` into this group.
    pub(crate) fn adopt(&self, other: &Self) {
        self.add(lock(&other.0).drain(..));
    }

    fn add(&self, new: impl IntoIterator<Item = CallbackThread>) {
        let mut threads = lock(&self.0);
        threads.retain_mut(|thread| !thread.try_join());
        threads.extend(new);
    }

    /// Whether the calling thread is one of them.
    pub(crate) fn has_current(&self) -> bool {
        lock(&self.0).iter().any(CallbackThread::is_current)
    }

    /// Waits until the threads are gone. Returns false if `timeout` expires first. Only on Linux does the timeout
    /// cover thread-local destructors.
    pub(crate) fn join(&self, timeout: Duration) -> bool {
        let clock = Clock::start();
        let deadline = clock.now() + timeout;
        let mut pause = PAUSE_MIN;
        loop {
            let mut threads = lock(&self.0);
            let ended: Vec<_> = threads.extract_if(.., CallbackThread::try_join).collect();
            let is_done = threads.is_empty();
            drop(threads);
            ended.into_iter().for_each(CallbackThread::await_removal);
            if is_done || clock.now() >= deadline {
                return is_done;
            }
            sleep(pause.min(clock.until(deadline)));
            pause = PAUSE_MAX.min(2 * pause);
        }
    }
}
