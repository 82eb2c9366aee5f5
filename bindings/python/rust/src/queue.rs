//! `_core.Events`: a queue of events and questions, which Python threads read.

use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use std::time::Duration;

use gossip_core::Operation as CoreOperation;
use gossip_core::internal::runtime::NewSubscription;
use gossip_core::{Event, Events as CoreEvents, Notice, PoolId, WaitError};
use pyo3::prelude::*;
use pyo3::types::{PyList, PyString, PyTuple};

use crate::answer::Answer;
use crate::errors;
use crate::exit;
use crate::fork::PerProcess;
use crate::notice::{self, Source};
use crate::operation::Operation;
use crate::publications::{self, Subject};
use crate::stats::{QueueRow, numbers};
use crate::wait;

/// A queue of events; closed when it is dropped.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Events {
    queue: PerProcess<CloseOnDrop>,
}

/// Closes the queue when Python drops it.
struct CloseOnDrop(Arc<CoreEvents>);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Name of its hook, pool, the hook's arguments, and the answer that a question waits for.
pub(crate) type Call<'py> = (Bound<'py, PyString>, u8, Bound<'py, PyTuple>, Option<Answer>);

impl Events {
    pub(crate) fn of(queue: Arc<CoreEvents>) -> Self {
        Self { queue: PerProcess::new(CloseOnDrop(queue)) }
    }

    pub(crate) fn queue(&self) -> PyResult<&Arc<CoreEvents>> {
        Ok(&self.queue.get()?.0)
    }
}

#[pymethods]
impl Events {
    /// A queue of `capacity` events that no pool feeds yet.
    #[new]
    fn new(capacity: usize) -> Self {
        Self::of(CoreEvents::new(capacity))
    }

    /// Takes up to `limit` events without waiting, none if there are none; `None` once the
    /// queue is closed and empty.
    fn take<'py>(&self, py: Python<'py>, limit: usize) -> PyResult<Option<Bound<'py, PyList>>> {
        let queue = self.queue()?;
        to_python(py, wait::attached(|| queue.take(limit, Some(Duration::ZERO)))?)
    }

    /// The same, but waits for the first one; none once `timeout` has passed.
    fn wait<'py>(
        &self,
        py: Python<'py>,
        limit: usize,
        timeout: Option<f64>,
        handles_signals: bool,
    ) -> PyResult<Option<Bound<'py, PyList>>> {
        let queue = self.queue()?;
        to_python(py, wait::for_item(py, timeout, handles_signals, |timeout| queue.take(limit, timeout))?)
    }

    /// The same for a thread that calls the hooks of a delegate.
    fn wait_on_hook_thread<'py>(
        &self,
        py: Python<'py>,
        limit: usize,
    ) -> PyResult<Option<Bound<'py, PyList>>> {
        exit::mark_hook_thread();
        self.wait(py, limit, None, false)
    }

    /// The operation that subscribes this queue to publications, until it is closed or dropped.
    #[pyo3(signature = (subject, is_prefix, tag = 0))]
    fn subscribe(&self, subject: Subject, is_prefix: bool, tag: u64) -> PyResult<Operation> {
        let subscription = NewSubscription::new(subject.selects(is_prefix), self.queue()?, tag);
        Ok(CoreOperation::Subscribe(subscription.map_err(errors::to_python)?.closing_queue()).into())
    }

    /// A file descriptor that is readable while events are queued. The caller must only watch it.
    fn fileno(&self) -> PyResult<RawFd> {
        Ok(self.queue()?.readiness()?.as_raw_fd())
    }

    /// The fields of `gossip.QueueStats`.
    fn stats(&self) -> PyResult<QueueRow> {
        Ok(numbers(self.queue()?.stats()))
    }

    /// How many states of other nodes' applications were put in so far.
    fn states(&self) -> PyResult<u64> {
        Ok(self.queue()?.states())
    }

    /// Ends the queue. The remaining events can still be read.
    fn close(&self) -> PyResult<()> {
        self.queue()?.close();
        Ok(())
    }

    fn is_closed(&self) -> PyResult<bool> {
        Ok(self.queue()?.is_closed())
    }
}

pub(crate) fn to_python(
    py: Python<'_>,
    taken: Result<Vec<Event>, WaitError>,
) -> PyResult<Option<Bound<'_, PyList>>> {
    match taken {
        Ok(events) => {
            let (calls, mut source) = (PyList::empty(py), None);
            for event in events {
                if let Some(call) = call(py, event, &mut source)? {
                    calls.append(call)?;
                }
            }
            Ok(Some(calls))
        }
        Err(WaitError::Timeout) => Ok(Some(PyList::empty(py))),
        Err(WaitError::Closed) if exit::is_exiting_elsewhere() => Err(errors::thread_exit()),
        Err(WaitError::Closed) => Ok(None),
    }
}

/// Converts an event to the call of a hook; `None` if Python has no hook for it.
fn call<'py>(py: Python<'py>, event: Event, last: &mut Option<Source<'py>>) -> PyResult<Option<Call<'py>>> {
    let (PoolId(pool), hook, answer) = match event {
        Event::Told { source, notice } => (source.pool, notice::hook(py, &notice, last)?, None),
        Event::Asked { source, question, answer } => {
            (source.pool, Some(notice::question(py, &question)?), Some(Answer::new(answer)))
        }
        Event::Published { source, publication } => {
            (source.pool, Some(publications::published(py, &publication)?), None)
        }
        Event::PublicationsLost { source } => (source.pool, Some(publications::lost(py)), None),
        Event::Overflow { dropped } => {
            (PoolId(0), notice::hook(py, &Notice::Overflow { dropped }, last)?, None)
        }
        _ => return Err(errors::internal("an event of an unknown kind")),
    };
    Ok(hook.map(|(name, args)| (name, pool, args, answer)))
}
