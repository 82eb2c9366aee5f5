//! Calls into the core: detached from the interpreter, interruptible, panics caught.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock, mpsc};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use gossip_core::{Error, Operation, Output, Pool, WaitError};
use parking_lot::Mutex;
use pyo3::prelude::*;

use crate::{errors, exit, interrupt, migration, operation};

/// How often a wait checks for signals.
const SLICE: Duration = Duration::from_millis(50);

/// Runs `work`, which is short, without holding the interpreter.
pub(crate) fn detached<T, E>(py: Python<'_>, work: impl FnOnce() -> Result<T, E> + Send) -> PyResult<T>
where
    T: Send,
    E: Send + Into<Error>,
{
    flatten(exit::detach(py, || caught(work)))
}

/// Runs an operation, and handles signals while it waits. `on_progress` is called on this thread. An interruption or an
/// exception aborts the operation.
pub(crate) fn for_operation(
    py: Python<'_>,
    pool: &Pool,
    mut operation: Operation,
    timeout: Duration,
    on_progress: Option<Bound<'_, PyAny>>,
) -> PyResult<Result<Output, Error>> {
    interrupt::check()?;
    let progress = on_progress.map(|on_progress| {
        let ((sender, reports), waiting) = (mpsc::channel(), thread::current());
        operation::on_progress(&mut operation, move |report| {
            let _ = sender.send(report);
            waiting.unpark();
        });
        (on_progress, reports)
    });
    let slot = ResultSlot::new();
    // Most calls end within the first slice, and so release the interpreter only once.
    let _call = detached(py, || pool.call(operation, timeout, slot.filler()).inspect(|_| slot.park()))?;
    loop {
        // Taken first, because all reports precede the result.
        let result = slot.take();
        if let Some((on_progress, reports)) = &progress {
            for report in reports.try_iter() {
                on_progress.call1((migration::progress(py, &report)?,))?;
            }
        }
        if let Some(result) = result {
            return Ok(result);
        }
        check_signals_and_interrupt(py)?;
        exit::detach(py, || slot.park());
    }
}

/// Waits until a thread that has been joined no longer counts towards the limit on threads.
#[pyfunction]
pub(crate) fn await_thread_removal(py: Python<'_>, native_id: u64) {
    if let Ok(id) = native_id.try_into() {
        exit::detach(py, || gossip_os::TaskId(id).await_removal());
    }
}

/// Leaves the pools at the same time. A leave ignores an `Interrupt`, and continues after a signal.
pub(crate) fn for_leaves(
    py: Python<'_>,
    pools: &[Pool],
    timeout: Duration,
    on_begun: impl FnOnce(),
) -> PyResult<Vec<Result<Output, Error>>> {
    let begin = |pool: &Pool| {
        let slot = ResultSlot::new();
        match pool.call(Operation::Leave, timeout, slot.filler()) {
            Ok(call) => call.detach(),
            Err(error) => slot.filler()(Err(error)),
        }
        slot
    };
    let slots: Vec<_> = detached(py, || Ok::<_, Error>(pools.iter().map(begin).collect()))?;
    attached(on_begun)?;
    slots.iter().map(|slot| slot.wait(py)).collect()
}

/// Runs a shutdown, which continues after a signal. That needs a new thread, because it ends those of the node.
pub(crate) fn for_shutdown(
    py: Python<'_>,
    shutdown: impl FnOnce() -> Result<(), Error> + Clone + Send + 'static,
) -> PyResult<()> {
    let slot = ResultSlot::new();
    let fill = slot.filler();
    let on_this_thread = shutdown.clone();
    if gossip_os::thread("gossip-call").spawn(move || fill(caught(shutdown))).is_err() {
        // At the limit on threads, a program must still be able to free some. Signals wait meanwhile.
        return detached(py, on_this_thread);
    }
    flatten(slot.wait(py)?)
}

/// Passes one result to the thread that has created this. That thread parks, because a channel would spin and yield
/// first, which takes CPU time from the threads that produce the result.
struct ResultSlot<T> {
    /// Only the waiting thread locks it.
    result: OnceLock<Mutex<Option<T>>>,
    waiting: Thread,
}

impl<T: Send> ResultSlot<T> {
    fn new() -> Arc<Self> {
        Arc::new(Self { result: OnceLock::new(), waiting: thread::current() })
    }

    fn filler(self: &Arc<Self>) -> impl FnOnce(T) + use<T> {
        let slot = Arc::clone(self);
        move |result| {
            let _ = slot.result.set(Mutex::new(Some(result)));
            slot.waiting.unpark();
        }
    }

    /// Sleeps until there is a result, for at most one slice.
    fn park(&self) {
        if self.result.get().is_none() {
            thread::park_timeout(SLICE);
        }
    }

    fn take(&self) -> Option<T> {
        self.result.get()?.lock().take()
    }

    /// Waits for the result, and handles signals meanwhile.
    fn wait(&self, py: Python<'_>) -> PyResult<T> {
        loop {
            exit::detach(py, || self.park());
            match self.take() {
                Some(result) => return Ok(result),
                None => py.check_signals()?,
            }
        }
    }
}

/// Waits up to `timeout` seconds for an item of a queue. If the thread handles signals or has an interrupt, it calls
/// `take` with short timeouts. `None` means no limit.
#[expect(clippy::disallowed_methods, reason = "measures the application's wait, not protocol time")]
pub(crate) fn for_item<T: Send>(
    py: Python<'_>,
    timeout: Option<f64>,
    handles_signals: bool,
    take: impl Fn(Option<Duration>) -> Result<T, WaitError> + Sync,
) -> PyResult<Result<T, WaitError>> {
    let begun = Instant::now();
    // A timeout that is too long to represent means no limit.
    let timeout = timeout.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let is_sliced = handles_signals || interrupt::is_attached();
    loop {
        let left = timeout.map(|timeout| timeout.saturating_sub(begun.elapsed()));
        let wait = if is_sliced { Some(left.map_or(SLICE, |left| left.min(SLICE))) } else { left };
        match exit::detach(py, || caught(|| take(wait))).map_err(|panic| errors::internal(&panic))? {
            Err(WaitError::Timeout) if left.is_none_or(|left| !left.is_zero()) => {
                check_signals_and_interrupt(py)?
            }
            done => return Ok(done),
        }
    }
}

/// Converts an item of a queue. A timeout becomes `None`, and a closed queue an error with the text `closed`.
pub(crate) fn convert_item<T, P>(
    item: Result<T, WaitError>,
    closed: &str,
    to_python: impl FnOnce(T) -> PyResult<P>,
) -> PyResult<Option<P>> {
    match item {
        Ok(item) => to_python(item).map(Some),
        Err(WaitError::Timeout) => Ok(None),
        Err(WaitError::Closed) => Err(errors::bad_descriptor(closed)),
    }
}

/// Handles signals, and fails if an `Interrupt` has ended the waits of this thread.
pub(crate) fn check_signals_and_interrupt(py: Python<'_>) -> PyResult<()> {
    py.check_signals()?;
    interrupt::check()
}

/// Runs `work` without releasing the interpreter, for calls that never wait.
pub(crate) fn attached<T>(work: impl FnOnce() -> T) -> PyResult<T> {
    caught(work).map_err(|panic| errors::internal(&panic))
}

/// Panics, so that a test can check the resulting exception.
#[pyfunction]
#[allow(clippy::panic)]
pub(crate) fn panic() -> PyResult<()> {
    attached(|| panic!("on purpose"))
}

/// Runs `work`, and returns the message of a panic as the error.
pub(crate) fn caught<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    // The core's handles share state only through locks and channels, which stay consistent.
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic| message(&*panic).to_owned())
}

fn flatten<T, E: Into<Error>>(outcome: Result<Result<T, E>, String>) -> PyResult<T> {
    match outcome {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(errors::to_python(error.into())),
        Err(panic) => Err(errors::internal(&panic)),
    }
}

fn message(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("a task panicked")
}
