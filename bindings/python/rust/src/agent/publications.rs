//! The events of a subscription as lines of JSON.

use std::time::Duration;

use gossip_core::{Event, Publication, WaitError};
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::agent::json::Json;
use crate::queue::Events;
use crate::{errors, wait};

/// Takes events without waiting, until their lines have `size` bytes. `None` once the queue is closed and empty.
#[pyfunction]
pub(crate) fn take_publication_lines<'py>(
    py: Python<'py>,
    events: &Events,
    now: &str,
    size: usize,
) -> PyResult<Option<Bound<'py, PyBytes>>> {
    let queue = events.queue()?;
    let mut json = Json::default();
    while json.as_bytes().len() < size {
        // One at a time, because each may have 1 MiB.
        match wait::attached(|| queue.take(1, Some(Duration::ZERO)))? {
            Ok(taken) => taken.iter().try_for_each(|event| line(&mut json, now, event))?,
            Err(WaitError::Closed) if json.as_bytes().is_empty() => return Ok(None),
            Err(WaitError::Closed | WaitError::Timeout) => break,
        }
    }
    Ok(Some(PyBytes::new(py, json.as_bytes())))
}

fn line(json: &mut Json, time: &str, event: &Event) -> PyResult<()> {
    json.raw(r#"{"time":"#).text(time);
    match event {
        Event::Published { source, publication } => {
            describe(json.raw(r#","event":"publication","pool":"#).plain(source.pool.0), publication);
        }
        Event::PublicationsLost { source } => {
            json.raw(r#","event":"publications_lost","pool":"#).plain(source.pool.0);
        }
        _ => return Err(errors::internal("a subscription has an event of another kind")),
    }
    json.raw("}\n");
    Ok(())
}

fn describe(json: &mut Json, publication: &Publication) {
    json.raw(r#","subject":"#).text(publication.subject());
    json.raw(r#","sender":"#).name(publication.sender().as_bytes());
    json.raw(r#","headers":{"#);
    for (index, (name, value)) in publication.headers().into_iter().enumerate() {
        json.raw(if index == 0 { "" } else { "," }).text(name).raw(":").text(value);
    }
    json.raw(r#"},"size":"#).plain(publication.data().len());
    json.raw(r#","data_base64":"#).base64(publication.data());
}
