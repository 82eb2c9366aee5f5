//! The sans-I/O machines of one pool, and how to drive them.
//!
//! A [`Machine`](machine::Machine) is one node's membership in one pool, and an [`Exchange`](exchange::Exchange) is one
//! of its TCP connections. Neither has a socket, clock, thread or lock: they take time, randomness and bytes as
//! arguments, and return what must be done. The runtime and the simulator are two hosts of the same machines.
//! The rules that both add, such as broadcasts that wait for room, are in `pool/core`.
//!
//! # The contract
//!
//! > After every `handle_*` and every command, drain `poll_transmit` and `poll_action`
//! > until both are `None`; then read `poll_timeout`, and call `handle_timeout` no earlier
//! > than that. Nothing else is required.
//!
//! ```text
//!  1. something arrives        handle_packet · handle_exchange · handle_reply · handle_verdict · handle_relabelled · accept · a command
//!     or time passes           handle_timeout
//!  2. send the datagrams       while let Some(to) = poll_transmit(now, &mut buffer) { .. }
//!  3. perform the actions      while let Some(action) = poll_action() { .. }
//!     repeat 2 and 3 until both have nothing left
//!  4. sleep until              poll_timeout()
//! ```
//!
//! When an exchange has ended or is dropped, the host passes its [`Traffic`](exchange::traffic::Traffic) to
//! `handle_traffic`, which only counts it. The host calls `handle_verdict` once for each `Deliver`, as soon as the
//! application has accepted or refused the message. If it can't serve another connection, it calls `make_room`.
//!
//! The host also answers every `Resolve` with `set_seeds`, and every `Relabel` with `handle_relabelled`. The machine
//! promises:
//!
//! - `now` may stand still. An earlier time counts as the latest one seen.
//! - After `handle_timeout(now)` and a drain, `poll_timeout` is later than `now`.
//! - Invalid input from the network changes nothing except a counter.
//! - Every `Ask` is settled exactly once, by a reply or at its deadline.
//! - Every `TaskId` gets exactly one `Done`.
//! - A datagram that changes nothing allocates nothing.

#![cfg_attr(
    not(test),
    deny(clippy::expect_used, clippy::indexing_slicing, clippy::panic, clippy::unwrap_used)
)]

pub mod api;
mod context;
#[cfg(any(feature = "net", feature = "sim"))]
#[cfg_attr(doc, doc(hidden))]
pub mod core;
pub mod exchange;
#[cfg_attr(doc, doc(hidden))]
pub mod fuzz;
pub mod machine;
mod parts;
#[cfg_attr(doc, doc(hidden))]
pub mod samples;

// Released programs use these paths.
pub use api::{action, config, diagnosis, error, joined, metric_label, migration, settings as keys, stats};
pub use exchange::own_state;
