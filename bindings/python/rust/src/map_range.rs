//! `_core.MapRange`: finds the entries of a prefix that have changed, so that a watch converts only those.

use std::ptr;

use gossip_core::MapEntry;
use pyo3::prelude::*;

use crate::map::{EntryRow, MapView, row};

/// The entries of a prefix at one moment. A whole snapshot would also keep the old values of all other keys alive.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct MapRange {
    revision: Option<u64>,
    entries: Vec<MapEntry>,
}

/// A part of the new list: the old entries from a start to an end, followed by new rows.
type Part<'py> = (usize, usize, Vec<EntryRow<'py>>);

#[pymethods]
impl MapRange {
    #[new]
    fn new() -> Self {
        Self { revision: None, entries: Vec::new() }
    }

    /// The range in another snapshot of the same map, and its parts. `None` if the map hasn't changed.
    fn updated<'py>(&self, py: Python<'py>, view: &MapView, prefix: &str) -> Option<(Self, Vec<Part<'py>>)> {
        let revision = Some(view.0.revision());
        if revision == self.revision {
            return None;
        }
        let mut entries = Vec::with_capacity(self.entries.len() + 1);
        entries.extend(view.0.entries(prefix).cloned());
        let mut old = self.entries.iter().enumerate().peekable();
        let mut parts: Vec<Part<'py>> = Vec::new();
        for entry in &entries {
            while old.next_if(|(_, known)| !is_same(known, entry) && *known <= entry).is_some() {}
            match (old.next_if(|(_, known)| is_same(known, entry)), parts.last_mut()) {
                (Some((index, _)), Some((_, end, rows))) if *end == index && rows.is_empty() => *end += 1,
                (Some((index, _)), _) => parts.push((index, index + 1, Vec::new())),
                (None, Some((_, _, rows))) => rows.push(row(py, entry, None)),
                (None, None) => parts.push((0, 0, vec![row(py, entry, None)])),
            }
        }
        Some((Self { revision, entries }, parts))
    }
}

/// An entry is one immutable allocation, which snapshots share. `==` would compare only the keys.
fn is_same(a: &MapEntry, b: &MapEntry) -> bool {
    ptr::eq(a.value(), b.value())
}
