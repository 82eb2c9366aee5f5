//! What this node says about itself: announcements, refutations and its leave.

mod announce;
mod leave;

use std::sync::Arc;

use crate::swim::node::Node;

#[derive(Debug, Default)]
pub(super) struct Presence {
    /// The highest incarnation this node has given itself.
    incarnation: u32,
    has_left: bool,
    /// Nodes that have not been notified of the leave. The live members are at the end, and are notified first.
    unaware: Vec<Arc<Node>>,
    /// Every member has acknowledged the leave, or doesn't respond.
    is_leave_known: bool,
}
