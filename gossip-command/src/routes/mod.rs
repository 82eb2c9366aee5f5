//! The function from a request to a response. The agent serves it over HTTP, and a command with `--app` calls it directly.

mod calls;
mod control;
pub(crate) mod entrance;
mod entries;
mod fields;
mod forgetting;
pub(crate) mod key_files;
mod keys;
mod map_commands;
mod pages;
mod publications;
mod reading;
mod rotation;
pub(crate) mod shared;
