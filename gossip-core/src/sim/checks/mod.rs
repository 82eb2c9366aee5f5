//! The invariants that the simulator checks after every event.

pub(crate) mod map;
pub(crate) mod members;
pub(crate) mod summary;
