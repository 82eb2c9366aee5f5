//! A worker is frozen for so long that the others forget it, and rotate the key without it.

use std::net::IpAddr;

use gossip_core::sim::{HostId, World};
use gossip_core::{Key, Keyring, Migration, MigrationOptions, PoolConfig};

use super::Stage;
use crate::manual::secs;
use crate::mix::pick;
use crate::table::Promise;

const OLD_KEY: u8 = 1;
const NEW_KEY: u8 = 2;

fn ip(host: usize) -> IpAddr {
    IpAddr::from([10, 5, 0, host as u8 + 1])
}

fn key(byte: u8) -> Key {
    Key::new(&[byte; 16]).unwrap()
}

fn only(byte: u8) -> Keyring {
    Keyring::new([], Some(key(byte))).unwrap()
}

fn have_only_new_key(world: &World, workers: &[HostId]) -> bool {
    workers.iter().all(|&node| *world.machine(node).keyring() == only(NEW_KEY))
}

pub(super) fn play(stage: &mut Stage<'_>) {
    let hosts = 1 + stage.world.rng().below(2);
    stage.step(&format!("{hosts} hosts with key files"));
    let config = PoolConfig {
        seeds: (0..hosts).map(|host| ip(host).to_string()).collect(),
        enable_compression: false,
        ready_timeout: secs(10),
        ..PoolConfig::lan(1)
    };
    let mut workers = Vec::new();
    for host in 0..hosts {
        stage.world.set_key_file(ip(host), only(OLD_KEY));
        let count = 2 + stage.world.rng().below(2);
        workers.extend(stage.world.spawn_workers(ip(host), count, &config));
    }
    workers.iter().for_each(|&node| stage.watch_start(node, 0, Promise::WorkersFormOnePool));
    stage.expect_one_ready_pool(Promise::WorkersFormOnePool, secs(90));

    let frozen = workers.remove(stage.world.rng().below(workers.len()));
    stage.step(&format!("{frozen:?} is frozen"));
    stage.world.pause(frozen);
    let is_forgotten = stage.pass_until(secs(120), |stage| {
        let world = &stage.world;
        workers.iter().all(|&node| {
            world.state(node, frozen).is_none_or(|state| !state.is_live())
                && world.machine(node).stats().members_lost == 0
        })
    });
    stage.check(Promise::DeadWorkersAreForgotten, is_forgotten, |_| format!("{frozen:?} is not forgotten"));

    let coordinator = pick(&workers, stage.world.rng());
    stage.step(&format!("{coordinator:?} rotates the key"));
    let to = Migration::Key(key(NEW_KEY));
    let rotation = stage
        .world
        .task(coordinator, |machine, now| machine.migrate(now, to, MigrationOptions::default(), None));
    stage.pass_until(secs(60), |stage| stage.world.outcome(coordinator, rotation).is_some());
    stage.check(Promise::LockedOutWorkerReturns, have_only_new_key(&stage.world, &workers), |world| {
        format!("the rotation has ended with {:?}", world.outcome(coordinator, rotation))
    });
    let time = stage.world.rng().up_to(secs(20));
    stage.pass(time);

    stage.step(&format!("{frozen:?} continues"));
    stage.world.resume(frozen);
    workers.push(frozen);
    // reference/details/keys.md: That takes up to about 40 s
    stage.expect_one_ready_pool(Promise::LockedOutWorkerReturns, secs(45));
    stage.check(Promise::LockedOutWorkerReturns, have_only_new_key(&stage.world, &workers), |_| {
        "a worker still has the old key".to_owned()
    });
    if stage.world.rng().chance(0.5) {
        restore_old_file(stage, &config, workers);
    }
}

/// A worker that starts with the old file refuses the others. None of them may go back to that key, not even the last one.
fn restore_old_file(stage: &mut Stage<'_>, config: &PoolConfig, mut workers: Vec<HostId>) {
    if stage.world.rng().chance(0.5) {
        stage.step("all workers except one are killed");
        workers.drain(1..).for_each(|node| stage.world.kill(node));
    }
    stage.step("the old key file is restored, and a worker starts with it");
    let host = stage.world.addr(workers[0]).ip();
    stage.world.set_key_file(host, only(OLD_KEY));
    stage.world.spawn_workers(host, 1, config);
    stage.pass(secs(15));
    stage.check(Promise::RetiredKeyStaysRetired, have_only_new_key(&stage.world, &workers), |_| {
        "a worker has gone back to the old key".to_owned()
    });
}
