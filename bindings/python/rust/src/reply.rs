//! The result of a request to a list of members.

use gossip_core::{Error, RequestEnd};
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::{convert, errors};

/// The fields of the member that a request to a list has gone to, and the reply or an exception.
pub(crate) fn request_end(py: Python<'_>, end: RequestEnd<Error>) -> PyResult<Bound<'_, PyAny>> {
    let member = end.chosen.as_ref().map(|chosen| convert::member(py, &chosen.member)).transpose()?;
    let result = match end.into_result() {
        Ok(reply) => PyBytes::new(py, &reply).into_any(),
        Err(error) => errors::request(error).into_value(py).into_bound(py).into_any(),
    };
    Ok((member, result).into_pyobject(py)?.into_any())
}
