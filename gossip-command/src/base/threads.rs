//! Threads for calls that can hang, such as those to a volume. Nothing waits for them at the exit.

use tokio::runtime::{Builder, LocalOptions, LocalRuntime};
use tokio::sync::oneshot;

use super::failure::{Failure, Result, reason};

pub(crate) fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<()> {
    match gossip_os::thread(name).spawn(work) {
        Ok(_) => Ok(()),
        Err(error) => Err(Failure::failed(format!("a thread cannot be started: {}", reason(&error)))),
    }
}

/// Calls `work` on a new thread. tokio's own threads won't do, because the end of a runtime waits for them.
pub(crate) async fn on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    let (sender, result) = oneshot::channel();
    spawn("gossip-command", move || drop(sender.send(work())))?;
    result.await.map_err(|_| Failure::failed("internal error: a thread has panicked; please report this bug"))
}

/// A runtime for the calling thread. The node has its own threads, so work here never delays a probe.
pub(crate) fn runtime() -> Result<LocalRuntime> {
    let built = Builder::new_current_thread().enable_all().build_local(LocalOptions::default());
    built.map_err(|error| Failure::failed(format!("the event loop cannot be created: {}", reason(&error))))
}
