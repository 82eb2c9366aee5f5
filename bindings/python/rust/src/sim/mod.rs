//! The core's simulator, for `gossip.testing`.

pub(crate) mod call;
mod events;
pub(crate) mod pool;
mod samples;
pub(crate) mod simulation;
mod values;
mod world;
