//! Nodes as in a program of memberlist: all have the first one as their seed, and none waits for readiness.

use gossip_core::PoolConfig;
use gossip_core::sim::HostId;

use super::alerts::{Gauges, SETTLES_WITHIN};
use crate::mix::pick;
use crate::starts::Stage;
use crate::table::Promise;

#[derive(Debug, Clone, Copy)]
enum Operation {
    Restart,
    KillAndRestart,
    ScaleUp,
    ScaleDown,
    ScaleToOne,
}

pub(super) fn play(stage: &mut Stage<'_>) {
    let rng = stage.world.rng();
    let (count, map_size) = (pick(&[1, 2, 3, 5], rng), pick(&[0, 1 << 20], rng));
    let min_members = pick(&[0, 0, 2], rng);
    stage.step(&format!("{count} plain nodes with map_size {map_size} and min_members {min_members}"));
    let config = PoolConfig { seeds: vec!["seed".into()], map_size, min_members, ..PoolConfig::lan(1) };
    let mut nodes = stage.world.spawn(count, &config);
    stage.world.set_dns("seed", &nodes[..1]);
    expect_no_alert(stage, &nodes);
    for _ in 0..=stage.world.rng().below(5) {
        operate(stage, &mut nodes, &config);
    }
    expect_no_alert(stage, &nodes);

    if nodes.len() > 1 {
        let failed = nodes.remove(stage.world.rng().below(nodes.len()));
        stage.step(&format!("{} fails", stage.world.name(failed)));
        if stage.world.rng().chance(0.5) {
            stage.world.kill(failed)
        } else {
            stage.world.power_off(failed)
        }
        let is_shown = |it: Gauges| (it.members_lost, it.isolated) == (1, u64::from(nodes.len() == 1));
        stage.expect_gauges(Promise::LastingFaultAlerts, &nodes, SETTLES_WITHIN, is_shown);
        stage.world.restart(failed);
        nodes.push(failed);
        expect_no_alert(stage, &nodes);
    }
}

/// Without another member, a node with seeds becomes ready by itself only if it has a map and no minimum.
fn expect_no_alert(stage: &mut Stage<'_>, nodes: &[HostId]) {
    let config = stage.world.machine(nodes[0]).config();
    let ready =
        nodes.len() > 1 || stage.world.is_ready(nodes[0]) || config.map_size > 0 && config.min_members == 0;
    stage.expect_no_alert(nodes, Gauges { ready: ready.into(), ..Gauges::HEALTHY });
}

fn operate(stage: &mut Stage<'_>, nodes: &mut Vec<HostId>, config: &PoolConfig) {
    use Operation::{KillAndRestart, Restart, ScaleDown, ScaleToOne, ScaleUp};
    let rng = stage.world.rng();
    let (operation, node) =
        (pick(&[Restart, KillAndRestart, ScaleUp, ScaleDown, ScaleToOne], rng), pick(nodes, rng));
    stage.step(&format!("{operation:?} at {}", stage.world.name(node)));
    match operation {
        Restart | KillAndRestart => {
            if matches!(operation, Restart) {
                stage.stop(&[node])
            } else {
                stage.world.kill(node)
            }
            stage.pass_one_of(&[0, 1, 20]);
            stage.world.restart(node);
        }
        ScaleUp => nodes.extend(stage.world.spawn(2, config)),
        ScaleDown => stage.stop(&nodes.split_off((nodes.len() - 1).max(1))),
        ScaleToOne => stage.stop(&nodes.split_off(1)),
    }
    stage.pass_one_of(&[3, 10, 30]);
}
