//! A run is a function of its seed.

use std::env;
use std::process::Command;
use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::sim::link::Quality;
use gossip_core::sim::report::Report;
use gossip_core::sim::seed::seeds;
use gossip_core::sim::world::World;

use crate::{capture, cluster};

/// A run in which most things happen that can.
fn eventful(seed: u64) -> Report {
    let mut world = World::new(seed);
    world.set_quality(Quality::wan().with_loss(0.05).with_duplication(0.05));
    let nodes = world.spawn(30, &PoolConfig::lan(1));
    world.join_all(&nodes);
    world.run_for(Duration::from_secs(5));
    world.crash(nodes[3]);
    world.pause(nodes[4]);
    world.leave(nodes[5]);
    world.update(nodes[6], "meta");
    let cut = world.partition(&[&nodes[..10], &nodes[10..]]);
    world.run_for(Duration::from_secs(20));
    drop(cut);
    world.resume(nodes[4]);
    world.restart(nodes[3]);
    world.join(nodes[3], nodes[0]);
    world.run_for(Duration::from_secs(60));
    world.report()
}

#[test]
fn one_seed_gives_one_run() {
    for seed in seeds(3) {
        assert_eq!(eventful(seed), eventful(seed));
    }
}

#[test]
#[ignore = "slow"]
fn another_seed_gives_another_run() {
    assert_ne!(eventful(1).fingerprint, eventful(2).fingerprint);
}

#[test]
fn looking_changes_nothing() {
    let run = |looks: bool| {
        let mut world = World::new(7);
        let nodes = world.spawn(20, &PoolConfig::lan(1));
        world.join_all(&nodes);
        for _ in 0..100 {
            world.run_for(Duration::from_millis(100));
            if looks {
                _ = (world.agreed(), world.converged(), world.report());
            }
        }
        world.report()
    };

    assert_eq!(run(true), run(false));
}

/// The simulator reads `GOSSIP_SIM_LOG` only once, so the test runs itself in other processes.
#[test]
fn the_log_adds_lines_and_changes_nothing_else() {
    if env::var_os("GOSSIP_TEST_CHILD").is_some() {
        capture::begin();
        let mut world = World::new(7);
        let nodes = cluster(&mut world, 3, &PoolConfig::lan(1));
        world.crash(nodes[2]);
        world.run_for(Duration::from_secs(20));
        return println!("result: {:?} {:?}", world.report(), capture::take(""));
    }
    let run = |level: &str| {
        let mut child = Command::new(env::current_exe().unwrap());
        child.args(["the_log_adds_lines", "--nocapture", "--quiet"]);
        let ended = child.env("GOSSIP_TEST_CHILD", "1").env("GOSSIP_SIM_LOG", level).output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        let text = String::from_utf8(ended.stdout).unwrap();
        let (log, rest) = text.split_once("result: ").unwrap();
        (log.to_owned(), rest.lines().next().unwrap().to_owned())
    };

    let [(off, plain), (info, with_info), (debug, with_debug)] = ["", "info", "debug"].map(run);

    assert_eq!([with_info, with_debug], [plain.as_str(); 2]);
    assert!(!off.contains("gossip_core"), "{off}");
    let joining = "\n0.000000s     n001 INFO gossip_core::pool::machine::commands: joining seeds=1\n";
    assert!(info.contains(joining) && !info.contains(" DEBUG "), "{info}");
    assert!(debug.contains(joining) && debug.contains(" n002 DEBUG "), "{debug}");
}
