//! Binds the module to the interpreter that has imported it first.
//!
//! The classes of this module and of pyo3 are in static variables, which outlive `Py_Finalize`. A later interpreter
//! would use what is left of them, and could crash.

use pyo3::exceptions::PyImportError;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;

use crate::exit;

/// The module `sys` of that interpreter. The reference keeps its address from being reused.
static FIRST: PyOnceLock<Py<PyModule>> = PyOnceLock::new();

/// Raises `ImportError` in any other interpreter. Call it before anything uses a class.
pub(crate) fn check(py: Python<'_>) -> PyResult<()> {
    let sys = py.import("sys")?;
    let first =
        FIRST.get_or_try_init(py, || exit::watch_finalisation(&sys).map(|()| sys.clone().unbind()))?;
    if first.is(&sys) {
        return Ok(());
    }
    Err(PyImportError::new_err(
        "gossip cannot be imported after Python has been finalised and initialised again; \
         keep the first interpreter, or start a new process",
    ))
}
