//! Compares the rules with recordings of Go memberlist.

mod scenarios;
pub(super) mod vectors;
