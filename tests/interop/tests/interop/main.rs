//! Clusters with Go programs. `../../README.md` says what each file tests.

mod chat;
mod crashes;
mod delegates;
mod doctor;
mod euforia;
mod heal;
mod layers;
mod manual_migration;
mod map;
mod memberlist;
mod migrate;
mod one_port;
mod peers;
mod relay;
mod reliable;
#[path = "../../../../gossip-ffi/tests/support/mod.rs"]
mod support;
