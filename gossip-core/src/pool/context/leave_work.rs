//! What a part answers when a leave asks whether it may go on. `machine/leave.rs` explains the rule.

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

impl LeaveWork {
    pub(crate) fn required_if(is_open: bool) -> Self {
        if is_open { Self::Required } else { Self::Done }
    }
}
