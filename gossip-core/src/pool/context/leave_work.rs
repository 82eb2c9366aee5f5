//! What the parts know of a leave, and what they answer when it asks whether it may go on. `machine/leave.rs` explains
//! the rule.

use super::Context;

/// The work that a part has left in the present stage of a leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaveWork {
    Done,
    /// The leave waits for it, but succeeds without it when the timeout expires.
    WorthWaiting,
    /// The leave waits for it, and fails without it.
    Required,
    /// The leave fails, and waiting wouldn't help.
    Lost,
}

impl Context {
    /// Whether a leave waits for the handlers of accepted requests.
    pub(crate) fn is_finishing(&self) -> bool {
        self.is_finishing
    }

    pub(crate) fn set_finishing(&mut self, is_finishing: bool) {
        self.is_finishing = is_finishing;
        self.servers.set_last_resort(is_finishing.then(|| self.swim.name()));
    }

    /// Whether the node keeps its map up to date, and lets the program write, broadcast and change its metadata.
    pub(crate) fn is_full_member(&self) -> bool {
        !self.swim.has_left() || self.is_finishing
    }
}

impl LeaveWork {
    pub(crate) fn required_if(is_open: bool) -> Self {
        if is_open { Self::Required } else { Self::Done }
    }
}
