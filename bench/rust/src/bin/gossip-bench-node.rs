//! `gossip-bench-node node NAME [encrypted]` runs one node until standard input ends.
//! `cases/processes.py` describes the dialogue.
//!
//! Like the peers, it is a program of its own: the other benchmarks and the simulator would add to its private memory.

#[path = "../node.rs"]
mod node;

use std::io::stdin;
use std::time::Duration;

use gossip_core::{Key, Keyring, PoolConfig};

const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

fn main() {
    let name = std::env::args().nth(2).expect("usage: gossip-bench-node node NAME [encrypted]");
    let mut config = PoolConfig { allow_unencrypted: true, ..PoolConfig::lan(1) };
    if std::env::args().nth(3).is_some_and(|option| option == "encrypted") {
        config.keyring = Keyring::new([], Key::new(&[7; 32]).ok()).expect("the key is valid");
    }
    let (node, pool) = node::start(&name, config);
    println!("{{\"addr\": \"{}\"}}", node.local_addr());
    for seed in stdin().lines().map_while(Result::ok) {
        if !seed.is_empty() {
            // The harness sees a failure in the number of members, and asks again.
            let _ = pool.join(&[seed], JOIN_TIMEOUT);
        }
        println!("{{\"members\": {}}}", pool.num_members());
    }
}
