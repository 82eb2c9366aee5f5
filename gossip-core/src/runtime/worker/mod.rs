//! Workers: nodes with `worker_ports`, which share their settings with the other processes of an application.
//!
//! `connect` opens one. The other files have the steps that `node` adds when it starts a worker.

pub mod connect;
pub(super) mod further_pools;
pub(super) mod hairpin;
mod key_owner;
pub mod name;
pub(super) mod ports;
pub(super) mod refusal;
pub(super) mod seed_port_holder;
pub(super) mod user_key;
