//! Missing hosts and lost members, for the agent.

use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::pool::Pool;
use crate::{convert, wait};

/// The addresses of the missing hosts, and the lost members.
#[pyfunction]
pub(crate) fn absent<'py>(
    py: Python<'py>,
    pool: PyRef<'_, Pool>,
) -> PyResult<(Vec<String>, Vec<Bound<'py, PyTuple>>)> {
    let pool = pool.core()?;
    let (hosts, members) = wait::detached(py, || pool.absent())?;
    let members = members.iter().map(|member| convert::member(py, member)).collect::<PyResult<_>>()?;
    Ok((hosts.iter().map(ToString::to_string).collect(), members))
}

/// Makes the pool learn the lost members of others. Returns each report, with whether the crash is proved.
#[pyfunction]
pub(crate) fn ask_for_lost_members<'py>(
    py: Python<'py>,
    pool: PyRef<'_, Pool>,
    timeout: f64,
) -> PyResult<Vec<(Bound<'py, PyTuple>, bool)>> {
    let (pool, timeout) = (pool.core()?, convert::limit(Some(timeout)));
    let reports = wait::detached(py, || pool.ask_for_lost_members(timeout))?;
    reports.iter().map(|(member, has_crashed)| Ok((convert::member(py, member)?, *has_crashed))).collect()
}
