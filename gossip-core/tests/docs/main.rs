//! Checks the manual against the source.

mod generated;
mod messages;
mod names;
mod operators;
mod pages;
mod text;
