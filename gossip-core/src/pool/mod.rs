//! The sans-I/O machines of one pool, and how to drive them.
//!
//! A [`Machine`](machine::Machine) is one node's membership in one pool, and an [`Exchange`](exchange::Exchange) is one
//! of its TCP connections. Neither has a socket, clock, thread or lock: they take time, randomness and bytes as
//! arguments, and return what must be done. The runtime and the simulator are two drivers of the same machines.
//!
//! # The contract
//!
//! [`Machine`](machine::Machine) lists what a driver must do, and what the machine promises in return.

#![cfg_attr(
    not(test),
    deny(clippy::expect_used, clippy::indexing_slicing, clippy::panic, clippy::unwrap_used)
)]

pub mod api;
mod context;
pub mod exchange;
#[cfg_attr(doc, doc(hidden))]
pub mod fuzz;
pub mod machine;
pub(crate) mod parts;
#[cfg_attr(doc, doc(hidden))]
pub mod samples;
