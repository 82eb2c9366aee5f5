//! Deployments in which an address isn't one process: replicas behind a load balancer, and hosts with several workers.
//! [`plain_files`] has the same starts for nodes with fixed names.
//! The [`shapes`] also check the alerts, and [`keyless`] and [`lockout`] the keys that settings don't give.
//!
//! The other checks identify a process by its host, so each seed plays these in worlds of their own.

mod balancer;
mod incidents;
mod keyless;
mod lockout;
mod outages;
mod plain_files;
mod shapes;
mod sudden_losses;
mod troubled_hosts;
mod workers;

use std::time::Duration;

use gossip_core::sim::guest::Failure;
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Time};

use crate::findings::Findings;
use crate::table::Promise;

pub fn play(findings: &mut Findings, is_replay: bool) {
    play_script(balancer::play, findings, is_replay);
    play_workers(findings, is_replay);
    play_script(plain_files::play, findings, is_replay);
    play_shapes(findings, is_replay);
    play_keys(findings, is_replay);
}

pub fn play_keys(findings: &mut Findings, is_replay: bool) {
    play_script(keyless::play_workers, findings, is_replay);
    play_script(keyless::play_plain_nodes, findings, is_replay);
    play_script(lockout::play, findings, is_replay);
}

pub fn play_shapes(findings: &mut Findings, is_replay: bool) {
    play_script(shapes::play, findings, is_replay);
}

pub fn play_workers(findings: &mut Findings, is_replay: bool) {
    play_script(workers::play, findings, is_replay);
    play_script(troubled_hosts::play, findings, is_replay);
    play_script(outages::play, findings, is_replay);
    play_script(incidents::play, findings, is_replay);
    play_script(sudden_losses::play, findings, is_replay);
}

/// With `min_hosts` 1, a timer makes a worker ready.
#[test]
fn the_checks_notice_workers_that_wait_for_no_other_host() {
    let is_noticed = |seed| {
        let mut findings = Findings { seed, ..Findings::default() };
        play_script(|stage| outages::play_with(stage, 1), &mut findings, false);
        findings.broken.keys().any(|(promise, _)| *promise == Promise::ReadyHostIsCurrent)
    };

    let noticed = (0..20).filter(|&seed| is_noticed(seed)).count();

    println!("{noticed} of 20 seeds have a ready worker with an outdated map");
    assert!(noticed >= 5);
}

fn play_script(script: impl FnOnce(&mut Stage<'_>), findings: &mut Findings, is_replay: bool) {
    let mut world = World::new(findings.seed).quiet();
    world.set_long_turns(true);
    let mut stage =
        Stage { world, findings: &mut *findings, is_replay, starting: Vec::new(), ready: Vec::new() };
    let result = Failure::catch(|| script(&mut stage));
    stage.check(Promise::SimulatorInvariants, result.is_ok(), |_| result.unwrap_err().what);
    let report = stage.world.report();
    findings.events += report.events;
    findings.fingerprint ^= report.fingerprint;
}

struct Stage<'a> {
    world: World,
    findings: &'a mut Findings,
    is_replay: bool,
    starting: Vec<Starting>,
    /// The watched nodes that have become ready.
    ready: Vec<HostId>,
}

/// A node that isn't ready yet, and the version of the map that it must have by then.
struct Starting {
    node: HostId,
    version: u32,
    promise: Promise,
    begun: Time,
    /// Another node was ready and running when this one started. It may be out of reach.
    is_beside_ready_node: bool,
}

impl Stage<'_> {
    /// Three of four seeds play the default.
    fn min_hosts(&self, explicit: usize) -> usize {
        if self.findings.seed.is_multiple_of(4) { explicit } else { PoolConfig::lan(1).min_hosts }
    }

    /// The node has just started, and must have this version of the map when it becomes ready.
    fn watch_start(&mut self, node: HostId, version: u32, promise: Promise) {
        let world = &self.world;
        self.ready.retain(|&other| world.is_up(other) && world.is_ready(other));
        let is_beside_ready_node = self.ready.iter().any(|&other| !world.is_paused(other));
        self.starting.push(Starting { node, version, promise, begun: world.now(), is_beside_ready_node });
    }

    fn step(&mut self, what: &str) {
        self.findings.steps += 1;
        if self.is_replay {
            println!("{:?} {what}", self.world.now());
        }
    }

    fn check(&mut self, promise: Promise, is_kept: bool, describe: impl FnOnce(&World) -> String) {
        *self.findings.armed.entry(promise).or_default() += 1;
        if !is_kept {
            let what = format!("at {:?}: {}", self.world.now(), describe(&self.world));
            self.findings.broken.entry((promise, promise.kind())).or_insert(what);
        }
    }

    /// Each version of the map has its number as its only key. So an outdated map lacks a write or a deletion.
    fn write(&mut self, node: HostId, version: u32) {
        self.world.put(node, &version.to_string(), b"", gossip_core::Put::default()).unwrap();
        self.world.remove(node, &(version - 1).to_string(), false).unwrap();
    }

    /// Lets time pass, and checks each node in the event that makes it ready.
    fn pass(&mut self, time: Duration) {
        let end = self.world.now() + time;
        let mut is_over = false;
        while !is_over {
            is_over = self.world.run_some(end, if self.starting.is_empty() { usize::MAX } else { 1 });
            let world = &self.world;
            self.starting.retain(|it| world.is_up(it.node));
            let ready: Vec<_> = self.starting.extract_if(.., |it| serves(world, it.node)).collect();
            for Starting { node, version, promise, begun, is_beside_ready_node } in ready {
                self.ready.push(node);
                self.findings.starts.count(self.world.now().since(begun), is_beside_ready_node);
                self.step(&format!("{} is ready", self.world.name(node)));
                if version > 0 {
                    self.check(promise, has_version(&self.world, node, version), |world| {
                        format!("{} is ready without version {version} of the map", world.name(node))
                    });
                }
            }
        }
    }

    /// Returns whether the condition has been met within `limit`.
    fn pass_until(&mut self, limit: Duration, condition: impl Fn(&Self) -> bool) -> bool {
        let end = self.world.now() + limit;
        while !condition(self) && self.world.now() < end {
            self.pass(Duration::from_millis(100));
        }
        condition(self)
    }

    fn expect_one_ready_pool(&mut self, promise: Promise, limit: Duration) {
        let is_kept = self.pass_until(limit, |stage| stage.starting.is_empty() && stage.world.converged());
        let unready = self.starting.first().map(|it| it.node);
        self.check(promise, is_kept, |world| match unready {
            Some(node) => {
                format!("{} is not ready: {:?}", world.name(node), world.machine(node).why_not_ready())
            }
            None => world.describe(),
        });
    }
}

/// Whether the node is ready, or lets its program use the map.
fn serves(world: &World, node: HostId) -> bool {
    let machine = world.machine(node);
    world.is_ready(node) || machine.map().is_ok() && machine.check_ready().is_ok()
}

/// Whether the node has this version or a later one.
fn has_version(world: &World, node: HostId, version: u32) -> bool {
    let map = world.machine(node).map().unwrap();
    !map.is_empty() && (1..version).all(|older| map.get(&older.to_string()).is_none())
}
