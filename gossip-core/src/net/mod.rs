//! Sockets: one TCP and UDP port, shared by pools and listeners.
//!
//! ```text
//!   UDP socket ---- PacketLoop --+--> inbox of a pool (bounded)        --> its driver
//!                    classifies  +--> inbox of the packet receiver     --> application
//!
//!   TCP socket ---- AcceptLoop --+--> Sniffer, one task a connection --+--> inbox of a pool
//!                    only accepts     peeks until the owner is known   +--> backlog of a listener
//!                                     or sniff_timeout has passed
//! ```
//!
//! No loop waits for a queue. If a queue is full, the datagram is dropped or the connection is closed, and
//! counted ([`stats::PortStats`]). So a stalled pool or listener loses only its own traffic. The routes are one
//! immutable table that the loops read without a lock.
//!
//! [`port::Port`] connects the parts, and [`scope::Scope`] selects the log of its tasks. This folder routes by first
//! bytes (`mux/`) and knows nothing about members.

pub mod address;
mod backoff;
pub mod bind;
pub mod error;
pub(crate) mod failure;
pub(crate) mod forward;
pub mod inbound;
pub mod inherited;
mod loops;
mod met;
pub mod port;
pub mod port_routes;
pub mod scope;
pub mod stats;
pub mod tcp;
pub mod udp;
pub mod wait;
pub(crate) mod worker;
