//! Exit statuses, and the error that ends a command.

use std::{fmt, io};

use gossip_core::Error;

pub(crate) const DONE: u8 = 0;
pub(crate) const FAILED: u8 = 1;
/// An option, a file or an environment variable is invalid.
pub(crate) const USAGE: u8 = 2;
/// No agent has answered.
pub(crate) const UNREACHABLE: u8 = 3;
/// The agent has answered that this is not allowed.
pub(crate) const REFUSED: u8 = 4;
pub(crate) const HANDLER_FAILED: u8 = 5;
pub(crate) const NOT_TAKEN: u8 = 6;
pub(crate) const IN_DOUBT: u8 = 7;
/// Ctrl-C has ended the command.
pub(crate) const INTERRUPTED: u8 = 130;

/// One line for people, and an exit status for scripts.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) status: u8,
    pub(crate) text: String,
    pub(crate) cause: Cause,
}

/// The causes to which a caller reacts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The agent is at one of its limits, and has not run the command.
    Busy,
    /// The entries don't fit into `map_size`.
    NoRoom,
    /// The agent would accept a publication, but the request has no subject.
    NoSubject,
    Other,
}

pub(crate) type Result<T, E = Failure> = std::result::Result<T, E>;

impl Failure {
    pub(crate) fn new(status: u8, text: impl Into<String>) -> Self {
        Self { status, text: text.into(), cause: Cause::Other }
    }

    pub(crate) fn failed(text: impl Into<String>) -> Self {
        Self::new(FAILED, text)
    }

    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::new(USAGE, text)
    }

    pub(crate) fn unreachable(text: impl Into<String>) -> Self {
        Self::new(UNREACHABLE, text)
    }

    pub(crate) fn because(self, cause: Cause) -> Self {
        Self { cause, ..self }
    }

    /// The same failure in other words.
    pub(crate) fn reworded(self, reword: impl FnOnce(&str) -> String) -> Self {
        Self { text: reword(&self.text), ..self }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::failed(error.to_string())
    }
}

/// The system's words for an error, as a part of a sentence.
pub(crate) fn reason(error: &io::Error) -> String {
    match error.raw_os_error() {
        Some(number) => error.to_string().replace(&format!(" (os error {number})"), "").to_lowercase(),
        None => error.to_string(),
    }
}
