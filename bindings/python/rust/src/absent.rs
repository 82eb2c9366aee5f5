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

/// The name and the address of a host.
type AwaitedHost = (String, Option<String>);

/// The absent hosts for which the pool's start waits. `None` if it waits for no hosts.
#[pyfunction]
pub(crate) fn awaited_hosts(py: Python<'_>, pool: PyRef<'_, Pool>) -> PyResult<Option<Vec<AwaitedHost>>> {
    let pool = pool.core()?;
    let hosts = wait::detached(py, || pool.awaited_hosts())?;
    Ok(hosts
        .map(|hosts| hosts.into_iter().map(|host| (host.name, host.ip.map(|ip| ip.to_string()))).collect()))
}

/// Lets all nodes that wait for absent hosts start without them.
#[pyfunction]
pub(crate) fn accept_loss(py: Python<'_>, pool: PyRef<'_, Pool>) -> PyResult<()> {
    let pool = pool.core()?;
    wait::detached(py, || pool.accept_loss())
}

/// Whether the result of `forget` or `accept_loss` has yet to reach a member, or the disk.
#[pyfunction]
pub(crate) fn is_spreading_roll(py: Python<'_>, pool: PyRef<'_, Pool>) -> PyResult<bool> {
    let pool = pool.core()?;
    wait::detached(py, || pool.is_spreading_roll())
}
