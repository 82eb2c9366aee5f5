//! Builds `gossip.MapEntry` objects.

use gossip_core::{MapEntry, Time};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyString};

use crate::convert::{unix_time, writer};

/// Python passes it as a tuple of the class, its mutable twin, and the pool whose clock converts times.
pub(crate) struct EntryRecords<'py> {
    class: Bound<'py, PyAny>,
    twin: Bound<'py, PyAny>,
    pool: Bound<'py, PyAny>,
    /// The first of the latest entries that have one writer, and the name that their records share.
    last_writer: Option<(MapEntry, Bound<'py, PyString>)>,
}

impl<'a, 'py> FromPyObject<'a, 'py> for EntryRecords<'py> {
    type Error = PyErr;

    fn extract(object: Borrowed<'a, 'py, PyAny>) -> PyResult<Self> {
        let (class, twin, pool) = object.extract()?;
        Ok(Self { class, twin, pool, last_writer: None })
    }
}

impl<'py> EntryRecords<'py> {
    pub(crate) fn make(&mut self, entry: &MapEntry) -> PyResult<Bound<'py, PyAny>> {
        let py = self.class.py();
        let wall_clock = |at: Time| {
            self.pool.call_method1(intern!(py, "wall_clock"), (at.since(Time::ZERO).as_secs_f64(),))
        };
        let expires_at = entry.expires().map(wall_clock).transpose()?;
        let record = self.twin.call0()?;
        record.setattr(intern!(py, "key"), entry.key())?;
        record.setattr(intern!(py, "value"), PyBytes::new(py, entry.value()))?;
        record.setattr(intern!(py, "writer"), self.writer(entry))?;
        record.setattr(intern!(py, "own"), entry.is_own())?;
        record.setattr(intern!(py, "written_at"), unix_time(entry.written_at()))?;
        record.setattr(intern!(py, "expires_at"), expires_at)?;
        record.setattr(intern!(py, "__class__"), &self.class)?;
        Ok(record)
    }

    fn writer(&mut self, entry: &MapEntry) -> &Bound<'py, PyString> {
        self.last_writer.take_if(|(last, _)| last.writer() != entry.writer());
        &self.last_writer.get_or_insert_with(|| (entry.clone(), writer(self.class.py(), entry))).1
    }
}
