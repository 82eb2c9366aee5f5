//! Connections to the services of other nodes.

use std::cell::OnceCell;

use gossip_core::Error;
use gossip_core::internal::runtime::dial::dial_checked;
use pyo3::prelude::*;

use crate::operation::Connection;
use crate::{convert, errors, exit, wait};

/// Connects to `to` on this thread, and sends the listener `id`.
#[pyfunction]
pub(crate) fn dial(py: Python<'_>, to: &str, id: Option<u16>, timeout: Option<f64>) -> PyResult<Connection> {
    let (dialled, raised) = wait::detached(py, || {
        let raised = OnceCell::new();
        let check = || {
            exit::stop_if_finalised();
            if let Some(Err(error)) = Python::try_attach(wait::check_signals_and_interrupt) {
                let _ = raised.set(error);
            }
            raised.get().map_or(Ok(()), |_| Err(Error::Cancelled))
        };
        Ok::<_, Error>((dial_checked(to, id, convert::limit(timeout), check), raised.into_inner()))
    })?;
    raised.map_or_else(|| dialled.map(Connection::from).map_err(errors::to_python), Err)
}
