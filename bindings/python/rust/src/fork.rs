//! Objects in a forked child.
//!
//! A forked child has the parent's memory but not its threads, so waiting for one would hang. Every object records
//! the process that created it, and raises `ForkedError` in any other before it takes a lock.

use std::mem;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use pyo3::prelude::*;

use crate::errors;

/// How many forks lie between the first process and this one.
static GENERATION: AtomicU32 = AtomicU32::new(0);

/// For `os.register_at_fork`: makes the parent's objects raise `ForkedError`.
#[pyfunction]
pub(crate) fn after_fork_in_child() {
    GENERATION.fetch_add(1, Relaxed);
}

/// A part of the core that belongs to the process in which it was made.
pub(crate) struct PerProcess<T> {
    /// Empty only while it is dropped.
    value: Option<T>,
    generation: u32,
}

impl<T> PerProcess<T> {
    pub(crate) fn new(value: T) -> Self {
        Self { value: Some(value), generation: GENERATION.load(Relaxed) }
    }

    /// The value, in its own process.
    pub(crate) fn get(&self) -> PyResult<&T> {
        match &self.value {
            Some(value) if self.is_in_own_process() => Ok(value),
            _ => Err(errors::forked()),
        }
    }

    fn is_in_own_process(&self) -> bool {
        self.generation == GENERATION.load(Relaxed)
    }
}

impl<T> Drop for PerProcess<T> {
    fn drop(&mut self) {
        // In a child the threads that a destructor would talk to do not exist.
        if !self.is_in_own_process() {
            mem::forget(self.value.take());
        }
    }
}
