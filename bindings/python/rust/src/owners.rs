//! Assigns keys to members.

use gossip_core::pool::api::rendezvous::first_owners;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

/// The indices in `names` of the first `count` owners of `key`.
#[pyfunction]
pub(crate) fn owners(key: &[u8], names: Vec<Bound<'_, PyBytes>>, count: usize) -> Vec<usize> {
    let mut order = vec![0; count.min(names.len())];
    first_owners(key, names.len(), |index| names[index].as_bytes(), &mut order);
    order
}
