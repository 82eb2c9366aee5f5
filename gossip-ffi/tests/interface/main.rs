//! The header, the exported symbols, and the examples and pages that describe them.

mod c_examples;
mod connect_examples;
#[path = "../support/daemon.rs"]
mod daemon;
mod exports;
mod header;
mod layers;
mod layout;
mod manual;
#[path = "../support/mod.rs"]
mod support;
mod third_party;
