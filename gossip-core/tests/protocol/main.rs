//! The machines and decoders by themselves, without sockets.

mod acknowledged;
mod broadcast_queue;
mod config_keys;
mod config_values;
mod exchange;
mod fuzz_seeds;
mod golden;
mod machine_fuzz;
mod map_file;
mod map_journal;
mod migration_steps;
mod pool_config;
mod rendezvous;
mod roll_file;
mod roundtrip;
mod routing;
