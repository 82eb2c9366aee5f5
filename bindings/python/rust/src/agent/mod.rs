//! The JSON that the agent sends for entries and publications. Python would need several objects for each of them.

pub(crate) mod entries;
mod json;
pub(crate) mod publications;
