//! `_core.Listener`: connections for the application.

use std::net::{SocketAddr, TcpStream};
use std::os::fd::{IntoRawFd, RawFd};
use std::time::Duration;

use gossip_core::{Listener as CoreListener, WaitError};
use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::convert;
use crate::errors;
use crate::exit;
use crate::fork::PerProcess;
use crate::stats::{QueueRow, numbers};
use crate::wait;

/// A listener; closed when it is dropped.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Listener {
    listener: PerProcess<CoreListener>,
}

/// A descriptor, and the peer's address.
type Accepted<'py> = (RawFd, Bound<'py, PyTuple>);

fn to_python(
    py: Python<'_>,
    accepted: Result<(TcpStream, SocketAddr), WaitError>,
) -> PyResult<Option<Accepted<'_>>> {
    wait::convert_item(accepted, "listener is closed", |(stream, peer)| {
        let peer = convert::address(py, peer)?;
        Ok((stream.into_raw_fd(), peer))
    })
}

impl Listener {
    pub(crate) fn new(listener: CoreListener) -> Self {
        Self { listener: PerProcess::new(listener) }
    }
}

#[pymethods]
impl Listener {
    /// A socket that is readable while a connection is queued, and after the end. The caller owns it.
    fn readiness_fd(&self) -> PyResult<RawFd> {
        Ok(self.listener.get()?.readiness_socket()?.try_clone_to_owned()?.into_raw_fd())
    }

    /// A connection's blocking file descriptor, which the caller owns, and the peer's address, if one is queued.
    fn take<'py>(&self, py: Python<'py>) -> PyResult<Option<Accepted<'py>>> {
        let listener = self.listener.get()?;
        to_python(py, wait::attached(|| listener.accept(Some(Duration::ZERO)))?)
    }

    /// The same, but waits for one; `None` once `timeout` has passed.
    fn wait<'py>(
        &self,
        py: Python<'py>,
        timeout: Option<f64>,
        handles_signals: bool,
    ) -> PyResult<Option<Accepted<'py>>> {
        let listener = self.listener.get()?;
        to_python(py, wait::for_item(py, timeout, handles_signals, |timeout| listener.accept(timeout))?)
    }

    /// Its name, as `id 0x0101`, `prefix SSH-` or `native`.
    fn name(&self) -> PyResult<String> {
        Ok(self.listener.get()?.name().to_string())
    }

    /// The fields of `gossip.QueueStats`.
    fn stats(&self) -> PyResult<QueueRow> {
        Ok(numbers(self.listener.get()?.stats()))
    }

    fn set_backlog(&self, backlog: usize) -> PyResult<()> {
        self.listener.get()?.set_backlog(backlog).map_err(errors::config)
    }

    /// Frees the name, closes the queued connections, and wakes all waiting threads.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        let listener = self.listener.get()?;
        exit::detach(py, || listener.close());
        Ok(())
    }
}
