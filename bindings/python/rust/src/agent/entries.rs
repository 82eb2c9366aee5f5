//! Entries of the shared map as JSON: a page of previews, or a line for each entry with its whole value.

use std::fmt::Write;
use std::str;

use gossip_core::{MapEntry, MapView as CoreMapView, Pool as CorePool};
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::agent::json::Json;
use crate::map::MapView;
use crate::pool::Pool;

/// Bytes of each value that the field `text` shows.
const PREVIEW: usize = 256;

/// A JSON array of at most `limit` entries of a prefix, from the position `start`.
#[pyfunction]
pub(crate) fn map_page<'py>(
    py: Python<'py>,
    pool: &Pool,
    view: &MapView,
    prefix: &str,
    start: usize,
    limit: usize,
    with_values: bool,
) -> PyResult<Bound<'py, PyBytes>> {
    let pool = pool.core()?;
    let mut json = Json::default();
    json.raw("[");
    for (index, entry) in view.0.entries(prefix).skip(start).take(limit).enumerate() {
        json.raw(if index == 0 { "{" } else { ",{" });
        describe(&mut json, pool, entry, with_values);
        json.raw("}");
    }
    Ok(PyBytes::new(py, json.raw("]").as_bytes()))
}

/// The lines for the entries of a prefix. They are made as they are read.
#[pyclass(module = "gossip._core")]
pub(crate) struct MapLines {
    view: CoreMapView,
    prefix: String,
    with_values: bool,
    /// The opening brace, and the fields that all lines have in common.
    beginning: String,
    remaining: usize,
    last: Option<MapEntry>,
}

#[pymethods]
impl MapLines {
    #[new]
    fn new(view: &MapView, prefix: String, limit: usize, with_values: bool, beginning: String) -> Self {
        Self { view: view.0.clone(), prefix, with_values, beginning, remaining: limit, last: None }
    }

    /// The next lines, until they have `size` bytes. The result is empty at the end.
    fn take<'py>(&mut self, py: Python<'py>, pool: &Pool, size: usize) -> PyResult<Bound<'py, PyBytes>> {
        let pool = pool.core()?;
        let before = self.last.clone();
        let entries: &mut dyn Iterator<Item = &MapEntry> = match &before {
            Some(before) => &mut self.view.entries_after(&self.prefix, before),
            None => &mut self.view.entries(&self.prefix),
        };
        let mut json = Json::default();
        for entry in entries.take(self.remaining) {
            describe(json.raw(&self.beginning), pool, entry, self.with_values);
            if self.with_values {
                json.raw(r#","value_base64":"#).base64(entry.value());
            } else {
                json.raw(r#","value_base64":null"#);
            }
            json.raw("}\n");
            self.remaining -= 1;
            self.last = Some(entry.clone());
            if json.as_bytes().len() >= size {
                break;
            }
        }
        Ok(PyBytes::new(py, json.as_bytes()))
    }
}

/// The field `text`: the start of a value, with `\xNN` for each byte that isn't UTF-8.
///
/// A load compares it with the value, so it must stay the same for the dumps of all versions.
#[pyfunction]
pub(crate) fn value_preview(value: &[u8]) -> String {
    let shown = if value.len() > PREVIEW { without_cut_character(&value[..PREVIEW]) } else { value };
    let mut text = String::with_capacity(shown.len());
    for chunk in shown.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            // Writing to a `String` can't fail.
            let _ = write!(text, "\\x{byte:02x}");
        }
    }
    text
}

/// Removes the bytes for whose continuation Python's incremental decoder would wait.
fn without_cut_character(start: &[u8]) -> &[u8] {
    // It also waits after two bytes of a surrogate, although no continuation is valid.
    if let [before @ .., 0xed, 0xa0..=0xbf] = start {
        return before;
    }
    let end = start.utf8_chunks().last().map_or(&[][..], |chunk| chunk.invalid());
    let is_cut = str::from_utf8(end).is_err_and(|error| error.error_len().is_none());
    if is_cut { &start[..start.len() - end.len()] } else { start }
}

/// Appends the fields that pages and lines have in common.
fn describe(json: &mut Json, pool: &CorePool, entry: &MapEntry, with_values: bool) {
    let value = entry.value();
    json.raw(r#""key":"#).text(entry.key());
    json.raw(r#","writer":"#).name(entry.writer());
    json.raw(r#","own":"#).plain(entry.is_own());
    json.raw(r#","written":"#).time(entry.written_at());
    match entry.expires() {
        Some(expiry) => json.raw(r#","expires":"#).time(pool.wall_clock(expiry)),
        None => json.raw(r#","expires":null"#),
    };
    json.raw(r#","size":"#).plain(value.len());
    if with_values {
        json.raw(r#","text":"#).text(&value_preview(value));
    } else {
        json.raw(r#","text":null"#);
    }
    json.raw(r#","shortened":"#).plain(with_values && value.len() > PREVIEW);
}
