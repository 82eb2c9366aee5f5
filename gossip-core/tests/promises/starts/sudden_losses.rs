//! Faults at the moments in which a roll changes. Afterwards, the pods that lack a saved write return first, and must wait.
//!
//! They are pods, because DNS then lists no absent host, and only the roll holds a start.

use gossip_core::sim::Disk;

use super::Stage;
use super::incidents::{Deployment, End, Shape};
use crate::manual::{millis, secs};

pub(super) fn play(stage: &mut Stage<'_>) {
    let stories = [power_cut_after_vouching, power_cut_after_removal, pod_that_was_cut_off, full_disk];
    let story = stories[stage.world.rng().below(stories.len())];
    let mut pods = Deployment::healthy(stage, Shape { hosts: 3, seeds: 0, min_hosts: 0 });
    let order = pods.shuffled(3);
    story(&mut pods, [order[0], order[1], order[2]]);
    pods.pass_mark();
    pods.start(order[0]);
}

/// A pod that has been alone loses power as soon as the next one is ready.
fn power_cut_after_vouching(pods: &mut Deployment<'_, '_>, [first, second, third]: [usize; 3]) {
    pods.end(&[second], End::Stop);
    pods.end(&[third], End::Stop);
    pods.spawn(second);
    let end = pods.stage.world.now() + secs(10);
    while !pods.is_ready(second) && !pods.stage.world.run_some(end, 1) {}
    pods.end(&[first], End::PowerCut);
    pods.end(&[second], End::Stop);
}

/// The heir of a pod loses power while it saves that pod's last write.
fn power_cut_after_removal(pods: &mut Deployment<'_, '_>, [first, second, third]: [usize; 3]) {
    pods.end(&[third], End::Stop);
    // The heir rests after this save.
    pods.write(second);
    pods.stage.pass(millis(100));
    pods.write(second);
    for &node in &pods.running[second] {
        pods.stage.world.leave_within(node, secs(5));
    }
    let (disk, world) = (super::incidents::ip(first), &mut pods.stage.world);
    let end = world.now() + secs(5);
    while world.disk_image(disk).roll().is_some_and(|(_, roll)| roll.hosts.len() > 1)
        && !world.run_some(end, 1)
    {}
    pods.end_at_once(&[first], End::PowerCut);
    pods.end(&[second], End::Stop);
}

fn pod_that_was_cut_off(pods: &mut Deployment<'_, '_>, [first, second, third]: [usize; 3]) {
    pods.cut_off(vec![first], false);
    pods.end(&[first], End::PowerCut);
    pods.end(&[second, third], End::Stop);
    pods.heal();
}

/// The pod that stops last has saved nothing for a while.
fn full_disk(pods: &mut Deployment<'_, '_>, [first, second, third]: [usize; 3]) {
    pods.end(&[third], End::Stop);
    for &node in &pods.running[first] {
        pods.stage.world.set_disk(node, Disk::Full);
    }
    pods.settle(1);
    pods.end_at_once(&[second], End::Stop);
    pods.end_at_once(&[first], End::Stop);
}
