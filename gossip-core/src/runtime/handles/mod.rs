//! The types that applications hold. They send commands to a driver and wait for its replies.
//!
//! `pool` defines `Pool` and `AsyncPool`; `joining`, `messages`, `requests`, `publications`, `keys` and `map` add the functions for their subjects.
//! `operation` begins any of them without waiting.

#[macro_use]
mod forms;

mod all_metrics;
pub(crate) mod async_gossip;
pub mod dial;
pub mod gossip;
mod handler_threads;
mod joining;
mod keys;
pub(crate) mod map;
mod messages;
pub(crate) mod operation;
pub mod pool;
pub(crate) mod publications;
mod queued_calls;
pub(crate) mod recipient;
mod reports;
pub(crate) mod requests;
mod services;
mod unreachable;
