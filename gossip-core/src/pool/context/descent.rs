//! How a pool relates to the other pools of its node.

use super::Context;

/// Whether the settings of a pool come from another pool of its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Descent {
    /// They don't.
    Unrelated,
    /// It comes from the `further_pool` of a pool whose settings have neither seeds nor minimums. It begins to follow that
    /// pool if both are joining.
    Further,
    /// It comes from `further_pool`, and isn't ready before the driver has called `Machine::follow_release`.
    Follows,
}

impl Context {
    /// Other processes of the application may lack such a pool.
    pub(crate) fn is_further_pool(&self) -> bool {
        self.descent != Descent::Unrelated
    }

    pub(crate) fn follows_first_pool(&self) -> bool {
        self.descent == Descent::Follows
    }
}
