//! The state that the agent shows: members, former members, round trips, topics and events.
//!
//! It belongs to the thread of the routes. The pools queue their events for that thread, so nothing here needs a lock.

pub(crate) mod bus;
mod former;
pub(crate) mod notices;
mod numbers;
pub(crate) mod pool;
pub(crate) mod review;
mod survey;
mod topic_rows;
pub(crate) mod view;
