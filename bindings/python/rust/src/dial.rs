//! Connections to the services of other nodes.

use std::os::fd::{IntoRawFd, RawFd};

use pyo3::prelude::*;

use crate::pool::Pool;
use crate::{convert, wait};

/// Connects to `to`, sends the listener `id`, and returns a blocking file descriptor. With a pool, its settings decide
/// how names are resolved.
#[pyfunction]
#[pyo3(signature = (to, id, timeout, pool=None))]
pub(crate) fn dial(
    py: Python<'_>,
    to: String,
    id: Option<u16>,
    timeout: Option<f64>,
    pool: Option<PyRef<'_, Pool>>,
) -> PyResult<RawFd> {
    let limit = convert::limit(timeout);
    let connection = match pool {
        Some(pool) => {
            let pool = pool.core()?.clone();
            wait::interruptible(py, move || pool.dial(&to, id, limit))?
        }
        None => wait::interruptible(py, move || gossip_core::dial(&to, id, limit))?,
    };
    Ok(connection.into_raw_fd())
}
