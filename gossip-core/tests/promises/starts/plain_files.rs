//! Nodes with fixed names, map files and otherwise default settings. No program waits for readiness.

use gossip_core::PoolConfig;
use gossip_core::sim::HostId;

use super::{Stage, has_version};
use crate::manual::secs;
use crate::mix::pick;
use crate::table::Promise;

pub(super) fn play(stage: &mut Stage<'_>) {
    let count = pick(&[1, 3, 3, 5], stage.world.rng());
    stage.step(&format!("{count} plain nodes with files"));
    let seeds: Vec<_> = (0..count).map(|index| format!("seed{index}")).collect();
    let config =
        PoolConfig { seeds: seeds.clone(), map_size: 1 << 20, map_file: "map".into(), ..PoolConfig::lan(1) };
    let nodes = stage.world.spawn(count, &config);
    for (seed, &node) in seeds.iter().zip(&nodes) {
        stage.world.set_dns(seed, &[node]);
        stage.watch_start(node, 0, Promise::ReadyHostIsCurrent);
    }
    for version in 1..=3 {
        stage.expect_one_ready_pool(Promise::WorkersFormOnePool, secs(90));
        let mut running = nodes.clone();
        stage.world.rng().shuffle(&mut running);
        let mut stopped = running.split_off(count - stage.world.rng().below(count.div_ceil(2)));
        stop(stage, &stopped);
        write(stage, &running, version);
        if stage.world.rng().chance(0.7) {
            stop(stage, &running);
            stopped.extend(running);
        }
        // The outdated nodes start first.
        for node in stopped {
            stage.step(&format!("{} starts", stage.world.name(node)));
            stage.world.restart(node);
            stage.watch_start(node, version, Promise::ReadyHostIsCurrent);
            let pause = secs(pick(&[0, 1, 15], stage.world.rng()));
            stage.pass(pause);
        }
    }
    stage.expect_one_ready_pool(Promise::WorkersFormOnePool, secs(90));
}

/// A simulated disk has no journal, so the nodes get the time for a save.
fn write(stage: &mut Stage<'_>, nodes: &[HostId], version: u32) {
    stage.write(nodes[0], version);
    let have_it = |stage: &Stage<'_>| nodes.iter().all(|&node| has_version(&stage.world, node, version));
    let is_kept = stage.pass_until(secs(30), have_it);
    stage.check(Promise::WorkersFormOnePool, is_kept, |_| format!("a node lacks version {version}"));
    stage.pass(secs(3));
}

fn stop(stage: &mut Stage<'_>, nodes: &[HostId]) {
    let is_power_cut = stage.world.rng().chance(0.5);
    stage.step(&format!("{nodes:?} end; by a power cut: {is_power_cut}"));
    for &node in nodes {
        if is_power_cut { stage.world.power_off(node) } else { stage.world.kill(node) }
    }
}
