//! `_core.Server` and `_core.Responder`: the requests of one topic, which Python threads or an event loop read.

use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use std::time::Duration;

use gossip_core::internal::runtime::set_own_handler;
use gossip_core::{
    Error, Event, Events, Headers, Pool, Responder as CoreResponder, Server as CoreServer, UserMessage,
    WaitError,
};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyTuple};

use crate::convert::CallData;
use crate::fork::PerProcess;
use crate::notice::{self, Source};
use crate::{errors, exit, headers, wait};

/// Serves a topic until it is closed or dropped.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Server(PerProcess<Topic>);

struct Topic {
    queue: Arc<Events>,
    server: Mutex<Option<CoreServer>>,
}

/// A leave waits while it exists.
type Work = Option<Arc<()>>;

/// The fields of a `gossip.Message`, and its responder.
type Request<'py> = (Bound<'py, PyTuple>, Responder);

impl Server {
    pub(crate) fn new(pool: &Pool, topic: &str, limit: usize, queue: Arc<Events>) -> Result<Self, Error> {
        let server = Mutex::new(Some(pool.serve(topic, limit, &queue, 0)?));
        Ok(Self(PerProcess::new(Topic { queue, server })))
    }
}

impl Topic {
    /// The next request whose caller is still waiting.
    fn next(&self, timeout: Option<Duration>) -> Result<(UserMessage, CoreResponder), WaitError> {
        loop {
            if let Event::Requested { message, responder, .. } = self.queue.take_one(timeout)? {
                if !responder.time_left().is_zero() {
                    return Ok((message, responder));
                }
                // This fails only after the pool's end.
                let _ = responder.decline();
            }
        }
    }
}

#[pymethods]
impl Server {
    /// Returns up to `limit` requests without waiting, or `None` once the server is closed and has none left.
    fn take<'py>(&self, py: Python<'py>, limit: usize) -> PyResult<Option<Bound<'py, PyList>>> {
        let (topic, requests, mut source) = (self.0.get()?, PyList::empty(py), None);
        for _ in 0..limit {
            match wait::attached(|| topic.next(Some(Duration::ZERO)))? {
                Ok(request) => {
                    let work = request.1.begin_handler();
                    requests.append(to_python(py, request, work, &mut source)?)?;
                }
                Err(WaitError::Closed) if requests.is_empty() => return Ok(None),
                Err(_) => break,
            }
        }
        Ok(Some(requests))
    }

    /// The number of queued requests, or `None` once the server is closed and has none left.
    fn pending(&self) -> PyResult<Option<usize>> {
        let queue = &self.0.get()?.queue;
        wait::attached(|| {
            let is_closed = queue.is_closed();
            Some(queue.stats().pending).filter(|pending| *pending > 0 || !is_closed)
        })
    }

    /// Waits for one request, on a thread that only calls handlers. Returns `()` after `timeout`, and `None` at the end.
    fn wait<'py>(&self, py: Python<'py>, timeout: Option<f64>) -> PyResult<Option<Bound<'py, PyTuple>>> {
        exit::mark_hook_thread();
        let topic = self.0.get()?;
        // The thread's last handler has returned. A leave waits for the next one even before it has the interpreter.
        set_own_handler(None);
        let begin = |timeout| {
            topic.next(timeout).inspect(|(_, responder)| set_own_handler(responder.begin_handler()))
        };
        // While requests are queued, the thread keeps the interpreter.
        let next = match wait::attached(|| begin(Some(Duration::ZERO)))? {
            Err(WaitError::Timeout) => {
                let timeout = timeout.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
                wait::detached(py, || Ok::<_, Error>(begin(timeout)))?
            }
            next => next,
        };
        match next {
            Ok(request) => to_python(py, request, None, &mut None)?.into_pyobject(py).map(Some),
            Err(WaitError::Timeout) => Ok(Some(PyTuple::empty(py))),
            Err(WaitError::Closed) => Ok(None),
        }
    }

    /// A file descriptor that is readable while requests are queued, and after `close`. The caller must only watch it.
    fn fileno(&self) -> PyResult<RawFd> {
        Ok(self.0.get()?.queue.readiness()?.as_raw_fd())
    }

    /// Refuses further requests. Those that are queued can still be read.
    fn close(&self) -> PyResult<()> {
        let topic = self.0.get()?;
        wait::attached(|| {
            let server = topic.server.lock().take();
            drop(server);
            topic.queue.close();
        })
    }
}

fn to_python<'py>(
    py: Python<'py>,
    (message, responder): (UserMessage, CoreResponder),
    work: Work,
    last: &mut Option<Source<'py>>,
) -> PyResult<Request<'py>> {
    let headers = responder.headers().clone();
    Ok((
        notice::message(py, &message, last)?,
        Responder(PerProcess::new(Mutex::new(Some((responder, work)))), headers),
    ))
}

/// Answers one request. Only the first answer counts, and dropping it without one fails the request.
///
/// A leave waits for the handler of a task until it has answered.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Responder(PerProcess<Mutex<Option<(CoreResponder, Work)>>>, Headers);

#[pymethods]
impl Responder {
    /// Raises `MessageTooLargeError` if the reply is too large. The request has then failed.
    fn reply(&self, data: CallData) -> PyResult<()> {
        self.answer(|responder| responder.reply(data.0))
    }

    fn fail(&self, text: &str) -> PyResult<()> {
        self.answer(|responder| responder.fail(text))
    }

    /// Fails the request on purpose.
    fn reject(&self, text: &str) -> PyResult<()> {
        self.answer(|responder| responder.reject(text))
    }

    /// Reports the request as not taken. Its handler must not have acted on it.
    fn decline(&self) -> PyResult<()> {
        self.answer(CoreResponder::decline)
    }

    /// Reports the request as not taken, because its server has stopped.
    fn refuse(&self) -> PyResult<()> {
        self.answer(CoreResponder::refuse)
    }

    /// The caller's headers, also after the answer.
    fn headers<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        headers::to_python(py, &self.1)
    }

    /// From now on, a leave waits for the request only while its caller does.
    fn release(&self) -> PyResult<()> {
        self.0.get()?.lock().iter_mut().for_each(|(_, work)| *work = None);
        Ok(())
    }

    /// The seconds for which the caller will still wait.
    fn time_left(&self) -> PyResult<f64> {
        Ok(self.0.get()?.lock().as_ref().map_or(0.0, |(responder, _)| responder.time_left().as_secs_f64()))
    }
}

impl Responder {
    fn answer(&self, answer: impl FnOnce(CoreResponder) -> Result<(), Error>) -> PyResult<()> {
        let Some((responder, _work)) = self.0.get()?.lock().take() else { return Ok(()) };
        match wait::attached(|| answer(responder))? {
            // A handler that outlives its pool has made no mistake.
            Ok(()) | Err(Error::Closed) => Ok(()),
            Err(error) => Err(errors::to_python(error)),
        }
    }
}

/// Keeps the leave of one pool from overtaking those of the node's other pools.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct HeldLeaves(PerProcess<Mutex<Option<Release>>>);

type Release = Box<dyn FnOnce() + Send>;

impl HeldLeaves {
    pub(crate) fn new(release: Release) -> Self {
        Self(PerProcess::new(Mutex::new(Some(release))))
    }
}

#[pymethods]
impl HeldLeaves {
    fn release(&self) -> PyResult<()> {
        let release = self.0.get()?.lock().take();
        release.map_or(Ok(()), wait::attached)
    }
}
