//! Migrations: the fields of `gossip.MigrationReport` and `gossip.MigrationProgress`.

use bytes::Bytes;
use gossip_core::{
    Migration, MigrationKind, MigrationOptions, MigrationProgress, MigrationReport, Missing, NodeName, Step,
    Trouble,
};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};

use crate::convert;
use crate::payload::{Limit, Payload};
use crate::tables::aes_key;

/// Kind, key or label, last step, `by_hand`, `without_lost`, `without_crashed` and `send_key`.
#[derive(FromPyObject)]
pub(crate) struct MigrationRequest<'py>(String, Payload<'py>, String, bool, bool, bool, bool);

impl MigrationRequest<'_> {
    /// Converts it for the core.
    pub(crate) fn into_core(self) -> PyResult<(Migration, MigrationOptions)> {
        let Self(kind, to, until, by_hand, without_lost, without_crashed, send_key) = self;
        let key = |to| aes_key(to).map(|key| if without_crashed { key.without_crashed() } else { key });
        let to = match MigrationKind::ALL.into_iter().find(|known| known.name() == kind) {
            Some(MigrationKind::Key) if send_key => Migration::Key(key(to)?),
            Some(MigrationKind::Key) => Migration::Key(key(to)?.never_sent()),
            Some(MigrationKind::Encryption) => Migration::Encryption(key(to)?),
            Some(MigrationKind::Label) => Migration::Label(Bytes::from(to.copy(Limit::LABEL)?)),
            None => return Err(PyValueError::new_err(format!("{kind:?} must name a migration"))),
        };
        let until = Step::ALL.into_iter().find(|step| step.name() == until);
        let until = until.ok_or_else(|| PyValueError::new_err("until must be a step of a migration"))?;
        Ok((to, MigrationOptions { until, by_hand, without_lost }))
    }
}

/// The names of kinds and steps.
#[pyfunction]
pub(crate) fn migration_words() -> (Vec<&'static str>, Vec<&'static str>) {
    (
        MigrationKind::ALL.iter().map(|kind| kind.name()).collect(),
        Step::ALL.iter().map(|step| step.name()).collect(),
    )
}

pub(crate) fn report<'py>(py: Python<'py>, of: &MigrationReport) -> PyResult<Bound<'py, PyDict>> {
    let names = |of: &[NodeName]| of.iter().map(|of| convert::name(py, of)).collect::<Vec<_>>();
    let missing = |of: &Missing| (convert::name(py, &of.member), of.trouble.name(), of.trouble.to_string());
    let fields = PyDict::new(py);
    fields.set_item("kind", of.kind.name())?;
    fields.set_item("reached", of.reached.map(Step::name))?;
    fields.set_item("until", of.until.name())?;
    fields.set_item("members", names(&of.members))?;
    fields.set_item("by_hand", names(&of.by_hand))?;
    fields.set_item("lost", names(&of.lost))?;
    fields.set_item("missing", of.missing.iter().map(missing).collect::<Vec<_>>())?;
    fields.set_item("text", of.to_string())?;
    Ok(fields)
}

pub(crate) fn progress<'py>(py: Python<'py>, of: &MigrationProgress) -> PyResult<Bound<'py, PyTuple>> {
    let (trouble, reason) =
        (of.trouble.as_ref().map(Trouble::name), of.trouble.as_ref().map(ToString::to_string));
    (of.step.name(), convert::name(py, &of.member), trouble, reason, of.done, of.total).into_pyobject(py)
}
