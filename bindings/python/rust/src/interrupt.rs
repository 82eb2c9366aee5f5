//! `_core.Interrupt`: interrupts the blocking calls of another thread.

use gossip_core::Interrupt as CoreInterrupt;
use pyo3::prelude::*;

use crate::errors;

/// An interrupt.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Interrupt(CoreInterrupt);

#[pymethods]
impl Interrupt {
    #[new]
    fn new() -> Self {
        Self(CoreInterrupt::new())
    }

    fn set(&self) {
        self.0.raise();
    }

    fn is_set(&self) -> bool {
        self.0.is_raised()
    }
}

/// Sets or removes this thread's interrupt, and returns the previous one.
#[pyfunction]
#[pyo3(signature = (interrupt))]
pub(crate) fn attach(interrupt: Option<PyRef<'_, Interrupt>>) -> Option<Interrupt> {
    CoreInterrupt::attach(interrupt.map(|interrupt| interrupt.0.clone())).map(Interrupt)
}

/// Fails if this thread's interrupt is set. Returns whether the thread has an interrupt.
#[pyfunction]
pub(crate) fn check_interrupt() -> PyResult<bool> {
    check().map(|()| is_attached())
}

/// Whether this thread has an interrupt.
pub(crate) fn is_attached() -> bool {
    current().is_some()
}

/// Fails if this thread's interrupt is set.
pub(crate) fn check() -> PyResult<()> {
    match current() {
        Some(interrupt) if interrupt.is_raised() => Err(errors::interrupted()),
        _ => Ok(()),
    }
}

fn current() -> Option<CoreInterrupt> {
    let current = CoreInterrupt::attach(None);
    if current.is_some() {
        CoreInterrupt::attach(current.clone());
    }
    current
}
