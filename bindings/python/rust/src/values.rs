//! The core's parser for values from text, which the agent uses. Each function returns `None` for an invalid text.

use gossip_core::{LogLevel, config_keys as keys};
use pyo3::prelude::*;
use pyo3::types::PyString;

/// Arguments and variables need not be valid UTF-8.
type Text<'a, 'py> = &'a Bound<'py, PyString>;

#[pyfunction]
pub(crate) fn parse_flag(text: Text<'_, '_>) -> Option<bool> {
    keys::parse_flag(&text.to_string_lossy()).ok()
}

#[pyfunction]
pub(crate) fn parse_amount(text: Text<'_, '_>, unit: &str) -> Option<u64> {
    keys::parse_amount(&text.to_string_lossy(), unit, 0, u64::MAX).ok()
}

#[pyfunction]
pub(crate) fn parse_seconds(text: Text<'_, '_>) -> Option<f64> {
    keys::parse_seconds(&text.to_string_lossy())
}

/// The number of the level, from 0 for `off`.
#[pyfunction]
pub(crate) fn parse_log_level(text: Text<'_, '_>) -> Option<u8> {
    text.to_string_lossy().parse().ok().map(|level: LogLevel| level as u8)
}

/// The caller compares the result with its own list.
#[pyfunction]
pub(crate) fn parse_word(text: Text<'_, '_>) -> String {
    keys::word(&text.to_string_lossy())
}

/// Replaces the encryption keys in a message.
#[pyfunction]
pub(crate) fn hide_keys(text: Text<'_, '_>) -> String {
    gossip_core::hide_keys(&text.to_string_lossy())
}
