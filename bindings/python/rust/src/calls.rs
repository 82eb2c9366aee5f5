//! `_core.Calls`: non-blocking calls for an event loop.
//!
//! Each call returns a number. When the file descriptor is readable, `take` returns numbers and results.

use std::collections::HashMap;
use std::io;
use std::mem;
use std::os::fd::{IntoRawFd, RawFd};
use std::os::unix::net::UnixDatagram;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, mpsc};

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded, unbounded};
use gossip_core::{
    Call, Delivery, Error, FailedRequest, MigrationProgress, Readiness, Request, RequestEnd, Response, Target,
};
use parking_lot::{Mutex, RwLock};
use pyo3::exceptions::PyBaseException;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyString};

use crate::convert::{self, CallData, Payload, Peer};
use crate::diagnosis;
use crate::errors;
use crate::fork::PerProcess;
use crate::migration::{self, MigrationRequest};
use crate::pool::Pool;
use crate::reply::request_end;
use crate::wait;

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
    Answer(Result<Response, Error>),
    Ready(Readiness),
    Reply(Result<Bytes, FailedRequest>),
    First(Box<RequestEnd<Error>>),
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
    calls: HashMap<u64, Call>,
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

    /// Begins a call under a new number.
    fn begin(&self, begin: impl FnOnce(u64) -> PyResult<Call>) -> PyResult<u64> {
        // Held until the call is registered, because its result may arrive first.
        let mut open = self.open.lock();
        let number = open.last + 1;
        let call = begin(number)?;
        open.last = number;
        open.calls.insert(number, call);
        Ok(number)
    }

    fn call(&self, pool: &Pool, request: Request, timeout: Option<f64>) -> PyResult<u64> {
        let (pool, ended) = (pool.core()?, &self.ended);
        self.begin(|number| {
            let ended = Arc::clone(ended);
            let done = move |result| ended.put(number, Update::Answer(result));
            let call = wait::attached(|| pool.call(request, convert::limit(timeout), done))?;
            call.map_err(errors::to_python)
        })
    }

    /// Starts a migration with progress reports.
    fn migrate(&self, pool: &Pool, change: MigrationRequest, timeout: Option<f64>) -> PyResult<u64> {
        let (pool, (to, options)) = (pool.core()?, change.into_core()?);
        self.begin(|number| {
            let ((reporter, reports), (sender, answer)) = (mpsc::channel(), bounded(1));
            let ended = Arc::clone(&self.ended);
            // One thread forwards both, so that the result follows the reports. It ends when the call drops the channels.
            gossip_os::thread("gossip-progress").spawn(move || {
                reports.into_iter().for_each(|report| ended.put(number, Update::Progress(report)));
                answer.into_iter().for_each(|answer| ended.put(number, Update::Answer(answer)));
            })?;
            let request = Request::Migrate(to, options, Some(reporter));
            let done = move |answer| drop(sender.send(answer));
            let call = wait::attached(|| pool.call(request, convert::limit(timeout), done))?;
            call.map_err(errors::to_python)
        })
    }
}

