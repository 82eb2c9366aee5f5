//! `_core.Packets`: the application's datagrams.

use std::os::fd::{IntoRawFd, RawFd};
use std::time::Duration;

use gossip_core::{Datagram, Packets as CorePackets, WaitError};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyTuple};

use crate::convert::{self, Address};
use crate::exit;
use crate::fork::PerProcess;
use crate::payload::{Limit, Payload};
use crate::stats::{QueueRow, numbers};
use crate::wait;

/// The packet receiver; closed when it is dropped.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Packets {
    packets: PerProcess<CorePackets>,
}

/// A datagram, and its sender's address.
type Received<'py> = (Bound<'py, PyBytes>, Bound<'py, PyTuple>);

fn to_python(py: Python<'_>, received: Result<Datagram, WaitError>) -> PyResult<Option<Received<'_>>> {
    wait::convert_item(received, "packet receiver is closed", |packet| {
        // Copied, so that the port has its buffer back.
        Ok((PyBytes::new(py, &packet.bytes), convert::address(py, packet.from)?))
    })
}

impl Packets {
    pub(crate) fn new(packets: CorePackets) -> Self {
        Self { packets: PerProcess::new(packets) }
    }
}

#[pymethods]
impl Packets {
    /// A socket that is readable while a datagram is queued, and after the end. The caller owns it.
    fn readiness_fd(&self) -> PyResult<RawFd> {
        Ok(self.packets.get()?.readiness_socket()?.try_clone_to_owned()?.into_raw_fd())
    }

    /// A datagram and its sender's address; `None` if none is queued.
    fn take<'py>(&self, py: Python<'py>) -> PyResult<Option<Received<'py>>> {
        let packets = self.packets.get()?;
        to_python(py, wait::attached(|| packets.recv(Some(Duration::ZERO)))?)
    }

    /// The same, but waits for one; `None` once `timeout` has passed.
    fn wait<'py>(
        &self,
        py: Python<'py>,
        timeout: Option<f64>,
        handles_signals: bool,
    ) -> PyResult<Option<Received<'py>>> {
        let packets = self.packets.get()?;
        to_python(py, wait::for_item(py, timeout, handles_signals, |timeout| packets.recv(timeout))?)
    }

    fn send_to(&self, py: Python<'_>, data: Payload<'_>, to: Address) -> PyResult<()> {
        let packets = self.packets.get()?;
        let data = data.copy(Limit::DATAGRAM)?;
        wait::detached(py, || packets.send_to(&data, to.0))
    }

    /// Sets `SO_BROADCAST` on the node's sockets.
    fn set_broadcast(&self, is_allowed: bool) -> PyResult<()> {
        Ok(self.packets.get()?.set_broadcast(is_allowed)?)
    }

    /// The fields of `gossip.QueueStats`.
    fn stats(&self) -> PyResult<QueueRow> {
        Ok(numbers(self.packets.get()?.stats()))
    }

    /// Drops the queued datagrams, and wakes all waiting threads.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        let packets = self.packets.get()?;
        exit::detach(py, || packets.close());
        Ok(())
    }
}
