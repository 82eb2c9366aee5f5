//! A node with the default configuration.

use std::net::Ipv4Addr;

use gossip_core::{Config, Gossip, Pool, PoolConfig};

/// Creates a node on a free loopback port.
pub(crate) fn new(name: &str) -> Gossip {
    let config = Config {
        name: name.to_owned(),
        bind_addr: vec![Ipv4Addr::LOCALHOST.into()],
        bind_port: 0,
        ..Config::default()
    };
    Gossip::new(config).expect("a node")
}

/// Starts such a node with one pool.
pub(crate) fn start(name: &str, pool: PoolConfig) -> (Gossip, Pool) {
    let node = new(name);
    let pool = node.register_pool(pool, None).expect("a pool");
    node.start().expect("a start");
    (node, pool)
}