/// Call number, value, exception, and whether the call has ended.
type Ended<'py> = (u64, Bound<'py, PyAny>, Option<Bound<'py, PyBaseException>>, bool);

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

    /// Returns the new results and progress reports, without waiting.
    fn take<'py>(&self, py: Python<'py>) -> PyResult<Vec<Ended<'py>>> {
        let inner = self.inner.get()?;
        let mut ended = Vec::new();
        for (number, update) in inner.ended.take() {
            // Cancelled calls are skipped.
            let answer = match update {
                Update::Progress(report) if inner.open.lock().calls.contains_key(&number) => {
                    let report = migration::progress(py, &report)?.into_any();
                    ended.push((number, report, None, false));
                    continue;
                }
                Update::Ready(readiness) if inner.open.lock().calls.remove(&number).is_some() => {
                    ended.push((number, PyString::new(py, readiness.name()).into_any(), None, true));
                    continue;
                }
                Update::Reply(reply) if inner.open.lock().calls.remove(&number).is_some() => {
                    ended.push(match reply {
                        Ok(reply) => (number, PyBytes::new(py, &reply).into_any(), None, true),
                        Err(error) => failed(py, number, errors::request(error)),
                    });
                    continue;
                }
                Update::First(end) if inner.open.lock().calls.remove(&number).is_some() => {
                    ended.push((number, request_end(py, *end)?, None, true));
                    continue;
                }
                Update::Answer(answer) if inner.open.lock().calls.remove(&number).is_some() => answer,
                _ => continue,
            };
            ended.push(match migration::answer(answer) {
                Ok(response) => (number, to_python(py, response)?, None, true),
                Err(error) => failed(py, number, errors::to_python(error)),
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

    fn join(&self, pool: PyRef<'_, Pool>, seeds: Vec<String>, timeout: Option<f64>) -> PyResult<u64> {
        self.inner.get()?.call(&pool, Request::Join(seeds), timeout)
    }

    fn wait_ready(&self, pool: PyRef<'_, Pool>, timeout: Option<f64>) -> PyResult<u64> {
        let (inner, pool) = (self.inner.get()?, pool.core()?);
        inner.begin(|number| {
            let ended = Arc::clone(&inner.ended);
            let done = move |result| match result {
                Ok(readiness) => ended.put(number, Update::Ready(readiness)),
                Err(error) => ended.put(number, Update::Answer(Err(error))),
            };
            wait::attached(|| pool.call_wait_ready(convert::limit(timeout), done))?.map_err(errors::to_python)
        })
    }

    fn leave(&self, pool: PyRef<'_, Pool>, timeout: Option<f64>) -> PyResult<u64> {
        self.inner.get()?.call(&pool, Request::Leave, timeout)
    }

    fn update_node(&self, pool: PyRef<'_, Pool>, meta: Payload, timeout: Option<f64>) -> PyResult<u64> {
        self.inner.get()?.call(&pool, Request::UpdateNode(Bytes::from(meta.0)), timeout)
    }

    fn broadcast(
        &self,
        pool: PyRef<'_, Pool>,
        name: Payload,
        message: Payload,
        timeout: Option<f64>,
    ) -> PyResult<u64> {
        let request = Request::Broadcast(Bytes::from(name.0), Bytes::from(message.0));
        self.inner.get()?.call(&pool, request, timeout)
    }

    fn send_reliable(
        &self,
        pool: PyRef<'_, Pool>,
        to: Peer,
        message: Payload,
        timeout: Option<f64>,
    ) -> PyResult<u64> {
        let request = Request::SendReliable(to.into(), Bytes::from(message.0));
        self.inner.get()?.call(&pool, request, timeout)
    }

    fn request(
        &self,
        pool: PyRef<'_, Pool>,
        to: Peer,
        topic: &str,
        data: CallData,
        timeout: f64,
    ) -> PyResult<u64> {
        let (inner, pool, limit) = (self.inner.get()?, pool.core()?, convert::limit(Some(timeout)));
        inner.begin(|number| {
            let ended = Arc::clone(&inner.ended);
            let done = move |end: Result<RequestEnd<Error>, Error>| match end {
                Ok(end) => ended.put(number, Update::Reply(end.into_result())),
                Err(error) => ended.put(number, Update::Answer(Err(error))),
            };
            let call =
                wait::attached(|| pool.call_request_detailed(Target::from(to), topic, data.0, limit, done))?;
            call.map_err(errors::to_python)
        })
    }

    fn request_first(
        &self,
        pool: PyRef<'_, Pool>,
        members: Vec<Peer>,
        topic: &str,
        data: CallData,
        timeout: f64,
    ) -> PyResult<u64> {
        let (inner, pool, limit) = (self.inner.get()?, pool.core()?, convert::limit(Some(timeout)));
        inner.begin(|number| {
            let ended = Arc::clone(&inner.ended);
            let done = move |end| match end {
                Ok(end) => ended.put(number, Update::First(Box::new(end))),
                Err(error) => ended.put(number, Update::Answer(Err(error))),
            };
            let members = members.into_iter().map(Target::from);
            wait::attached(|| pool.call_request_first(members, topic, data.0, limit, done))?
                .map_err(errors::to_python)
        })
    }

    fn look_up(&self, pool: PyRef<'_, Pool>, text: String, timeout: Option<f64>) -> PyResult<u64> {
        self.inner.get()?.call(&pool, Request::LookUp(text), timeout)
    }

    fn ping(&self, pool: PyRef<'_, Pool>, to: Peer, timeout: Option<f64>) -> PyResult<u64> {
        self.inner.get()?.call(&pool, Request::Ping(to.into()), timeout)
    }

    fn doctor(&self, pool: PyRef<'_, Pool>, target: String, timeout: f64) -> PyResult<u64> {
        self.inner.get()?.call(&pool, Request::Doctor(target), Some(timeout))
    }

    /// With `progress`, reports precede the result.
    fn migrate(
        &self,
        pool: PyRef<'_, Pool>,
        change: MigrationRequest,
        timeout: Option<f64>,
        progress: bool,
    ) -> PyResult<u64> {
        let inner = self.inner.get()?;
        if progress {
            return inner.migrate(&pool, change, timeout);
        }
        let (to, options) = change.into_core()?;
        inner.call(&pool, Request::Migrate(to, options, None), timeout)
    }
}

fn failed(py: Python<'_>, number: u64, error: PyErr) -> Ended<'_> {
    (number, py.None().into_bound(py), Some(error.into_value(py).into_bound(py)), true)
}

pub(crate) fn to_python(py: Python<'_>, response: Response) -> PyResult<Bound<'_, PyAny>> {
    match response {
        Response::Joined(joined) => Ok(convert::joined(py, &joined)?.into_any()),
        Response::Migrated(report) => Ok(migration::report(py, &report)?.into_any()),
        Response::Pinged(rtt) => Ok(rtt.as_secs_f64().into_pyobject(py)?.into_any()),
        Response::Found(target) => {
            let name = target.name.as_ref().map_or(&b""[..], |name| name.as_bytes());
            let found = (PyBytes::new(py, name), convert::address(py, target.addr)?);
            Ok(found.into_pyobject(py)?.into_any())
        }
        Response::Examined(found) => Ok(diagnosis::diagnosis(py, &found)?.into_any()),
        Response::Sent(delivery) => {
            let acknowledged = delivery == Delivery::Acknowledged;
            Ok(acknowledged.into_pyobject(py)?.to_owned().into_any())
        }
        Response::Done => Ok(py.None().into_bound(py)),
    }
}
