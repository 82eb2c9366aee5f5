//! `_core.Calls`: non-blocking calls for an event loop.
//!
//! Each call returns a number. When the file descriptor is readable, `take` returns numbers and results.

use std::collections::BTreeMap;
use std::io;
use std::mem;
use std::os::fd::{IntoRawFd, RawFd};
use std::os::unix::net::UnixDatagram;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker};

use crossbeam_channel::{Receiver, Sender, unbounded};
use gossip_core::{Call, Error, Event, MigrationProgress, Output, WaitError};
use parking_lot::{Mutex, RwLock};
use pyo3::exceptions::PyBaseException;
use pyo3::prelude::*;
use pyo3::types::PyList;

use crate::fork::PerProcess;
use crate::operation::{self, Operation};
use crate::pool::Pool;
use crate::queue::{self, Events};
use crate::{convert, errors, migration, wait};

/// The calls of one event loop.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Calls {
    inner: PerProcess<Inner>,
}

struct Inner {
    ended: Arc<Results>,
    open: Mutex<Open>,
}

/// A progress report or the result of a call.
enum Update {
    /// Only migrations report progress.
    Progress(MigrationProgress),
    End(Result<Output, Error>),
}

/// Updates that Python hasn't read. Their number is bounded by the open calls, so the core never has to wait.
struct Results {
    sender: Sender<(u64, Update)>,
    receiver: Receiver<(u64, Update)>,
    /// Writer and reader. The node's end takes them away, and is the only use of the write lock.
    wakeup: RwLock<Option<(UnixDatagram, UnixDatagram)>>,
    /// The pair holds a byte, or is about to.
    is_signalled: AtomicBool,
}

impl Results {
    fn new() -> io::Result<Self> {
        let (writer, reader) = UnixDatagram::pair()?;
        writer.set_nonblocking(true)?;
        reader.set_nonblocking(true)?;
        let (sender, receiver) = unbounded();
        Ok(Self {
            sender,
            receiver,
            wakeup: RwLock::new(Some((writer, reader))),
            is_signalled: AtomicBool::new(false),
        })
    }

    fn put(&self, number: u64, update: Update) {
        let _ = self.sender.send((number, update));
        if !self.is_signalled.swap(true, SeqCst)
            && let Some(Some((writer, _))) = self.wakeup.try_read().as_deref()
        {
            // The pair is empty, so there is room.
            let _ = writer.send(&[1]);
        }
    }

    fn take(&self) -> Vec<(u64, Update)> {
        if self.is_signalled.load(SeqCst)
            && let Some((_, reader)) = &*self.wakeup.read()
            && reader.recv(&mut [0]).is_ok()
        {
            // First, so that an update that this call misses is signalled again.
            self.is_signalled.swap(false, SeqCst);
        }
        self.receiver.try_iter().collect()
    }
}

/// The pending calls.
#[derive(Default)]
struct Open {
    last: u64,
    calls: BTreeMap<u64, Pending>,
}

/// Dropping it cancels the call.
#[expect(dead_code, reason = "the values are only kept")]
enum Pending {
    Operation(Call),
    /// It is never polled again, so a cancellation loses no event.
    Event(Pin<Box<dyn Future<Output = Result<Event, WaitError>> + Send>>),
}

/// Ends the call that waits for an event.
struct EndOfWait {
    ended: Arc<Results>,
    number: u64,
}

impl Wake for EndOfWait {
    fn wake(self: Arc<Self>) {
        self.ended.put(self.number, Update::End(Ok(Output::Done)));
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.close();
    }
}

impl Inner {
    fn close(&self) {
        let calls = mem::take(&mut self.open.lock().calls);
        drop(calls);
        *self.ended.wakeup.write() = None;
    }
}

/// Call number, value, exception, and whether the call has ended.
type Ended<'py> = (u64, Bound<'py, PyAny>, Option<Py<PyBaseException>>, bool);

#[pymethods]
impl Calls {
    #[new]
    fn new() -> PyResult<Self> {
        let ended = Arc::new(Results::new()?);
        Ok(Self { inner: PerProcess::new(Inner { ended, open: Mutex::default() }) })
    }

