//! The library's parser of key files, for the backends in `gossip.contrib`.

use gossip_core::internal::runtime::key_file;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::payload::{Limit, Payload};

/// The keys in the content of a key file, the primary key first.
#[pyfunction]
pub(crate) fn parse_keys<'py>(py: Python<'py>, data: Payload<'_>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
    let keyring = key_file::parse_keys(&data.copy(Limit::KEY_FILE)?).map_err(PyValueError::new_err)?;
    Ok(keyring.keys().iter().map(|key| PyBytes::new(py, key.as_bytes())).collect())
}
