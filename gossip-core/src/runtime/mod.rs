//! The runtime: tasks, threads and handles over the machines and the port.
//!
//! ```text
//!            UDP --- receive loop --+--> inbox pool 0 --> driver 0 (Machine) --+
//!                                   +--> inbox pool 1 --> driver 1 (Machine) --+--> UDP, never waiting
//!                                   +--> packet receiver (application)
//!            TCP --- accept loop ---+--> pool's queue --> connection task (Exchange) <--> driver
//!                                   +--> listener (application)
//!
//!   application's threads                                     gossip-io-N         gossip-cb-N
//!   Pool::join, leave, ... --command--> control --> driver --emit/ask--> callbacks --> Delegate
//!        ^--- reply channel ------------------------'  |  |                     '-- reply --> control
//!   Pool::members          <--------- View (arc-swap) -'  |
//!   Events::take           <--------- event queues -------'
//! ```
//!
//! Each pool has one driver task, which owns its machine, so a machine is never shared or locked. Datagrams and
//! connections may be dropped, and arrive through bounded queues. All other inputs arrive through `control`, which is
//! limited by the open requests of the machine and the application. Each TCP connection has its own task, because
//! decoding a large message takes long. Callbacks run on separate threads, in order for each pool.
//!
//! Functions that wait are futures: they send a command and await its reply. The blocking functions block on these
//! futures. When a driver ends, it drops its reply channels, and the waiting callers get `Closed`.
//!
//! | folder | contents |
//! | --- | --- |
//! | `handles` | the public types: `Gossip`, `Pool` and their async forms |
//! | `node` | the state behind the handles, from start to shutdown |
//! | `driver` | the task that owns a pool's machine, and the tasks for its TCP connections |
//! | `events` | event queues, delegates and callbacks |
//! | `threads` | network and callback threads; blocking, interrupts and deadlock detection |
//! | `key_file` | the file in which a pool keeps its keys |
//! | `log`, `metrics` | log sinks and the Prometheus text |
//!
//! Only `clock` and `entropy` ask the operating system for the time and for random numbers.

pub mod call;
mod clock;
pub mod config;
mod driver;
mod entropy;
pub mod error;
pub mod events;
pub(crate) mod handles;
mod key_file;
pub mod log;
pub mod metrics;
mod node;
pub mod stats;
pub(crate) mod threads;
pub mod view;

pub use events::delegate;
pub use handles::{dial, gossip, pool};
pub use node::outcome::OutcomeReader;