    /// A socket that is readable while results are queued. The caller owns it, and must only watch it.
    fn readiness_fd(&self) -> PyResult<RawFd> {
        let wakeup = self.inner.get()?.ended.wakeup.read();
        let (_, reader) = wakeup.as_ref().ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected))?;
        Ok(reader.try_clone()?.into_raw_fd())
    }

    /// Begins an operation, and returns its number. With `progress`, reports precede its result.
    fn start(
        &self,
        pool: &Pool,
        operation: &Operation,
        timeout: Option<f64>,
        progress: bool,
    ) -> PyResult<u64> {
        let excess = operation.1;
        let (inner, pool, mut operation) = (self.inner.get()?, pool.core()?, operation.take()?);
        // Held until the call is registered, because its result may arrive first.
        let mut open = inner.open.lock();
        let number = open.last + 1;
        if progress {
            let ended = Arc::clone(&inner.ended);
            operation::on_progress(&mut operation, move |report| ended.put(number, Update::Progress(report)));
        }
        let ended = Arc::clone(&inner.ended);
        let done = move |result: Result<_, _>| {
            ended.put(number, Update::End(result.map_err(|error| excess.restore(error))));
        };
        // The closure owns the lock, because creating an exception may run Python code.
        let started = wait::attached(move || {
            let call = pool.call(operation, convert::limit(timeout), done)?;
            open.calls.insert(number, Pending::Operation(call));
            open.last = number;
            Ok(number)
        });
        started?.map_err(errors::to_python)
    }

    /// Like `Events.take` for one event. If there is none, it also returns the number of a call that ends when the queue
    /// changes. So a loop can wait for any number of queues with one file descriptor.
    fn take_or_wait<'py>(
        &self,
        py: Python<'py>,
        events: &Events,
    ) -> PyResult<(Option<Bound<'py, PyList>>, Option<u64>)> {
        let (inner, queue) = (self.inner.get()?, Arc::clone(events.queue()?));
        let (taken, number) = wait::attached(|| {
            let mut open = inner.open.lock();
            let number = open.last + 1;
            open.last = number;
            let waker = Waker::from(Arc::new(EndOfWait { ended: Arc::clone(&inner.ended), number }));
            let mut next = Box::pin(async move { queue.next().await });
            if let Poll::Ready(taken) = next.as_mut().poll(&mut Context::from_waker(&waker)) {
                return (taken.map(|event| vec![event]), None);
            }
            open.calls.insert(number, Pending::Event(next));
            (Err(WaitError::Timeout), Some(number))
        })?;
        Ok((queue::to_python(py, taken)?, number))
    }

    /// Returns the new results and progress reports, without waiting.
    fn take<'py>(&self, py: Python<'py>) -> PyResult<Vec<Ended<'py>>> {
        let inner = self.inner.get()?;
        let mut ended = Vec::new();
        for (number, update) in inner.ended.take() {
            // Cancelled calls are skipped.
            ended.push(match update {
                Update::Progress(report) if inner.open.lock().calls.contains_key(&number) => {
                    (number, migration::progress(py, &report)?.into_any(), None, false)
                }
                Update::End(result) if inner.open.lock().calls.remove(&number).is_some() => {
                    match operation::to_python(py, result) {
                        Ok(value) => (number, value, None, true),
                        Err(error) => (number, py.None().into_bound(py), Some(error.into_value(py)), true),
                    }
                }
                _ => continue,
            });
        }
        Ok(ended)
    }

    /// Cancels a call.
    fn forget(&self, number: u64) -> PyResult<()> {
        let call = self.inner.get()?.open.lock().calls.remove(&number);
        drop(call);
        Ok(())
    }

    fn close(&self) -> PyResult<()> {
        self.inner.get()?.close();
        Ok(())
    }

    /// The number of pending calls.
    fn open(&self) -> PyResult<usize> {
        Ok(self.inner.get()?.open.lock().calls.len())
    }
}
