//! Chooses this node's addresses, and resolves those of others.

pub mod advertise;
pub(super) mod dns;
mod name_server;
pub(crate) mod ranking;
mod resolv_conf;
pub mod resolve;
pub mod source;
pub(super) mod srv;
mod stagger;
