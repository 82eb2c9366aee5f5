//! The experiments of the Lifeguard paper (arXiv 1707.00788), on the real machines: the tables of `design/RELIABILITY.md`.
//!
//! ```text
//! python3 bench/bench.py lifeguard
//! ```
//!
//! Some of 128 members are slow: their messages are stuck for a while, their clocks go on. Each run prints
//! a line for `bench/lifeguard.py`. `GOSSIP_LIFEGUARD_RUNS` says how often each is repeated.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::app::{MemberEvent, News};
use gossip_core::sim::protection::Protection;
use gossip_core::sim::world::World;

const SECOND: Duration = Duration::from_secs(1);
const MEMBERS: usize = 128;
/// How many members are slow at a time.
const SLOW: [usize; 4] = [1, 4, 16, 32];
/// For how long messages are stuck, and then not, in milliseconds.
const ROUNDS: [(u64, u64); 3] = [(8192, 1024), (16384, 64), (32768, 1024)];

const NONE: Protection = Protection { probe: false, suspicion: false, buddy: false, doubt: false };
const LIFEGUARD: Protection = Protection { probe: true, suspicion: true, buddy: true, doubt: false };
const ALL: Protection = Protection { doubt: true, ..LIFEGUARD };
const CONFIGURATIONS: [(&str, Protection); 3] = [("SWIM", NONE), ("Lifeguard", LIFEGUARD), ("gossip", ALL)];

/// A pool whose members know each other, and those of them that will be slow.
fn pool(world: &mut World, members: usize, by: Protection, slow: usize) -> (Vec<HostId>, Vec<HostId>) {
    // The paper's alpha and beta.
    let config = PoolConfig { suspicion_mult: 5, suspicion_max_timeout_mult: 6, ..PoolConfig::lan(1) };
    let mut nodes = world.spawn_protected(members, &config, by);
    world.acquaint(&nodes);
    world.run_for(5 * SECOND);
    world.rng().shuffle(&mut nodes);
    let healthy = nodes.split_off(slow);
    (nodes, healthy)
}

/// The deaths that a member was notified of.
fn deaths(world: &World, observer: HostId) -> impl Iterator<Item = &MemberEvent> {
    world.app(observer).events.iter().filter(|event| event.news == News::Left(State::Dead))
}

/// The results of two minutes with slow members.
#[derive(Debug)]
struct Alarms {
    /// Healthy members declared dead, each observer counted.
    all: usize,
    /// Those among them that a healthy member accepted.
    at_healthy: usize,
    datagrams: u64,
    bytes: u64,
}

fn alarms(seed: u64, members: usize, by: Protection, slow: usize, (stuck, free): (u64, u64)) -> Alarms {
    let mut world = World::new(seed);
    let (slow, healthy) = pool(&mut world, members, by, slow);
    let before = world.report().traffic;
    let congestion = world.congest(&slow, Duration::from_millis(stuck), Duration::from_millis(free));
    world.run_for(120 * SECOND);
    drop(congestion);
    world.run_for(10 * SECOND);

    let names: Vec<_> = healthy.iter().map(|&node| world.name(node)).collect();
    let at = |observers: &[HostId]| {
        let told = observers.iter().flat_map(|&observer| deaths(&world, observer));
        told.filter(|event| names.contains(&event.name)).count()
    };
    let (at_healthy, at_slow) = (at(&healthy), at(&slow));
    let traffic = world.report().traffic;
    Alarms {
        all: at_healthy + at_slow,
        at_healthy,
        datagrams: traffic.datagrams - before.datagrams,
        bytes: traffic.datagram_bytes + traffic.stream_bytes - before.datagram_bytes - before.stream_bytes,
    }
}

/// For each member that falls silent for good: the seconds until the first healthy member, and until all of
/// them, took it for dead.
fn detections(seed: u64, by: Protection, slow: usize) -> Vec<(f64, f64)> {
    let mut world = World::new(seed);
    let (slow, healthy) = pool(&mut world, MEMBERS, by, slow);
    let begun = world.now();
    let _congestion = world.congest(&slow, 1000 * SECOND, Duration::ZERO);
    let limit = 200 * SECOND;
    world.run_until(limit, |world| {
        healthy.iter().all(|&node| slow.iter().all(|&silent| world.state(node, silent) == Some(State::Dead)))
    });
    let found = slow.iter().map(|&silent| {
        let name = world.name(silent);
        let times = healthy.iter().filter_map(|&node| {
            deaths(&world, node).find(|event| event.name == name).map(|event| event.at.since(begun))
        });
        let times: Vec<_> = times.map(|time| time.as_secs_f64()).collect();
        (times.iter().copied().fold(f64::MAX, f64::min), times.iter().copied().fold(0.0, f64::max))
    });
    found.collect()
}

/// Prints the experiments of all configurations with so many slow members.
fn measure(seed: u64, slow: usize) {
    for (name, by) in CONFIGURATIONS {
        for (stuck, free) in ROUNDS {
            let Alarms { all, at_healthy, datagrams, bytes } = alarms(seed, MEMBERS, by, slow, (stuck, free));
            println!(
                r#"{{"configuration":"{name}","slow":{slow},"stuck":{stuck},"free":{free},"all":{all},"at_healthy":{at_healthy},"datagrams":{datagrams},"bytes":{bytes}}}"#
            );
        }
        let (first, last): (Vec<_>, Vec<_>) = detections(seed, by, slow).into_iter().unzip();
        println!(r#"{{"configuration":"{name}","slow":{slow},"first":{first:?},"last":{last:?}}}"#);
    }
}

#[test]
#[ignore = "takes minutes: bench.py lifeguard"]
fn each_part_of_lifeguard_is_measured() {
    let runs = std::env::var("GOSSIP_LIFEGUARD_RUNS").map_or(1, |runs| runs.parse().unwrap());
    for seed in 0..runs {
        std::thread::scope(|scope| {
            for slow in SLOW {
                scope.spawn(move || measure(seed, slow));
            }
        });
    }
}

#[test]
#[ignore = "slow: make test-release"]
fn slow_members_make_no_healthy_one_declare_another_dead() {
    let [swim, ours] = [NONE, ALL].map(|by| alarms(0, 30, by, 4, (8192, 1024)));

    assert!(swim.all > 10, "the experiment shows nothing: {swim:?}");
    assert_eq!((ours.all, ours.at_healthy), (0, 0), "{ours:?}; without protection {swim:?}");
}
