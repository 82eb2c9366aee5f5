//! Counts the tasks and callbacks for which a shutdown waits.

use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use tracing::warn;

use crate::base::lock::{lock, wait_while};
use crate::base::time::Time;
use crate::net::scope::Scope;
use crate::runtime::clock::Clock;

/// Drivers and threads get at least this long to end, whatever the timeout.
pub(crate) const GRACE: Duration = Duration::from_millis(200);

/// A longer wait is logged as a warning.
const LONG: Duration = Duration::from_secs(3);

/// The number of running tasks and callbacks.
#[derive(Default)]
pub(crate) struct WaitGroup {
    running: Mutex<usize>,
    none: Condvar,
    /// Where a long wait is logged.
    scope: Option<Scope>,
}

/// Counts as running until it is dropped.
pub(crate) struct WaitGuard(Arc<WaitGroup>);

impl WaitGroup {
    pub(crate) fn warning_in(scope: Scope) -> Arc<Self> {
        Arc::new(Self { scope: Some(scope), ..Self::default() })
    }

    /// Counts one more until the guard is dropped.
    pub(crate) fn enter(self: &Arc<Self>) -> WaitGuard {
        *lock(&self.running) += 1;
        WaitGuard(Arc::clone(self))
    }

    /// Waits until nothing runs. Returns false if `deadline` comes first.
    pub(crate) fn wait(&self, clock: Clock, deadline: Time) -> bool {
        let soon = clock.now() + LONG;
        if let Some(scope) = self.scope.as_ref().filter(|_| soon < deadline)
            && !self.wait_quietly(clock, soon)
        {
            scope.enter(|| {
                warn!(
                    hint = "release any lock that the callback needs before you shut down",
                    "shutdown is waiting for a callback"
                );
            });
        }
        self.wait_quietly(clock, deadline)
    }

    fn wait_quietly(&self, clock: Clock, deadline: Time) -> bool {
        let running = lock(&self.running);
        *wait_while(&self.none, running, Some(clock.until(deadline)), |running| *running > 0) == 0
    }
}

impl Drop for WaitGuard {
    fn drop(&mut self) {
        let mut running = lock(&self.0.running);
        *running -= 1;
        if *running == 0 {
            self.0.none.notify_all();
        }
    }
}
