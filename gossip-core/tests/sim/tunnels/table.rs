//! The simulated tables of `bench/tunnels.md`, which `bench.py tunnels` writes.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;
use gossip_testing::Progress;

use super::{MINUTE, SECOND, block_all, stats, sum};

/// How long news is waited for.
const PATIENCE: Duration = Duration::from_secs(20);
const IDLE: Duration = Duration::from_secs(10);
const STEP: Duration = Duration::from_millis(10);

fn start(members: usize, has_tunnels: bool) -> (World, Vec<HostId>) {
    let mut world = World::new(1).quiet();
    let nodes = world.spawn_crowd(members, &PoolConfig { enable_compression: false, ..PoolConfig::lan(1) });
    for &node in nodes.iter().filter(|_| !has_tunnels) {
        world.set_tunnels(node, false);
        world.restart(node);
    }
    world.acquaint(&nodes);
    (world, nodes)
}

#[test]
#[ignore = "bench.py tunnels"]
fn loss() {
    println!(
        "| members | packets lost | probes without a direct ack in time | tunnels opened | datagrams in tunnels |"
    );
    println!("| ---: | ---: | ---: | ---: | ---: |");
    for (members, percent) in [(12, 5), (12, 20), (120, 5), (120, 20)] {
        let (mut world, nodes) = start(members, true);
        world.set_quality(Quality::lan().with_loss(f64::from(percent) / 100.0));
        let minutes = 1200 / members as u32;
        world.run_for(MINUTE * minutes);
        let per_hour = |count: u64| count as f64 / 20.0;
        let direct: u64 = nodes.iter().map(|&node| world.app(node).pings).sum();
        let missed = per_hour(sum(&world, &nodes, |it| it.swim.probes) - direct);
        let opened = per_hour(sum(&world, &nodes, |it| it.tunnels_opened));
        let tunnelled = per_hour(sum(&world, &nodes, |it| it.tunnel_datagrams_sent));
        println!("| {members} | {percent} % | {missed:.0} | {opened:.1} | {tunnelled:.1} |");
    }
}

/// Lets time pass until all `nodes` know, and describes how long that took and how many connections were opened.
fn until_all(world: &mut World, nodes: &[HostId], knows: impl Fn(&World, HostId) -> bool) -> String {
    let (begun, before) = (world.now(), sum(world, nodes, |it| it.streams_accepted));
    let mut ignorant = nodes.to_vec();
    while !ignorant.is_empty() && world.now().since(begun) < PATIENCE {
        world.run_for(STEP);
        ignorant.retain(|&node| !knows(world, node));
    }
    let took = world.now().since(begun);
    if !ignorant.is_empty() {
        return format!("over {} s", PATIENCE.as_secs());
    }
    // The gossip that follows belongs to the event.
    world.run_for(3 * SECOND);
    let connections = (sum(world, nodes, |it| it.streams_accepted) - before) as f64 / nodes.len() as f64;
    format!("{:.2} s; {connections:.1}", took.as_secs_f64())
}

fn row(members: usize, has_udp: bool, has_tunnels: bool) -> String {
    let (mut world, nodes) = start(members, has_tunnels);
    let _firewall = (!has_udp).then(|| block_all(&mut world));
    world.run_for(IDLE);
    let before = sum(&world, &nodes, |it| it.streams_accepted);
    world.run_for(IDLE);
    let idle =
        (sum(&world, &nodes, |it| it.streams_accepted) - before) as f64 / IDLE.as_secs_f64() / members as f64;

    let [author, leaver, victim, others @ ..] = &nodes[..] else { panic!("the pool is too small") };
    world.update(*author, "new");
    let metadata =
        until_all(&mut world, others, |world, it| world.belief(it, *author).unwrap().meta() == b"new");
    let is_gone = |world: &World, observer, subject| {
        world.state(observer, subject).is_none_or(|it: State| !it.is_live())
    };
    world.leave(*leaver);
    let leave = until_all(&mut world, others, |world, it| is_gone(world, it, *leaver));
    world.kill(*victim);
    let crash = until_all(&mut world, others, |world, it| is_gone(world, it, *victim));
    let tunnels =
        others.iter().map(|&it| stats(&world, it)).map(|it| it.tunnels_outbound + it.tunnels_inbound).max();
    format!("{idle:.2} | {metadata} | {leave} | {crash} | {} | {}", tunnels.unwrap(), world.false_alarms())
}

#[test]
#[ignore = "bench.py tunnels"]
fn cost() {
    println!(
        "| members | network | idle: connections | new metadata | a leave | a crash | most tunnels of a member | false alarms |"
    );
    println!("| ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: |");
    let progress = Progress::new(6, "rows");
    for members in [120, 1000] {
        for (network, has_udp, has_tunnels) in
            [("UDP", true, true), ("tunnels", false, true), ("neither", false, false)]
        {
            progress.begin(format_args!("{members} members with {network}"));
            println!("| {members} | {network} | {} |", row(members, has_udp, has_tunnels));
        }
    }
}
