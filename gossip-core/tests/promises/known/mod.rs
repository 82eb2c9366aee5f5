//! The causes for which the library is known to break a promise. The campaign counts their seeds as failed, but passes.
//!
//! An entry excuses only the violations that have the marks of its cause. Its scenario must show the failure, so a
//! mend makes the test ask for the entry to be removed. The scenario then stays in `scenarios`.

mod broadcasts;
mod map;
mod members;

use crate::process::Pid;
use crate::run::Run;
use crate::scenarios::Scenario;
use crate::table::Promise;

pub struct KnownFailure {
    pub cause: &'static str,
    pub scenario: Scenario,
    pub promises: &'static [Promise],
    /// Whether a violation that concerns these processes has this cause.
    pub explains: fn(&Run, &[Pid]) -> bool,
}

pub fn failures() -> impl Iterator<Item = &'static KnownFailure> {
    [members::FAILURES, broadcasts::FAILURES, map::FAILURES].into_iter().flatten()
}

pub fn cause_of(run: &Run, promise: Promise, concerned: &[Pid]) -> Option<&'static str> {
    let mut candidates = failures().filter(|known| known.promises.contains(&promise));
    candidates.find(|known| (known.explains)(run, concerned)).map(|known| known.cause)
}
