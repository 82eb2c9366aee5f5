//! The runtime: tasks, threads and handles over the machines and the port.
//!
//! `ARCHITECTURE.md` shows how the tasks and threads work together.
//!
//! | folder | contents |
//! | --- | --- |
//! | `handles` | the public types: `Gossip`, `Pool` and their async forms |
//! | `worker` | `connect`, and what only a worker has: its ports, its name and its further pools. Also the generated key, which every pool without a key gets |
//! | `node` | the state behind the handles, from start to shutdown |
//! | `driver` | the task that owns a pool's machine, and the tasks for its TCP connections |
//! | `events` | event queues, delegates and callbacks |
//! | `threads` | network and callback threads; blocking, interrupts and deadlock detection |
//! | `key_file` | the file in which a pool keeps its keys |
//! | `map_file` | the file in which a pool keeps its shared map |
//! | `log`, `metrics` | log sinks and the Prometheus text |
//!
//! Only `clock` and `entropy` ask the operating system for the time and for random numbers.

mod access_list;
pub mod buffers;
pub mod call;
mod clock;
pub mod config;
mod driver;
mod entropy;
pub mod error;
pub mod events;
pub(crate) mod handles;
pub mod key_file;
pub mod log;
pub mod map_file;
pub mod metrics;
mod node;
mod opening;
pub mod stats;
pub(crate) mod threads;
pub mod view;
pub mod worker;

pub use events::{delegate, responder::set_own_handler};
pub use handles::{dial, gossip, map::BatchProgress, pool, publications::NewSubscription};
pub use node::outcome::OutcomeReader;
