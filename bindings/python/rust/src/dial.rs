//! Connections to the services of other nodes.

use std::os::fd::{IntoRawFd, RawFd};

use pyo3::prelude::*;

use crate::{convert, wait};

/// Connects to `to`, sends the listener `id`, and returns a blocking file descriptor.
#[pyfunction]
#[pyo3(signature = (to, id, timeout))]
pub(crate) fn dial(py: Python<'_>, to: String, id: Option<u16>, timeout: Option<f64>) -> PyResult<RawFd> {
    let limit = convert::limit(timeout);
    let connection = wait::interruptible(py, move || gossip_core::dial(&to, id, limit))?;
    Ok(connection.into_raw_fd())
}
