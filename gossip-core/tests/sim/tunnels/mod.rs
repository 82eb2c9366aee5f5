//! A member that UDP doesn't reach gets its datagrams over TCP. `design/TUNNELS.md` has the rules.

mod admission;
mod bounds;
mod diagnosis;
mod exclusions;
mod news;
mod table;

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::api::stats::Stats;
use gossip_core::sim::HostId;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate, RuleGuard};
use gossip_core::sim::world::World;

use crate::cluster;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// With `lan`, a node has noticed a firewall after this time: a probe, its TCP ping and a trial.
const NOTICED: Duration = Duration::from_secs(2);

/// A pool that has lost UDP, and has noticed that.
fn pool_without_udp(world: &mut World, count: usize, config: &PoolConfig) -> (Vec<HostId>, RuleGuard) {
    let nodes = cluster(world, count, config);
    let firewall = block_all(world);
    world.run_for(NOTICED);
    (nodes, firewall)
}

/// Drops every datagram, also those of hosts that start later.
fn block_all(world: &mut World) -> RuleGuard {
    drop_datagrams(world, |_| true)
}

fn drop_datagrams(world: &mut World, is_meant: impl Fn(&Packet<'_>) -> bool + Send + 'static) -> RuleGuard {
    world.rule(move |packet: &Packet<'_>| {
        if packet.carrier == Carrier::Datagram && is_meant(packet) {
            PacketFate::Drop
        } else {
            PacketFate::Pass
        }
    })
}

fn stats(world: &World, node: HostId) -> Stats {
    world.machine(node).stats()
}

fn sum(world: &World, nodes: &[HostId], counter: fn(&Stats) -> u64) -> u64 {
    nodes.iter().map(|&node| counter(&stats(world, node))).sum()
}

/// Changes the metadata of `author`, and returns how long it takes until all `nodes` have it.
fn spread_metadata(world: &mut World, author: HostId, nodes: &[HostId], limit: Duration) -> Duration {
    let meta = format!("{:?}", world.now());
    world.update(author, meta.clone());
    world.run_until(limit, |world| {
        nodes.iter().all(|&node| world.belief(node, author).is_some_and(|it| it.meta() == meta.as_bytes()))
    })
}
