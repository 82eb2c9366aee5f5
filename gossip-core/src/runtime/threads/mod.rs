//! The threads of a node, and how application threads wait for them.

pub(crate) mod callers;
pub(crate) mod group;
pub(crate) mod interrupt;
pub(crate) mod network;
pub(crate) mod serial_queue;
pub(crate) mod wait_group;
pub(crate) mod workers;
