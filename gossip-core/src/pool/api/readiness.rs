//! The result of waiting until a node is ready.

use crate::pool::api::action::Outcome;

/// How far a node has got with its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Readiness {
    /// The node has joined another member, and has loaded the shared map if the pool has one.
    Joined,
    /// The node has found no sign of another member. It is the first to start, or it can't reach its seeds.
    Alone,
    /// There are other members, but they refuse the node, or it hasn't loaded their map. Wait again before you serve.
    Incomplete,
}

impl Readiness {
    /// Reads the outcome of a wait for readiness. `None` if it was cancelled.
    pub fn of(outcome: &Outcome) -> Option<Self> {
        match outcome {
            Outcome::Join(report) if report.reached.is_empty() => Some(Self::Alone),
            Outcome::Join(_) => Some(Self::Joined),
            Outcome::TimedOut => Some(Self::Incomplete),
            _ => None,
        }
    }

    /// `joined`, `alone` or `incomplete`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Joined => "joined",
            Self::Alone => "alone",
            Self::Incomplete => "incomplete",
        }
    }
}
