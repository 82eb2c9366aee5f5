//! The simulated network: links, virtual TCP, ports, name servers, and the queue of future events.

pub(crate) mod balancer;
pub(crate) mod dns;
pub(crate) mod event_queue;
pub mod fabric;
pub mod link;
pub(crate) mod ports;
pub(crate) mod stream;
mod tcp;
