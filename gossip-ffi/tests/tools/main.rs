//! The tests that need other tools and libraries, or another build of the library.

mod abi;
#[path = "../support/daemon.rs"]
mod daemon;
mod loops;
mod panics;
mod sanitizers;
#[path = "../support/mod.rs"]
mod support;
