//! `_core.topics`: the reports of members on their topics, for the agent.

use std::sync::mpsc;

use gossip_core::{CallCounts, CalledMember, Error, ServedTopic, TopicReport, TopicTrouble};
use pyo3::prelude::*;
use pyo3::types::PyDict;

use crate::convert;
use crate::errors;
use crate::payload::{Limit, Payload};
use crate::pool::Pool;
use crate::wait;

/// Asks the members at the same time. Returns a report or an exception for each, in the same order.
#[pyfunction]
pub(crate) fn topics<'py>(
    py: Python<'py>,
    pool: PyRef<'_, Pool>,
    names: Vec<Payload<'_>>,
    timeout: f64,
) -> PyResult<Vec<Bound<'py, PyAny>>> {
    let (pool, timeout) = (pool.core()?, convert::limit(Some(timeout)));
    let names: Vec<_> = names.into_iter().map(|name| name.copy(Limit::NAME)).collect::<PyResult<_>>()?;
    let results = wait::detached(py, || {
        let mut calls = Vec::new();
        for name in &names {
            let (sender, result) = mpsc::sync_channel(1);
            let call = pool.call_topics(name.as_slice(), timeout, move |report| drop(sender.send(report)))?;
            calls.push((call, result));
        }
        calls
            .iter()
            .map(|(_, result)| result.recv().map_err(|_| Error::Closed))
            .collect::<Result<Vec<_>, _>>()
    })?;
    let to_python = |result| match result {
        Ok(of) => Ok(report(py, &of)?.into_any()),
        Err(error) => Ok(errors::to_python(error).into_value(py).into_bound(py).into_any()),
    };
    results.into_iter().map(to_python).collect()
}

fn report<'py>(py: Python<'py>, of: &TopicReport) -> PyResult<Bound<'py, PyDict>> {
    let fields = PyDict::new(py);
    fields.set_item("topics", of.topics.iter().map(|of| served(py, of)).collect::<PyResult<Vec<_>>>()?)?;
    fields.set_item("map_size", of.map_size)?;
    fields.set_item("failing", of.failing.iter().map(|of| called(py, of)).collect::<PyResult<Vec<_>>>()?)?;
    Ok(fields)
}

fn served<'py>(py: Python<'py>, of: &ServedTopic) -> PyResult<Bound<'py, PyDict>> {
    let fields = counts(py, &of.topic, of.counts)?;
    fields.set_item("trouble", of.trouble().map(TopicTrouble::name))?;
    fields.set_item("period", of.period.as_secs_f64())?;
    fields.set_item("mean", of.mean.as_secs_f64())?;
    fields.set_item("longest", of.longest.as_secs_f64())?;
    fields.set_item("unfinished", of.unfinished)?;
    fields.set_item("overdue", of.overdue)?;
    Ok(fields)
}

fn called<'py>(py: Python<'py>, of: &CalledMember) -> PyResult<Bound<'py, PyDict>> {
    let fields = counts(py, &of.topic, of.counts)?;
    fields.set_item("member", convert::name(py, &of.member))?;
    Ok(fields)
}

fn counts<'py>(py: Python<'py>, topic: &str, of: CallCounts) -> PyResult<Bound<'py, PyDict>> {
    let fields = PyDict::new(py);
    fields.set_item("topic", topic)?;
    fields.set_item("replied", of.replied)?;
    fields.set_item("failed", of.failed)?;
    fields.set_item("not_taken", of.not_taken)?;
    fields.set_item("late", of.late)?;
    Ok(fields)
}
