//! The core's samples of events and questions, for the test that Python has a class and a hook for each.

use std::time::Duration;

use gossip_core::internal::pool::samples;
use gossip_core::{Event, Events, Notice, PoolId};
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple};

use crate::{errors, kinds, notice};

/// The hook, the fields of its event, and whether a full queue drops it.
pub(crate) type Sample<'py> = (Bound<'py, PyString>, Bound<'py, PyTuple>, bool);

/// Fails if an event has no hook, or if its hook doesn't select it.
pub(crate) fn events(py: Python<'_>) -> PyResult<Vec<Sample<'_>>> {
    let mut rows = Vec::new();
    for sample in samples::notices() {
        let Some((hook, fields)) = notice::hook(py, &sample, &mut None)? else {
            return Err(errors::internal(&format!("there is no hook for {sample:?}")));
        };
        if !kinds::named(&[hook.to_string()])?.want(&sample) {
            return Err(errors::internal(&format!("{hook} does not select {sample:?}")));
        }
        rows.push((hook, fields, is_dropped(&sample)));
    }
    Ok(rows)
}

/// The hook for each question.
pub(crate) fn questions(py: Python<'_>) -> PyResult<Vec<Bound<'_, PyString>>> {
    samples::questions().iter().map(|question| Ok(notice::question(py, question)?.0)).collect()
}

fn is_dropped(sample: &Notice) -> bool {
    let queue = Events::new(1);
    queue.tell(PoolId(1), sample.clone());
    queue.tell(PoolId(1), sample.clone());
    let events = queue.take(3, Some(Duration::ZERO)).unwrap_or_default();
    events.iter().any(|event| matches!(event, Event::Overflow { .. }))
}
