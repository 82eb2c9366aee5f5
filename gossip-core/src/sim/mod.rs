//! A deterministic simulator: the real protocol on a virtual network, in virtual time.
//!
//! # Writing a scenario
//!
//! ```
//! use std::time::Duration;
//! use gossip_core::pool::config::PoolConfig;
//! use gossip_core::sim::seed::for_each_seed;
//! use gossip_core::swim::node::State;
//!
//! for_each_seed(1, |world| {
//!     let nodes = world.spawn(5, &PoolConfig::local(1)); // n000 to n004, 10.0.0.1:7946 and up
//!     world.join_all(&nodes); // each joins through the first
//!     world.run_until(Duration::from_secs(10), |world| world.converged());
//!
//!     world.crash(nodes[3]);
//!     world.run_until(Duration::from_secs(60), |world| world.all_see(nodes[3], State::Dead));
//! });
//! ```
//!
//! A test is one call of [`seed::for_each_seed`]. Inside, a [`world::World`] takes
//!
//! - **the scene**: `spawn`, `spawn_with` (an [`app::Script`] for the application), `set_dns`, `set_quality`
//!   of links ([`link::Quality`]), `rule` ([`fabric::Rule`], in force until its guard is dropped),
//!   `after` for what is planned, `spawn_beside` for several pools on one port, `spawn_crowd` for thousands;
//! - **commands**: `join`, `add_seeds`, `leave`, `update`, `send`, `broadcast`, `broadcast_within` (which waits for
//!   room), and any other of the machine through `command` and `task`;
//! - **faults** (`world/faults.rs`): `partition`, `cut`, `cut_one_way`, `isolate`, `block_datagrams`, `limit_datagrams`,
//!   `crash`, `kill`, `restart`, `restart_elsewhere`, `pause`, `resume`;
//! - **time**: `run_for`, `run_until` a condition holds, `run_until_agreed`;
//! - and lets itself be **looked at** (`world/queries.rs`): beliefs, agreement, what applications were
//!   told, how commands ended, a [`report::Report`]. How long something may take is
//!   computed from the tuning ([`bounds`]).
//!
//! `World::spawn_delegate` runs a Rust application's delegate. Other languages use [`guest`].
//!
//! # What is always checked
//!
//! After every event, the simulator checks the affected host (`checks/`): incarnations never decrease and only their
//! owner raises them, no node lists itself as dead, no name moves away from a running process or into another pool,
//! joins and leaves alternate, datagrams fit, queues keep their limits, gauges are right, timers lie in the future, and
//! each task ends once. After time has passed, it checks that no exchange or task is overdue or forgotten. Scenarios
//! don't need to repeat these checks.
//!
//! # One seed
//!
//! A run depends only on its seed and its scenario: there is no clock, thread or iteration over a hash table. Machines,
//! links and applications each have their own child seed. A failure prints the command that repeats it:
//!
//! ```text
//! seed 42, at 17.204000s: n007: goes back: from n003 ... to n003 ...
//! repeat with: GOSSIP_SEED=42 cargo test -p gossip-core --test sim -- --include-ignored --exact failure::a_crashed_node_is_found_by_all
//! ```
//!
//! `GOSSIP_SIM_SEEDS=1000` runs every scenario with the seeds below 1000, `GOSSIP_SIM_FIRST=5000` with those from 5000 on.
//!
//! # How it is built
//!
//! ```text
//!   world/      the API for scenarios: calls, faults, queries
//!     |
//!   host/       one PoolCore, its connections and its application
//!     |   \
//!     |   checks/   the invariants
//!     |
//!   network/    links, virtual TCP, ports, and the queue of future events
//! ```

// The names say what most items are. Comments give reasons, units and sources.
#![allow(missing_docs)]

pub mod app;
pub mod bounds;
mod checks;
pub mod guest;
pub mod host;
mod network;
pub mod protection;
mod random;
pub mod report;
pub mod seed;
pub mod world;

pub use crate::pool::api::request::{Callee, IncomingRequest, Rejection, RequestError, RequestId};
pub use crate::pool::core::BroadcastId;
pub use network::ports::HostId;
pub use network::{fabric, link};
pub use seed::for_each_seed;
pub use world::World;
#[cfg(feature = "net")]
pub use world::delegate::HostHandle;
