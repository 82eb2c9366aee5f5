//! Shuts a node down: on request, or when its last handle is dropped.

use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Duration;

use crossbeam_channel::bounded;
use gossip_os::await_children;
use tokio::runtime::{Handle, Runtime};
use tracing::{info, warn};

use crate::base::lock::{lock, wait_while};
use crate::base::time::Time;
use crate::runtime::error::Error;
use crate::runtime::node::{NodeInner, Phase};
use crate::runtime::threads::callers::{CallbackOwner, ShutdownWait, in_callback};
use crate::runtime::threads::wait_group::{GRACE, LONG};

/// How long dropping the last handle waits for the port to be free.
const DROP_TIMEOUT: Duration = Duration::from_secs(1);

impl NodeInner {
    /// Stops the node and waits for that. It may be called again, and by several threads.
    pub(crate) fn shutdown(&self, timeout: Duration) -> Result<(), Error> {
        let _waiting = ShutdownWait::for_end_of(CallbackOwner { node: self.number, pool: None })?;
        let deadline = self.clock.now() + timeout.max(GRACE);
        self.stop();
        if self.finish(deadline) { Ok(()) } else { Err(Error::Timeout(timeout)) }
    }

    /// Makes the shutdown that follows look like the end of the process: a program that fails drops its node on the way
    /// out. It has no effect once a shutdown has begun.
    pub(crate) fn mark_abandoned(&self) {
        if lock(&self.state).phase == Phase::Running {
            for pool in self.all_pools() {
                pool.resources.is_abandoned.store(true, Relaxed);
            }
        }
    }

    /// Shuts down after the last handle was dropped. It waits briefly if that is safe; a new thread does the rest.
    pub(crate) fn abandon(self: &Arc<Self>) {
        let phase = lock(&self.state).phase;
        if phase == Phase::Running {
            self.log.scope.enter(|| info!("last handle dropped, the node shuts down without leaving"));
        }
        self.mark_abandoned();
        self.stop();
        match phase {
            Phase::Stopped => {}
            // There are no threads to end. `notify_shutdown` may be running, perhaps on this thread.
            Phase::New => {
                let timeout = if in_callback() { Duration::ZERO } else { DROP_TIMEOUT };
                self.finish(self.clock.now() + timeout);
            }
            Phase::Running | Phase::Stopping | Phase::Freeing => {
                let node = Arc::clone(self);
                let (finished, waiting) = bounded::<()>(0);
                let reaper = move || {
                    node.finish(Time::FAR);
                    drop(finished);
                };
                let spawned = gossip_os::thread("gossip-reap").spawn(reaper).is_ok();
                let may_wait = !in_callback() && Handle::try_current().is_err();
                if spawned {
                    if may_wait {
                        let _ = waiting.recv_timeout(DROP_TIMEOUT);
                    }
                } else if !may_wait || !self.finish(self.clock.now() + DROP_TIMEOUT) {
                    self.log.close(self.clock, self.clock.now());
                    let runtime = lock(&self.state).runtime.take();
                    self.workers.end(Duration::ZERO);
                    if let Some(runtime) = runtime {
                        runtime.shutdown_background();
                    }
                }
            }
        }
    }

    /// Begins the shutdown. Blocked calls return `Closed`.
    pub(super) fn stop(&self) {
        let pools = {
            let mut state = lock(&self.state);
            if !matches!(state.phase, Phase::New | Phase::Running) {
                return;
            }
            state.phase = Phase::Stopping;
            self.all_pools()
        };
        self.port.close();
        for pool in &pools {
            pool.stop();
        }
    }

    /// Waits for the stopped pools and frees all resources. Returns false if `deadline` comes first.
    fn finish(&self, deadline: Time) -> bool {
        self.free(deadline) && self.join_workers(deadline.max(self.clock.now() + GRACE))
    }

    /// This comes last, so that a thread-local destructor that hangs holds up nothing else.
    fn join_workers(&self, deadline: Time) -> bool {
        let soon = self.clock.now() + LONG;
        if soon < deadline && !self.workers.join(&self.log.thread, self.clock, soon) {
            self.log.scope.enter(|| {
                warn!(
                    hint = "release any lock that the thread-local data of callbacks and handlers needs before you shut down",
                    "shutdown is waiting for a thread-local destructor"
                );
            });
        }
        self.workers.join(&self.log.thread, self.clock, deadline)
    }

    fn free(&self, deadline: Time) -> bool {
        let pools = self.all_pools();
        if !pools.iter().all(|pool| pool.resources.wait_group.wait(self.clock, deadline)) {
            return false;
        }
        let runtime = {
            let mut state = lock(&self.state);
            if state.phase == Phase::Freeing {
                let left = Some(self.clock.until(deadline));
                state = wait_while(&self.stopped, state, left, |state| state.phase == Phase::Freeing);
                if state.phase == Phase::Freeing {
                    return false;
                }
            }
            if state.phase == Phase::Stopped {
                return true;
            }
            state.phase = Phase::Freeing;
            state.runtime.take()
        };
        self.workers.end(self.clock.until(deadline).max(GRACE));
        if let Some(runtime) = runtime {
            end(runtime, self.clock.until(deadline).max(GRACE));
        }
        self.port.wait_closed(GRACE);
        await_children(self.clock.until(deadline).max(GRACE));
        if self.log.is_open() {
            self.log.scope.enter(|| info!("node shut down"));
        }
        if !self.log.close(self.clock, deadline.max(self.clock.now() + GRACE)) {
            lock(&self.state).phase = Phase::Stopping;
            self.stopped.notify_all();
            return false;
        }
        lock(&self.state).phase = Phase::Stopped;
        let pools = mem::take(&mut *self.pools.lock());
        self.stopped.notify_all();
        drop(pools);
        true
    }
}

/// Ends the network threads. tokio refuses to wait inside an async context, so there another thread does it.
pub(super) fn end(runtime: Runtime, timeout: Duration) {
    if Handle::try_current().is_err() {
        return runtime.shutdown_timeout(timeout);
    }
    let mut runtime = Some(runtime);
    thread::scope(|scope| {
        let end = || {
            if let Some(runtime) = runtime.take() {
                runtime.shutdown_timeout(timeout);
            }
        };
        let _ = gossip_os::thread("gossip-reap").spawn_scoped(scope, end);
    });
    // It is still there if the thread could not be started.
    if let Some(runtime) = runtime {
        runtime.shutdown_background();
    }
}
