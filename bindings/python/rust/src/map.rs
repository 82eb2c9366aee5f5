//! `_core.MapView`: a snapshot of the shared map.

use std::time::{Duration, SystemTime};

use gossip_core::{MapEntry, MapView as CoreMapView, NodeName, Put, Time};
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedStr;
use pyo3::types::{PyBytes, PyDict, PyString};

use crate::convert;
use crate::payload::Payload;

/// A snapshot. `owner`, the name of this node, selects its own entries, and `None` the shared entries.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct MapView(pub(crate) CoreMapView);

/// Key, value, writer, whether it is an own entry, Unix time of the write, expiry by the node's clock, and the size of
/// the whole value.
pub(crate) type EntryRow<'py> =
    (Bound<'py, PyString>, Bound<'py, PyBytes>, Bound<'py, PyString>, bool, f64, Option<f64>, usize);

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

    fn entry<'py>(&self, py: Python<'py>, key: &str, owner: Option<&[u8]>) -> Option<EntryRow<'py>> {
        self.find(key, owner).map(|entry| row(py, entry, None))
    }

    fn len(&self, owner: Option<&[u8]>) -> usize {
        if owner.is_none() { self.0.shared_len() } else { self.0.local_len() }
    }

    fn keys(&self, owner: Option<&[u8]>) -> Vec<&str> {
        self.of(owner).map(MapEntry::key).collect()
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

    /// A page of the shared and own entries, with at most `max_value` bytes of each value.
    fn entries<'py>(
        &self,
        py: Python<'py>,
        prefix: &str,
        start: usize,
        limit: Option<usize>,
        max_value: Option<usize>,
    ) -> Vec<EntryRow<'py>> {
        let page = self.0.entries(prefix).skip(start).take(limit.unwrap_or(usize::MAX));
        page.map(|entry| row(py, entry, max_value)).collect()
    }

    /// The rows of `entries`, one at a time.
    fn cursor(&self, prefix: String, max_value: Option<usize>) -> MapCursor {
        MapCursor { view: self.0.clone(), prefix, max_value, last: None }
    }

    fn count(&self, prefix: &str) -> usize {
        if prefix.is_empty() { self.0.len() } else { self.0.entries(prefix).count() }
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

/// An iterator over the entries of a snapshot.
#[pyclass(module = "gossip._core")]
pub(crate) struct MapCursor {
    view: CoreMapView,
    prefix: String,
    max_value: Option<usize>,
    last: Option<MapEntry>,
}

#[pymethods]
impl MapCursor {
    fn __iter__(this: PyRef<'_, Self>) -> PyRef<'_, Self> {
        this
    }

    fn __next__<'py>(&mut self, py: Python<'py>) -> Option<EntryRow<'py>> {
        let next = match &self.last {
            Some(last) => self.view.entries_after(&self.prefix, last).next().cloned(),
            None => self.view.entries(&self.prefix).next().cloned(),
        };
        Some(row(py, self.last.insert(next?), self.max_value))
    }
}

/// The options of a write. A time to live that is too long to represent never expires.
pub(crate) fn options(own: bool, ttl: Option<f64>) -> Put {
    Put { own, ttl: ttl.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()) }
}

pub(crate) fn writer<'py>(py: Python<'py>, entry: &MapEntry) -> Bound<'py, PyString> {
    convert::name(py, &NodeName::from(entry.writer()))
}

pub(crate) fn unix_time(time: SystemTime) -> f64 {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}

pub(crate) fn row<'py>(py: Python<'py>, entry: &MapEntry, max_value: Option<usize>) -> EntryRow<'py> {
    let value = entry.value();
    let shown = PyBytes::new(py, max_value.and_then(|max| value.get(..max)).unwrap_or(value));
    let expires = entry.expires().map(|at| at.since(Time::ZERO).as_secs_f64());
    (
        PyString::new(py, entry.key()),
        shown,
        writer(py, entry),
        entry.is_own(),
        unix_time(entry.written_at()),
        expires,
        value.len(),
    )
}
