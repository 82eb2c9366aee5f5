//! `_core.KeyFilter`: the keys and prefixes of the map whose changes a queue receives.

use std::sync::Arc;

use gossip_core::Events as CoreEvents;
use gossip_core::internal::runtime::events::key_filter::{
    KeyFilter as CoreKeyFilter, KeyWatch as CoreKeyWatch,
};
use pyo3::prelude::*;

use crate::fork::PerProcess;
use crate::queue::Events;

/// It matches no key at first. Simulated pools ignore it.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct KeyFilter(PerProcess<Arc<CoreKeyFilter>>);

/// Keeps a key or a prefix in its filter until Python drops it.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct KeyWatch {
    _watch: PerProcess<CoreKeyWatch>,
}

#[pymethods]
impl KeyFilter {
    #[new]
    fn new() -> Self {
        Self(PerProcess::new(Arc::default()))
    }

    /// A queue of `capacity` events that no pool feeds yet.
    fn queue(&self, capacity: usize) -> PyResult<Events> {
        Ok(Events::of(CoreEvents::filtered(capacity, Arc::clone(self.0.get()?))))
    }

    fn watch(&self, text: &str, is_prefix: bool) -> PyResult<KeyWatch> {
        Ok(KeyWatch { _watch: PerProcess::new(self.0.get()?.watch(text, is_prefix)) })
    }
}
