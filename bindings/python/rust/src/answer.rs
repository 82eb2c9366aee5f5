//! `_core.Answer`: answers one question of a pool.

use bytes::Bytes;
use gossip_core::{Answer as CoreAnswer, Reply};
use parking_lot::Mutex;
use pyo3::prelude::*;

use crate::fork::PerProcess;
use crate::payload::{Limit, Payload};

/// The answer to a question. Dropping it gives the default, and only the first answer counts.
#[pyclass(frozen, module = "gossip._core")]
pub(crate) struct Answer {
    answer: PerProcess<Mutex<Option<CoreAnswer>>>,
}

impl Answer {
    pub(crate) fn new(answer: CoreAnswer) -> Self {
        Self { answer: PerProcess::new(Mutex::new(Some(answer))) }
    }

    fn give(&self, with: impl FnOnce(CoreAnswer)) -> PyResult<()> {
        if let Some(answer) = self.answer.get()?.lock().take() {
            with(answer);
        }
        Ok(())
    }
}

#[pymethods]
impl Answer {
    /// Answers yes.
    fn admit(&self) -> PyResult<()> {
        self.give(CoreAnswer::admit)
    }

    /// Answers no, and logs the reason. For `local_state`, the published state is used.
    fn refuse(&self, reason: &str) -> PyResult<()> {
        self.give(|answer| answer.refuse(reason))
    }

    /// The state that was asked for.
    fn state(&self, state: Payload<'_>) -> PyResult<()> {
        let state = Bytes::from(state.copy(Limit::STATE)?);
        self.give(|answer| answer.give(Reply::State(state)))
    }

    /// Seconds until the pool uses the default.
    fn time_left(&self) -> PyResult<f64> {
        Ok(self.answer.get()?.lock().as_ref().map_or(0.0, |answer| answer.time_left().as_secs_f64()))
    }
}
