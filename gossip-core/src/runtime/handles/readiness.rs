//! Waits until a node is ready to serve.

use std::time::Duration;

use crate::pool::api::readiness::Readiness;
use crate::pool::core::Task;
use crate::runtime::call::Call;
use crate::runtime::driver::input::Command;
use crate::runtime::driver::reply::ReplyTo;
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool};

interruptible!(
    /// Waits until this node has joined another member and loaded the shared map, or `timeout` has expired, and says
    /// which. Meanwhile it resolves and tries the pool's seeds every second. Call it once, before the program serves.
    ///
    /// A timeout is not an error, because the first node has no member to join. A pool without seeds and members returns
    /// [`Readiness::Alone`] at once. After [`Readiness::Joined`], later calls return that at once, even during a
    /// network partition. The call fails after a leave.
    ///
    /// Like [`join`](Self::join), it also waits for [`merge_remote_state`](crate::Delegate::merge_remote_state).
    pub async fn wait_ready(&self, timeout: Duration) -> Result<Readiness, Error> {
        let deadline = self.0.resources.clock.now() + timeout;
        let command = |reply| Command::Task {
            task: Task::Ready,
            timeout,
            progress: None,
            reply: ReplyTo::Channel(reply),
        };
        let readiness = Readiness::of(&self.0.request(command).await??).ok_or(Error::Cancelled)?;
        if readiness == Readiness::Joined {
            self.await_merges(deadline).await;
        }
        Ok(readiness)
    }
);

impl Pool {
    /// Begins [`wait_ready`](Self::wait_ready) and returns at once. `done` is called as by [`call`](Self::call).
    pub fn call_wait_ready(
        &self,
        timeout: Duration,
        done: impl FnOnce(Result<Readiness, Error>) + Send + 'static,
    ) -> Result<Call, Error> {
        let pool = self.to_async();
        self.begin(async move { pool.wait_ready(timeout).await }, done)
    }
}
