//! `_core.MapView`: a snapshot of the shared map.

use std::time::Duration;

use gossip_core::{MapEntry, MapView as CoreMapView, Put};
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedStr;
use pyo3::types::{PyDict, PyString};

use crate::convert::writer;
use crate::map_record::EntryRecords;
use crate::payload::Payload;

/// A snapshot. `owner`, the name of this node, selects its own entries, and `None` the shared entries.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct MapView(pub(crate) CoreMapView);

/// An iterator copies at most so many keys at a time.
const PAGE_MAX: usize = 1024;

/// Key, value, and the time to live in seconds.
pub(crate) type NewEntry<'py> = (PyBackedStr, Payload<'py>, Option<f64>);

#[pymethods]
impl MapView {
    fn get(&self, key: &str, owner: Option<&[u8]>) -> Option<&[u8]> {
        self.find(key, owner).map(MapEntry::value)
    }

    fn contains(&self, key: &str, owner: Option<&[u8]>) -> bool {
        self.find(key, owner).is_some()
    }

    fn entry<'py>(
        &self,
        key: &str,
        owner: Option<&[u8]>,
        mut records: EntryRecords<'py>,
    ) -> PyResult<Option<Bound<'py, PyAny>>> {
        self.find(key, owner).map(|entry| records.make(entry)).transpose()
    }

    fn len(&self, owner: Option<&[u8]>) -> usize {
        if owner.is_none() { self.0.shared_len() } else { self.0.local_len() }
    }

    /// The keys, in lists that begin short, so that the first key costs little in a map of any size.
    fn key_pages(&self, owner: Option<&[u8]>) -> KeyPages {
        KeyPages { view: self.0.clone(), next: self.of(owner).next().cloned(), length: 1 }
    }

    fn items<'py>(&self, py: Python<'py>, owner: Option<&[u8]>) -> PyResult<Bound<'py, PyDict>> {
        let items = PyDict::new(py);
        self.of(owner).try_for_each(|entry| items.set_item(entry.key(), entry.value()))?;
        Ok(items)
    }

    fn each<'py>(&self, py: Python<'py>, key: &str) -> PyResult<Bound<'py, PyDict>> {
        let values = PyDict::new(py);
        self.0.each(key).try_for_each(|entry| values.set_item(writer(py, entry), entry.value()))?;
        Ok(values)
    }

    /// The first of the shared and own entries.
    fn entries<'py>(
        &self,
        prefix: &str,
        limit: Option<usize>,
        mut records: EntryRecords<'py>,
    ) -> PyResult<Vec<Bound<'py, PyAny>>> {
        self.0.entries(prefix).take(limit.unwrap_or(usize::MAX)).map(|entry| records.make(entry)).collect()
    }

    fn is_complete(&self) -> bool {
        self.0.is_complete()
    }
}

impl MapView {
    fn find(&self, key: &str, owner: Option<&[u8]>) -> Option<&MapEntry> {
        owner.map_or_else(|| self.0.get(key), |owner| self.0.get_own(key, owner))
    }

    fn of(&self, owner: Option<&[u8]>) -> Box<dyn Iterator<Item = &MapEntry> + '_> {
        if owner.is_none() { Box::new(self.0.shared_entries()) } else { Box::new(self.0.local_entries()) }
    }
}

/// An iterator over lists of keys.
#[pyclass(module = "gossip._core")]
pub(crate) struct KeyPages {
    view: CoreMapView,
    next: Option<MapEntry>,
    length: usize,
}

#[pymethods]
impl KeyPages {
    fn __iter__(this: PyRef<'_, Self>) -> PyRef<'_, Self> {
        this
    }

    fn __next__<'py>(&mut self, py: Python<'py>) -> Option<Vec<Bound<'py, PyString>>> {
        let mut rest = self.view.same_kind_from(&self.next.take()?);
        let page = rest.by_ref().take(self.length).map(|entry| PyString::new(py, entry.key())).collect();
        self.next = rest.next().cloned();
        self.length = PAGE_MAX.min(self.length * 8);
        Some(page)
    }
}

/// The options of a write. A time to live that is too long to represent never expires.
pub(crate) fn options(own: bool, ttl: Option<f64>) -> Put {
    Put { own, ttl: ttl.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()) }
}
