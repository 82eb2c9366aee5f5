//! Checks the manual against the source.

mod generated;
mod limits;
mod messages;
mod names;
mod pages;
mod text;
