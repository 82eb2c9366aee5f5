//! The running agent.

pub(crate) mod agent;
pub(crate) mod check;
mod log;
mod metrics;
mod node;
mod readiness;
mod reload;
mod sockets;
pub(crate) mod stop;
mod systemd;
