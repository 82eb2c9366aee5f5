//! Clusters of Rust nodes and real Go peers.
//!
//! A test builds a Go program, starts peers from it, sends them commands and waits for their events.
//!
//! ```no_run
//! use gossip_interop::{Release, memberlist_or_skip};
//!
//! let Some(go) = memberlist_or_skip(Release::V0_7) else { return };
//! let alice = go.peer("alice").meta("first").start();
//! let bob = go.peer("bob").start();
//!
//! bob.join(alice.addr());
//! assert_eq!(bob.wait_member("alice").meta, "first");
//! bob.send("alice", "hello");
//! alice.wait_message("hello");
//! ```
//!
//! A wait also finds events that arrived earlier, so the order of waits doesn't matter. After [`DEADLINE`] it panics
//! with all events. The programs and their commands are in `go/peer`. A peer is killed when its last handle is dropped.

mod event;
mod inbox;
mod launch;
mod node;
mod peer;
mod process;
mod program;
mod rust_node;
mod serve;

use std::time::Duration;

pub use event::{Event, Member};
pub use gossip_testing::eventually;
pub use launch::Launch;
pub use node::{Node, know, meet, talk};
pub use peer::Peer;
pub use program::{Program, Release, euforia_or_skip, memberlist_or_skip};
/// The name under which `former/main.rs` uses this crate and its released versions.
#[doc(hidden)]
pub use rust_node::RustNode as Ours;
pub use rust_node::{RustNode, bare, key, keyring, labelled, own_address, pool, prefixed};
pub use serve::{http_get, say, serve_echo, serve_http};

/// The limit of every wait for an event. It is long enough for a busy machine, and only a failing test reaches it.
pub const DEADLINE: Duration = Duration::from_secs(30);
