//! TCP: accepts connections, routes them by their first bytes, and opens connections to other nodes.

pub(super) mod accept_loop;
pub mod async_listener;
pub(crate) mod backlog;
pub(super) mod connection_limit;
pub mod dial;
pub mod listener;
pub(super) mod parked;
pub(super) mod sniff;
