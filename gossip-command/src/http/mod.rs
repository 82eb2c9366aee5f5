//! HTTP for a hostile network: hyper with one request for each connection, limits on everything, and the access rules.

pub(crate) mod access;
mod exchange;
mod head;
pub(crate) mod messages;
pub(crate) mod server;
pub(crate) mod wire;
