//! The headers, the exported symbols, and the pages that describe them.

mod cpp_header;
mod exports;
mod header;
mod layers;
mod layout;
mod manual;
#[path = "../support/mod.rs"]
mod support;
mod third_party;
