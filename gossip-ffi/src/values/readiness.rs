//! The result of waiting until a node is ready.

use gossip_core::Readiness;

/// How `gossip_pool_wait_ready` has ended.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_readiness_t {
    /// The node has joined another member, and has loaded the shared map if the pool has one.
    GOSSIP_READINESS_JOINED = 1,
    /// The node has no sign of another member. It is the first to start, or can't reach its seeds.
    GOSSIP_READINESS_ALONE = 2,
    /// Other members refuse the node, it hasn't loaded their map, or it lists fewer than `min_members`.
    /// Wait again.
    GOSSIP_READINESS_INCOMPLETE = 3,
}

/// The number in `gossip_readiness_t`.
pub(crate) fn readiness_code(readiness: Readiness) -> i32 {
    match readiness {
        Readiness::Joined => gossip_readiness_t::GOSSIP_READINESS_JOINED as i32,
        Readiness::Alone => gossip_readiness_t::GOSSIP_READINESS_ALONE as i32,
        _ => gossip_readiness_t::GOSSIP_READINESS_INCOMPLETE as i32,
    }
}
