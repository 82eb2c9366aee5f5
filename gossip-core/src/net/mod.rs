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

mod accept_loop;
pub mod advertise;
pub mod async_listener;
pub mod async_packets;
mod backoff;
pub mod bind;
pub mod buffers;
pub mod clock;
mod coalescing;
mod connection_limit;
pub mod dial;
mod dns;
pub mod error;
pub(crate) mod forward;
pub mod inbound;
pub mod inherited;
pub mod listener;
pub(crate) mod monitor;
pub mod owners;
pub mod packets;
mod pktinfo;
pub mod pool_inbox;
pub mod port;
pub mod queue;
pub(crate) mod readable;
mod ready_fd;
pub mod resolve;
pub mod scope;
mod sniff;
pub mod source;
mod srv;
pub mod stats;
mod successor;
pub(crate) mod timer_fd;
pub mod udp;
