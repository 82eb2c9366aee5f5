//! Migrations of the whole pool: to another key, to encryption, to another label.
//!
//! [`coordinator`] runs on the node that started the migration, and asks every member for each step. [`participant`]
//! takes the steps, on every node.

pub(crate) mod coordinator;
pub(crate) mod participant;
mod stage;
