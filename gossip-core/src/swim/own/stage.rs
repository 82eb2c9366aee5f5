//! The stages of this node's leave. `pool/machine/leave.rs` decides when each ends.

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum LeaveStage {
    #[default]
    Member,
    /// The node accepts no new work and delivers its data. The members still list it, and it refutes reports of its
    /// leave.
    Delivering,
    /// The node has announced its leave. It keeps responding.
    Announced,
}

impl LeaveStage {
    /// A join makes the node a member again, at any stage.
    pub(super) fn may_precede(self, next: Self) -> bool {
        matches!(
            (self, next),
            (Self::Member, Self::Delivering) | (Self::Delivering, Self::Announced) | (_, Self::Member)
        )
    }
}
