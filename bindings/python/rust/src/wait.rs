//! Calls into the core: detached from the interpreter, interruptible, panics caught.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, mpsc};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};
use gossip_core::{Call, Error, Interrupt, Response, WaitError};
use pyo3::prelude::*;

use crate::errors;
use crate::interrupt;

/// How often a wait checks for signals.
const SLICE: Duration = Duration::from_millis(50);

/// Receives the result of a call.
type Done<T> = Box<dyn FnOnce(Result<T, Error>) + Send>;

/// Runs `work`, which is short, without holding the interpreter.
pub(crate) fn detached<T, E>(py: Python<'_>, work: impl FnOnce() -> Result<T, E> + Send) -> PyResult<T>
where
    T: Send,
    E: Send + Into<Error>,
{
    flatten(py.detach(|| caught(work)))
}

/// Runs blocking `work` in a new thread, and handles signals while it waits. An interruption aborts the work if the
/// core can do that; otherwise the work continues until its own timeout.
pub(crate) fn interruptible<T>(
    py: Python<'_>,
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> PyResult<T>
where
    T: Send + 'static,
{
    interrupt::check()?;
    let (sender, receiver) = bounded(1);
    let end = Interrupt::new();
    let ended = end.clone();
    gossip_os::thread("gossip-call").spawn(move || {
        // Nothing listens any more after an interrupt.
        let _ = sender.send(caught(|| ended.during(work)));
    })?;
    flatten(wait_for_result(py, &receiver, check_signals_and_interrupt).inspect_err(|_| end.raise())?)
}

/// The same for `leave` and `shutdown`, which ignore an `Interrupt`, and continue after a signal.
pub(crate) fn uninterruptible<T>(
    py: Python<'_>,
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> PyResult<T>
where
    T: Send + 'static,
{
    let (sender, receiver) = bounded(1);
    gossip_os::thread("gossip-call").spawn(move || sender.send(caught(work)).ok())?;
    flatten(wait_for_result(py, &receiver, |py| py.check_signals())?)
}

/// Starts a call, and handles signals while it waits for the result. An interruption aborts the call.
pub(crate) fn for_call<T: Send + 'static>(
    py: Python<'_>,
    begin: impl FnOnce(Done<T>) -> Result<Call, Error> + Send,
) -> PyResult<Result<T, Error>> {
    interrupt::check()?;
    let slot = Arc::new(ResultSlot::new());
    let filled = Arc::clone(&slot);
    // Most calls end within the first slice, and so release the interpreter only once.
    let (_call, mut result) = detached(py, || {
        let call = begin(Box::new(move |result| filled.put(result)))?;
        Ok::<_, Error>((call, slot.take(SLICE)))
    })?;
    loop {
        if let Some(result) = result {
            return Ok(result);
        }
        check_signals_and_interrupt(py)?;
        result = py.detach(|| slot.take(SLICE));
    }
}

/// Passes one result to the thread that has created this, without a lock. That thread parks, because the channel's own
/// wait would spin and yield first, which takes CPU time from the threads that produce the result.
struct ResultSlot<T> {
    sender: Sender<T>,
    receiver: Receiver<T>,
    waiting: Thread,
}

impl<T> ResultSlot<T> {
    fn new() -> Self {
        let (sender, receiver) = bounded(1);
        Self { sender, receiver, waiting: thread::current() }
    }

    fn put(&self, result: T) {
        let _ = self.sender.try_send(result);
        self.waiting.unpark();
    }

    /// It may return before the timeout.
    fn take(&self, timeout: Duration) -> Option<T> {
        if self.receiver.is_empty() {
            thread::park_timeout(timeout);
        }
        self.receiver.try_recv().ok()
    }
}

/// The same for a call with progress reports. `on_progress` receives them on this thread, and its error aborts the call.
pub(crate) fn for_call_with_progress<N: Send>(
    py: Python<'_>,
    begin: impl FnOnce(mpsc::Sender<N>, Done<Response>) -> Result<Call, Error> + Send,
    mut on_progress: impl FnMut(N) -> PyResult<()>,
) -> PyResult<Result<Response, Error>> {
    let ((reporter, mut reports), (sender, receiver)) = (mpsc::channel(), bounded(1));
    let call = detached(py, || begin(reporter, Box::new(move |answer| drop(sender.send(answer)))))?;
    loop {
        // The other end is gone once the result has been sent.
        let reports = &mut reports;
        match py.detach(move || reports.recv_timeout(SLICE)) {
            Ok(one) => on_progress(one)?,
            Err(mpsc::RecvTimeoutError::Timeout) => {}
            Err(mpsc::RecvTimeoutError::Disconnected) => break,
        }
        check_signals_and_interrupt(py)?;
    }
    let answer = wait_for_result(py, &receiver, check_signals_and_interrupt)?;
    drop(call);
    Ok(answer)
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
        match py.detach(|| caught(|| take(wait))).map_err(|panic| errors::internal(&panic))? {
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
fn check_signals_and_interrupt(py: Python<'_>) -> PyResult<()> {
    py.check_signals()?;
    interrupt::check()
}

/// Waits for a result, and calls `check` after each slice. An error of `check` ends the wait.
fn wait_for_result<T: Send>(
    py: Python<'_>,
    receiver: &Receiver<T>,
    check: fn(Python<'_>) -> PyResult<()>,
) -> PyResult<T> {
    loop {
        match py.detach(|| receiver.recv_timeout(SLICE)) {
            Ok(outcome) => return Ok(outcome),
            Err(RecvTimeoutError::Timeout) => check(py)?,
            Err(RecvTimeoutError::Disconnected) => {
                return Err(errors::internal("a call ended without a result"));
            }
        }
    }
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
