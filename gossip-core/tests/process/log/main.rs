//! A node's log: what its sink gets, what a sink may do, what it cannot break, and what is
//! worth a warning.

mod reserved_byte;
mod sinks;
mod support;
mod warnings;
