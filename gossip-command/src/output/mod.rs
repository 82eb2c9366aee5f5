//! Lines and tables for terminals and logs, and files.

pub(crate) mod characters;
pub(crate) mod event_log;
pub(crate) mod events;
pub(crate) mod files;
pub(crate) mod stdout;
pub(crate) mod table;
pub(crate) mod terminal;
mod whole_lines;
