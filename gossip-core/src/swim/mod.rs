//! Membership rules on typed messages: SWIM with Lifeguard, compatible with memberlist.
//!
//! Every node has a table of all nodes (the [`roster`]). In each probe interval it pings one of them, in
//! random order (`probe`). If no ack comes in time, a few other members ping it too (`responses`), and a
//! stream is tried. A node that no ping reaches becomes *suspect*, and that is gossiped (`transitions`). It
//! then raises its *incarnation* and announces that it is alive (`alive`), which ends the suspicion
//! everywhere. A suspect that does not do so until a timeout is dead.
//!
//! Gossip sends each message a number of times that grows with the logarithm of the pool's size, the
//! newest first ([`broadcast`]). Pings and acks carry messages, too. Random gossip can miss a node, so
//! nodes also exchange their whole states now and then, and soon after a join (`push_pull`).
//!
//! Lifeguard keeps *slow* nodes from suspecting healthy ones: a node whose own probes fail probes more
//! slowly ([`awareness`]), and a suspicion lasts long unless several nodes confirm it (`suspicions::timeout`).
//!
//! `MEMBERSHIP.md` numbers the rules. These go beyond memberlist:
//! - A node notifies every member when its record changes (`own_changes`, `notifications`), and when it leaves (`goodbye`).
//! - In a large pool, members don't gossip what a node has told all of them (`quiet_updates`).
//!   If they lack CPU time, they try less and wait longer (`starvation`).
//! - A node that gets no answer from any member gossips no suspicions (`contact`).
//! - A failed probe makes a node ping more members, because they may have failed too (`sweep`).
//! - A node confirms the suspicion of a member that it doesn't list (`unlisted`).
//! - A member that only others report as dead is pinged first (`reports`).
//! - A node that only others report is pinged before it becomes a member (`pending`).
//! - A name may move to another address once the known one does not answer (`takeover`, `address_check`).
//! - A node ignores updates that are meant for the former owner of its address (`receivers`).
//! - A member that restarts before it is missed is reported (`boot_ids`, `classify`, `restart`).
//! - The evidence about each member is stored (`evidence`) and explained (`explanation`).
//!
//! [`swim`] contains the shared state. Each folder is a part with private state and its rules. All pings are in one
//! table (`pings`, `acks`).
//!
//! The rules return datagrams and requests as values ([`effect`]). Nothing here
//! reads a clock, uses the system's randomness, or sends a byte.

#![cfg_attr(
    not(test),
    deny(clippy::expect_used, clippy::indexing_slicing, clippy::panic, clippy::unwrap_used)
)]

mod arrivals;
#[cfg_attr(doc, doc(hidden))]
pub mod awareness;
mod boot_ids;
#[cfg_attr(doc, doc(hidden))]
pub mod broadcast;
#[cfg_attr(doc, doc(hidden))]
pub mod counters;
#[cfg_attr(doc, doc(hidden))]
pub mod diagnosis;
#[cfg_attr(doc, doc(hidden))]
pub mod effect;
mod large_pool;
pub mod node;
mod notifications;
mod own;
mod pings;
#[cfg(feature = "sim")]
mod preload;
mod probes;
#[cfg_attr(doc, doc(hidden))]
pub mod roster;
#[cfg_attr(doc, doc(hidden))]
pub mod scale;
#[cfg_attr(doc, doc(hidden))]
pub mod suspicions;
#[allow(clippy::module_inception)]
#[cfg_attr(doc, doc(hidden))]
pub mod swim;
#[cfg_attr(doc, doc(hidden))]
pub mod timers;
#[cfg_attr(doc, doc(hidden))]
pub mod topics;
#[cfg_attr(doc, doc(hidden))]
pub mod tuning;
#[cfg_attr(doc, doc(hidden))]
pub mod updates;

#[cfg(test)]
mod tests;

pub(crate) use arrivals::open_checks::OpenChecks;
pub(crate) use own::LeaveStage;
