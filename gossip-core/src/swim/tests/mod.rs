//! Compares the rules with their table, and with recordings of Go memberlist.

mod announcements;
mod scenarios;
pub(super) mod vectors;
