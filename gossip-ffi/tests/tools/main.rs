//! The tests that need another tool, or another build of the library.

mod abi;
mod panics;
#[path = "../support/mod.rs"]
mod support;
