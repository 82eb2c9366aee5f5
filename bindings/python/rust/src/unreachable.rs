//! Nodes whose advertised addresses can't be reached, for the agent.

use pyo3::prelude::*;
use pyo3::types::PyString;

use crate::pool::Pool;
use crate::{convert, wait};

/// The name, the advertised address, the address at which the node was seen, and a sentence with the remedy.
type Row<'py> = (Bound<'py, PyString>, String, Option<String>, String);

/// The nodes, and whether checks are running that may add further ones.
#[pyfunction]
pub(crate) fn unreachable_nodes<'py>(
    py: Python<'py>,
    pool: PyRef<'_, Pool>,
) -> PyResult<(Vec<Row<'py>>, bool)> {
    let pool = pool.core()?;
    let (nodes, is_checking) = wait::detached(py, || pool.unreachable_nodes())?;
    let rows = nodes.iter().map(|node| {
        let seen_at = node.seen_at.map(|ip| ip.to_string());
        (convert::name(py, &node.name), node.advertised.to_string(), seen_at, node.to_string())
    });
    Ok((rows.collect(), is_checking))
}
