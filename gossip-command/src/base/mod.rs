//! What all other folders use.

pub(crate) mod failure;
pub(crate) mod json;
pub(crate) mod random;
pub(crate) mod signals;
pub(crate) mod tasks;
pub(crate) mod text;
pub(crate) mod threads;
pub(crate) mod time;
