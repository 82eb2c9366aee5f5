//! The library's rules for key files, for the agent.

use std::path::PathBuf;

use gossip_core::internal::runtime::key_file::{self, SecretAccess};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::exit;
use crate::payload::{Limit, Payload};
use crate::pool::Pool;
use crate::tables::aes_key;

/// The keys in the content of a key file, the primary key first.
#[pyfunction]
pub(crate) fn parse_keys<'py>(py: Python<'py>, data: Payload<'_>) -> PyResult<Vec<Bound<'py, PyBytes>>> {
    let keyring = key_file::parse_keys(&data.copy(Limit::KEY_FILE)?).map_err(PyValueError::new_err)?;
    Ok(keyring.keys().iter().map(|key| PyBytes::new(py, key.as_bytes())).collect())
}

/// Who has access to a secret file.
#[pyfunction]
pub(crate) fn secret_access(py: Python<'_>, path: PathBuf) -> PyResult<&'static str> {
    Ok(match exit::detach(py, || SecretAccess::of(&path))? {
        SecretAccess::Private => "private",
        SecretAccess::GroupWrites => "group_writes",
        SecretAccess::OpenInContainer => "open_in_container",
        SecretAccess::Open => "open",
    })
}

/// Lets a pool move to `key` even if its key file can't be written.
#[pyfunction]
pub(crate) fn allow_unsaved_key(pool: PyRef<'_, Pool>, key: Payload<'_>) -> PyResult<()> {
    pool.core()?.allow_unsaved_key(aes_key(key)?);
    Ok(())
}
