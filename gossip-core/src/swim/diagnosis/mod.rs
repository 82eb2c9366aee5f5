//! Evidence about members, explanations of their states, and warnings for operators.

pub mod evidence;
pub mod explanation;
pub(super) mod observe;
mod reachability;
pub mod unreachable;
pub(super) mod warnings;
