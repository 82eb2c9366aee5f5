//! Thousands of members in one pool: some join, some crash, these come back, and each time all agree.
//!
//! ```text
//! python3 bench/bench.py scale 3000
//! ```

use std::fs;
use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::sim::HostId;
use gossip_core::sim::bounds;
use gossip_core::sim::world::World;
use gossip_testing::Progress;

const SECOND: Duration = Duration::from_secs(1);

/// Seconds that this thread has run on a processor.
fn spent() -> f64 {
    let run = fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    run.split(' ').next().and_then(|nanos| nanos.parse::<f64>().ok()).unwrap_or_default() / 1e9
}

/// The most memory that this process has had, in MiB.
fn memory() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    peak.and_then(|peak| peak.trim().strip_suffix(" kB")?.parse::<u64>().ok()).unwrap_or_default() / 1024
}

/// Lets time pass until all agree, and prints what that took.
fn settle(world: &mut World, what: &str, nodes: &[HostId]) {
    let (begun, start) = (spent(), world.now());
    let limit = bounds::agreement(world.tuning(nodes[0]), nodes.len());
    let progress = Progress::new(limit.as_secs(), "simulated seconds at most");
    while !world.agreed() {
        progress.begin(format_args!("{what:?}"));
        assert!(world.now().since(start) < limit, "{what}: {}", world.describe());
        world.run_for(SECOND);
    }
    let passed = world.now().since(start).as_secs();
    println!("| {} | {what} | {passed} | {:.1} | {} |", nodes.len(), spent() - begun, memory());
}

fn crowd(members: usize) {
    let mut world = World::new(1);
    let config = PoolConfig { enable_compression: false, ..PoolConfig::lan(1) };
    let some = members / 20;
    let known = world.spawn_crowd(members - some, &config);
    world.acquaint(&known);
    settle(&mut world, "know each other", &known);

    let joining = world.spawn_crowd(some, &config);
    let nodes = [&*known, &*joining].concat();
    for &node in &joining {
        let through = known[world.rng().below(known.len())];
        world.join(node, through);
    }
    settle(&mut world, "5 % join", &nodes);

    let mut crashing = known.clone();
    world.rng().shuffle(&mut crashing);
    crashing.truncate(some);
    crashing.iter().for_each(|&node| world.crash(node));
    settle(&mut world, "5 % crash", &nodes);

    for &node in &crashing {
        world.restart(node);
        let through = joining[world.rng().below(joining.len())];
        world.join(node, through);
    }
    settle(&mut world, "they come back", &nodes);
    assert_eq!(world.false_alarms(), 0, "{}", world.report());
}

#[test]
#[ignore = "slow"]
fn hundreds_come_and_go() {
    crowd(200);
}

#[test]
#[ignore = "takes minutes and gigabytes: bench.py scale"]
fn thousands_come_and_go() {
    let members = std::env::var("GOSSIP_CROWD").map_or(3000, |members| members.parse().unwrap());
    println!("| members | | seconds of the pool | seconds of a processor | MiB |");
    crowd(members);
}
