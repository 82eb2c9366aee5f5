//! Chooses this node's addresses, and resolves those of others.

pub mod advertise;
pub(super) mod dns;
pub mod resolve;
pub mod source;
pub(super) mod srv;
