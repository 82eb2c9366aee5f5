//! `_core.run_command`: the command `gossip`, so that the wheel has the core only once.

use std::ffi::OsString;

use pyo3::prelude::*;

use crate::exit;

/// Runs the command, and returns its exit status. It takes over the signals, so the process must exit afterwards.
#[pyfunction]
pub(crate) fn run_command(py: Python<'_>, words: Vec<OsString>, relaunch: Vec<OsString>) -> u8 {
    exit::detach(py, || gossip_command::run(words, relaunch))
}
