//! Routes a connection or datagram to its *owner*, a pool or listener, by its first bytes.
//!
//! ```text
//!             first bytes            owner                     bytes it receives
//!             FE pp                  pool pp                   those after FE pp
//!  from the   a registered id        its listener (TCP only)   those after the id
//!  network    F4 len label           the pool of that label    all
//!             like a memberlist      the bare pool             all
//!             message
//!             a listener's prefix    that listener (TCP only)  all
//!             anything else          native listener (TCP),    all
//!                                    packet receiver (UDP)
//! ```
//!
//! `WIRE.md` has the complete table. `net/` has the sockets and queues.

#![cfg_attr(
    not(test),
    deny(clippy::expect_used, clippy::indexing_slicing, clippy::panic, clippy::unwrap_used)
)]

#[cfg_attr(doc, doc(hidden))]
pub mod foreign;
#[cfg_attr(doc, doc(hidden))]
pub mod fuzz;
#[cfg_attr(doc, doc(hidden))]
pub mod listener;
#[cfg_attr(doc, doc(hidden))]
pub mod opening;
#[cfg_attr(doc, doc(hidden))]
pub mod prefix;
#[cfg_attr(doc, doc(hidden))]
pub mod proxy_protocol;
#[cfg_attr(doc, doc(hidden))]
pub mod routes;
pub(crate) mod trie;
