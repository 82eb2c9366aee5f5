//! Reliable messages, in both directions.

mod receipts;
pub(crate) mod receiving;
pub(crate) mod sending;
mod turns;
mod unproven;
