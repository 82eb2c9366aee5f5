//! `_core.MapRange`: finds the entries of a prefix that have changed, so that a watch converts only those.

use gossip_core::internal::pool::api::map::range::{MapRange as CoreMapRange, Splice};
use pyo3::prelude::*;

use crate::map::MapView;
use crate::map_record::EntryRecords;

/// The entries of a prefix at one moment.
#[pyclass(frozen, module = "gossip._core")]
#[derive(Default)]
pub(crate) struct MapRange {
    revision: Option<u64>,
    range: CoreMapRange,
}

/// The start and the end of a part of the old list, and the records that replace it.
type Replacement<'py> = (usize, usize, Vec<Bound<'py, PyAny>>);

#[pymethods]
impl MapRange {
    #[new]
    fn new() -> Self {
        Self::default()
    }

    /// The range in another snapshot of the same map, and its differences in order. `None` if the map hasn't changed.
    fn updated<'py>(
        &self,
        view: &MapView,
        prefix: &str,
        mut records: EntryRecords<'py>,
    ) -> PyResult<Option<(Self, Vec<Replacement<'py>>)>> {
        let revision = Some(view.0.revision());
        if revision == self.revision {
            return Ok(None);
        }
        let range = CoreMapRange::new(&view.0, prefix);
        let mut replacements = Vec::new();
        for Splice { removed, added } in range.splices_since(&self.range) {
            let added = added.into_iter().map(|entry| records.make(entry)).collect::<PyResult<_>>()?;
            replacements.push((removed.start, removed.end, added));
        }
        Ok(Some((Self { revision, range }, replacements)))
    }
}
