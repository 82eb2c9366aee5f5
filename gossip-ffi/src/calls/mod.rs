//! Nodes, pools, queues and listeners, and the calls on them.

pub mod asynchronous;
pub mod callbacks;
pub mod config;
pub mod delegate;
pub mod diagnose;
pub mod dial;
pub mod interrupt;
pub mod join;
pub mod keyring;
pub mod labels;
pub mod listener;
pub mod listeners;
pub mod log;
pub mod map;
pub mod migration;
pub mod node;
pub mod open;
pub mod packets;
pub mod pool;
pub mod pool_config;
pub mod queue;
pub mod requests;
pub mod send;
pub mod services;
pub mod sockets;
pub mod stats;
