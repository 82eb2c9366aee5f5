//! libgossip: the C ABI over `gossip-core`.
//!
//! `include/gossip/gossip.h` is generated from this crate. Its introduction comes from `cbindgen.toml`, its headings
//! from `tests/header/groups.rs`, and the text of each declaration from a doc comment here.
//!
//! Each folder uses only the folders below it in this table, which `tests/layers.rs` checks:
//!
//! | folder | contains |
//! | --- | --- |
//! | [`calls`] | nodes, pools, queues and listeners, and the calls on them |
//! | [`values`] | objects that the library returns (members, events, reports), with their getters |
//! | [`boundary`] | statuses and failures, the conversion of arguments, and the guards in `entry.rs` |
//!
//! A handle is passed as `Option<&T>`, as `Option<&mut T>` if the caller needs exclusive access, and as
//! `Option<Box<T>>` if it is freed. An out-parameter is an `Option<&mut MaybeUninit<T>>`. NULL is `None`, so handles
//! need no unsafe code, and `const` in the header means thread-safe. Only strings, bytes and arrays are raw pointers.
//! "The header's rule" in a safety comment refers to the conventions at the top of `gossip.h`.

// The Rust names are the C names, so one search finds both.
#![allow(non_camel_case_types)]
// The top of the header states the caller's obligations once for all functions.
#![allow(clippy::missing_safety_doc)]
#![deny(unsafe_op_in_unsafe_fn)]

pub mod boundary;
pub mod calls;
pub mod values;
