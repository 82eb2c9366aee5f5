//! Reliable messages without a link, in both directions.
//!
//! They go to Go nodes, to non-members, and to releases that have no links. Each message has a connection to itself
//! until it is acknowledged, so they can arrive in any order. All other messages use `parts/links`.

mod receipts;
pub(crate) mod receiving;
pub(crate) mod sending;
mod turns;
mod unproven;
