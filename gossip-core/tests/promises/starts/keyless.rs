//! Pools without an encryption key. Workers freeze and reload, while another user and another host try to join.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Readiness};

use super::{Stage, has_version};
use crate::manual::{millis, secs};
use crate::mix::pick;
use crate::table::Promise;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 5, 0, 1));
const OWNER: u32 = 1000;
const OTHER_USER: u32 = 1001;

struct Deployment<'a, 'b> {
    stage: &'a mut Stage<'b>,
    workers: Vec<HostId>,
    version: u32,
}

fn config() -> PoolConfig {
    PoolConfig { map_size: 1 << 20, enable_compression: false, ready_timeout: secs(10), ..PoolConfig::lan(1) }
}

pub(super) fn play_workers(stage: &mut Stage<'_>) {
    stage.step("workers without a key");
    let mut deployment = Deployment { stage, workers: Vec::new(), version: 0 };
    deployment.start();
    for _ in 0..3 {
        deployment.write();
        match deployment.stage.world.rng().below(4) {
            0 => deployment.reload(),
            1 => deployment.start_beside_frozen_workers(),
            _ => deployment.start_as_other_user(),
        }
    }
    deployment.write();
}

impl Deployment<'_, '_> {
    fn start(&mut self) {
        let world = &mut self.stage.world;
        let count = 1 + world.rng().below(2);
        world.set_user(Some(OWNER));
        for node in world.spawn_workers(IP, count, &config()) {
            self.stage.step(&format!("{} starts", self.stage.world.name(node)));
            self.stage.watch_start(node, self.version, Promise::ReadyHostIsCurrent);
            self.workers.push(node);
        }
    }

    /// Writes the next version, which every worker must get.
    fn write(&mut self) {
        self.stage.expect_one_ready_pool(Promise::WorkersFormOnePool, secs(90));
        self.version += 1;
        let (workers, version) = (&self.workers, self.version);
        self.stage.write(workers[0], version);
        let have_it =
            |stage: &Stage<'_>| workers.iter().all(|&node| has_version(&stage.world, node, version));
        let is_kept = self.stage.pass_until(secs(30), have_it);
        self.stage
            .check(Promise::WorkersFormOnePool, is_kept, |_| format!("a worker lacks version {version}"));
    }

    /// The key outlives the workers that have generated it.
    fn reload(&mut self) {
        let old = std::mem::take(&mut self.workers);
        self.start();
        self.stage.expect_one_ready_pool(Promise::WorkersFormOnePool, secs(90));
        self.stage.step(&format!("{old:?} are killed"));
        old.iter().for_each(|&node| self.stage.world.kill(node));
    }

    /// The new workers begin with a provisional key.
    fn start_beside_frozen_workers(&mut self) {
        let frozen = std::mem::take(&mut self.workers);
        self.stage.step(&format!("{frozen:?} are frozen"));
        frozen.iter().for_each(|&node| self.stage.world.pause(node));
        let do_continue = self.stage.world.rng().chance(0.7);
        if !do_continue {
            // The map ends with them.
            self.version = 0;
        }
        self.start();
        let longest = millis(pick(&[30, 1000, 15_000], self.stage.world.rng()));
        let time = self.stage.world.rng().up_to(longest);
        self.stage.pass(time);
        self.stage.step(&format!("{frozen:?} continue: {do_continue}"));
        if do_continue {
            frozen.iter().for_each(|&node| self.stage.world.resume(node));
            self.workers.extend(frozen);
        } else {
            frozen.iter().for_each(|&node| self.stage.world.kill(node));
        }
    }

    /// Its start must fail, and it must get nothing.
    fn start_as_other_user(&mut self) {
        let world = &mut self.stage.world;
        world.set_user(Some(OTHER_USER));
        let stranger = world.spawn_workers(IP, 1, &config())[0];
        let wait = world.task(stranger, |machine, now| machine.wait_ready(now, Some(secs(30))));
        self.stage.step(&format!("{stranger:?} starts as another user"));
        let has_ended = self.stage.pass_until(secs(5), |stage| stage.world.outcome(stranger, wait).is_some());

        let world = &self.stage.world;
        let readiness = world.outcome(stranger, wait).and_then(Readiness::of);
        let is_refused = has_ended && readiness == Some(Readiness::Incomplete);
        let is_apart = is_apart(world, &self.workers, stranger);
        self.stage.check(Promise::KeylessPoolIsClosed, is_refused && is_apart, |_| {
            format!("the wait of another user's worker gives {readiness:?}; it is kept apart: {is_apart}")
        });
        self.stage.world.shut_down(stranger);
    }
}

/// Nodes that aren't workers keep out another host, and another user of their own host.
pub(super) fn play_plain_nodes(stage: &mut Stage<'_>) {
    stage.step("plain nodes without a key");
    let world = &mut stage.world;
    world.set_user(Some(OWNER));
    let nodes = world.spawn(2, &config());
    for (&node, port) in nodes.iter().zip(7946..) {
        world.restart_at(node, SocketAddr::new(IP, port));
    }
    world.join_all(&nodes);
    stage.expect_one_ready_pool(Promise::MembersAgree, secs(10));
    stage.write(nodes[0], 1);

    let world = &mut stage.world;
    let stranger = world.spawn(1, &PoolConfig { allow_unencrypted: true, ..config() })[0];
    let member = pick(&nodes, world.rng());
    let (joiner, seed) = pick(&[(stranger, member), (member, stranger)], world.rng());
    world.join(joiner, seed);
    stage.step(&format!("{joiner:?} joins {seed:?}, which is on another host"));
    stage.pass(secs(5));

    let is_counted = stage.world.machine(member).stats().sources_refused > 0;
    let is_closed = is_apart(&stage.world, &nodes, stranger);
    stage.check(Promise::KeylessPoolIsClosed, is_closed && is_counted, |_| {
        format!("another host is kept apart: {is_closed}; the refusal is counted: {is_counted}")
    });

    let world = &mut stage.world;
    world.set_user(Some(OTHER_USER));
    let stranger = world.spawn(1, &config())[0];
    world.restart_at(stranger, SocketAddr::new(IP, 7950));
    let (joiner, seed) = pick(&[(stranger, member), (member, stranger)], world.rng());
    world.join(joiner, seed);
    stage.step(&format!("{joiner:?} joins {seed:?}, which belongs to another user"));
    stage.pass(secs(5));

    let is_closed = is_apart(&stage.world, &nodes, stranger);
    stage.check(Promise::KeylessPoolIsClosed, is_closed, |_| "a node of another user has joined".into());
}

/// Whether neither side lists the other, and the stranger has no entry.
fn is_apart(world: &World, members: &[HostId], stranger: HostId) -> bool {
    let is_unknown =
        |&member| world.state(member, stranger).is_none() && world.state(stranger, member).is_none();
    members.iter().all(is_unknown) && world.machine(stranger).map().unwrap().is_empty()
}
