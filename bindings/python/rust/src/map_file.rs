//! The check of a `map_file`, for `gossip agent --check`.

use gossip_core::internal::runtime::map_file;
use pyo3::prelude::*;

use crate::payload::Payload;
use crate::tables::{Values, pool};
use crate::wait;

/// Raises `ConfigError` unless such a pool could start with its `map_file`. It takes no lock and writes nothing.
#[pyfunction]
pub(crate) fn check_map_file(
    py: Python<'_>,
    id: u8,
    values: Values,
    meta: Payload<'_>,
    keys: Vec<Payload<'_>>,
    is_worker: bool,
) -> PyResult<()> {
    let (config, _) = pool(id, values, meta, keys)?;
    wait::detached(py, || map_file::check_for(&config, is_worker))
}
