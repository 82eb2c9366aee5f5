//! Servers that print their address, and answer each line of their input with what they have counted.

use std::io::BufRead;
use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use gossip_core::{Framing, PoolConfig};

use crate::measure::{held, stop_counting};
use crate::node;

/// A pool that speaks plain memberlist and may come to know thousands. Of its own accord it does
/// nothing, or gossips only. If a line of input is a number, the answer waits until it lists so many members.
pub(crate) fn quiet_pool(gossip_interval: Duration) {
    let node = node::new("bench");
    let config = PoolConfig {
        framing: Framing::Bare,
        allow_unencrypted: true,
        probe_interval: Duration::ZERO,
        gossip_interval,
        gossip_nodes: 20,
        push_pull_interval: Duration::ZERO,
        ..PoolConfig::lan(1)
    };
    let pool = node.register_pool(config, None).expect("a pool");
    node.start().expect("a start");
    serve(node.local_addr(), |question| {
        if let Ok(members) = question.parse::<usize>() {
            // This wait is timed, and other libraries don't pay for counting their allocations.
            stop_counting();
            while pool.num_members() < members {
                thread::sleep(Duration::from_millis(1));
            }
        }
        let queued = pool.stats().expect("it runs").machine.broadcasts_queued;
        vec![("members", pool.num_members() as u64), ("queued", queued)]
    });
    node.shutdown(Duration::from_secs(5)).expect("an end");
}

/// Tells the address, then what was counted, until the input ends.
pub(crate) fn serve(addr: SocketAddr, counted: impl Fn(&str) -> Vec<(&'static str, u64)>) {
    println!("{{\"addr\": \"{addr}\"}}");
    for question in std::io::stdin().lock().lines().map_while(Result::ok) {
        let mut told = counted(&question);
        told.push(("held", held() as u64));
        let fields: Vec<_> = told.iter().map(|(name, value)| format!("\"{name}\": {value}")).collect();
        println!("{{{}}}", fields.join(", "));
    }
}
