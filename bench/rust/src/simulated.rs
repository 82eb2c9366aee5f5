//! Pools of sizes that don't fit this machine, in the simulator: what the machines of their
//! nodes compute and send while nothing happens.

use std::time::Duration;

use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;
use gossip_core::{Key, Keyring, PoolConfig};

use crate::measure::{Since, tell};

/// How long pings are measured.
const SPAN: Duration = Duration::from_secs(20);

/// Push/pulls that are measured, about: those of a large pool take long.
const EXCHANGES: f64 = 300.0;

/// A pool of `count` nodes with the preset `lan` or `wan`, encrypted or not.
///
/// Pings are measured in a pool without push/pulls, and these for themselves: in a large pool each node has
/// one in several minutes.
pub(crate) fn run(count: usize, preset: &str, encrypted: bool) {
    let keyring = match encrypted {
        true => Keyring::new([], Key::new(&[7; 32]).ok()).unwrap(),
        false => Keyring::default(),
    };
    let config = if preset == "wan" { PoolConfig::wan(1) } else { PoolConfig::lan(1) };
    let config = PoolConfig { keyring, ..config };
    let interval = config.push_pull_interval;

    let pings = Sent::by(count, &PoolConfig { push_pull_interval: Duration::ZERO, ..config.clone() }, SPAN);
    // Each node begins one within the first interval.
    let window = interval.mul_f64((EXCHANGES / count as f64).min(1.0));
    let all = Sent::by(count, &config, window);
    let exchanges = all.exchanges.max(1.0);

    let each = |total: f64| total / count as f64 / SPAN.as_secs_f64();
    let ping_cpu = pings.cpu / SPAN.as_secs_f64() * window.as_secs_f64();
    tell(
        "simulated",
        &[
            ("packets", each(pings.packets)),
            ("datagram_bytes", each(pings.datagram_bytes)),
            ("ping_cpu_ms", each(pings.cpu * 1e3)),
            ("exchange_bytes", all.stream_bytes / exchanges),
            ("exchange_cpu_ms", (all.cpu - ping_cpu).max(0.0) * 1e3 / exchanges),
            ("interval", interval.as_secs_f64()),
        ],
    );
}

/// What all nodes of a pool have sent, and the seconds of a processor that it took.
struct Sent {
    packets: f64,
    datagram_bytes: f64,
    stream_bytes: f64,
    exchanges: f64,
    cpu: f64,
}

impl Sent {
    /// Runs a new pool for `span` of virtual time.
    fn by(count: usize, config: &PoolConfig, span: Duration) -> Self {
        let mut world = World::new(1);
        world.set_quality(Quality::lan());
        let nodes = world.spawn_crowd(count, config);
        world.acquaint(&nodes);
        let begun = Since::now();
        world.run_for(span);
        let cpu = begun.cpu();
        let mut sent = Self { packets: 0.0, datagram_bytes: 0.0, stream_bytes: 0.0, exchanges: 0.0, cpu };
        for stats in nodes.iter().map(|&node| world.machine(node).stats()) {
            sent.packets += stats.packets_sent as f64;
            sent.datagram_bytes += stats.bytes_sent as f64;
            sent.stream_bytes += stats.stream_bytes_sent as f64;
            // Both sides count it.
            sent.exchanges += stats.push_pulls as f64 / 2.0;
        }
        sent
    }
}
