//! A deterministic simulator: the real protocol on a virtual network, in virtual time.
//!
//! # Writing a scenario
//!
//! ```
//! use std::time::Duration;
//! use gossip_core::PoolConfig;
//! use gossip_core::sim::seed::for_each_seed;
//! use gossip_core::State;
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
//! A test is one call of [`seed::for_each_seed`], which passes it a [`world::World`]. Its functions are in five groups:
//!
//! - **Setup**: `spawn`, `spawn_with` (an [`app::Script`] for the application), `spawn_beside` (several pools on one
//!   port), `spawn_crowd` (thousands of nodes), `spawn_workers`, `set_user`, `set_key_file`, `set_dns`, `set_balancer`,
//!   `set_quality` ([`link::Quality`]), `rule` (a
//!   [`fabric::Rule`], until its guard is dropped) and `after` (schedules an action).
//! - **Commands**: `join`, `add_seeds`, `leave`, `update`, `send`, `broadcast` and `broadcast_within` (which waits for
//!   room). `command` and `task` run any other command of the machine.
//! - **Faults**: `partition`, `cut`, `cut_one_way`, `isolate`, `block_datagrams`, `limit_datagrams`, `crash`, `kill`,
//!   `shut_down`, `restart`, `restart_elsewhere`, `restart_with`, `pause`, `resume`, `set_disk` and `set_map_file`.
//! - **Time**: `run_for`, `run_until` and `run_until_agreed`. [`bounds`] computes deadlines from the configuration.
//! - **Queries**: `state`, `converged`, `agreed`, `app` (the events of an application), `outcome` (the result of a
//!   command) and `report` (a [`report::Report`]).
//!
//! `World::spawn_delegate` runs a Rust application's delegate. Other languages use [`guest`].
//!
//! # Invariants
//!
//! After every event, the simulator checks the affected node (`checks/`): incarnations never decrease and only their
//! owner raises them, no node lists itself as dead, no name moves away from a running process or into another pool,
//! joins and leaves alternate, datagrams fit, queues keep their limits, gauges are right, timers lie in the future, and
//! each task ends once. After time has passed, it checks that no exchange or task is overdue or forgotten. Scenarios
//! don't need to repeat these checks.
//!
//! # Repeating a run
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
//! `GOSSIP_SIM_LOG=debug`, or another level, prints the library's log with the simulated time and the node. It doesn't
//! change the run. Use it with `GOSSIP_SEED` and `--nocapture`.
//!
//! At any level, the log also has a line `world ended` with the hash of all events of each world. A change that only moves
//! code must keep these lines.
//!
//! # Structure
//!
//! ```text
//!   world/      the API for scenarios: calls, faults, queries
//!     |
//!   node/       one machine, its connections and its application
//!     |   \
//!     |   checks/   the invariants
//!     |
//!   network/    links, virtual TCP, ports, and the queue of future events
//! ```

pub mod app;
pub mod bounds;
mod checks;
pub mod guest;
mod load;
mod log;
mod network;
mod node;
pub mod protection;
mod random;
pub mod report;
pub mod seed;
pub mod world;

pub use crate::base::ids::BroadcastId;
pub use crate::pool::api::publication::SubscriptionId;
pub use crate::pool::api::request::{Callee, IncomingRequest, Rejection, RequestError, RequestId};
pub use network::balancer::Balancing;
pub use network::ports::HostId;
pub use network::{fabric, link};
pub use node::Disk;
pub use node::publications::{Received, SubscriptionCounts};
pub use node::turn::TURN_TIME_MAX;
pub use seed::for_each_seed;
pub use world::World;
pub use world::delegate::HostHandle;
pub use world::workers::DiskImage;
