//! Hosts stop one by one while the others keep writing, lose their disks, and start in any order or cut off.
//!
//! Each ready worker must have every confirmed write, unless most of the running hosts have crashed within a moment.

use std::net::IpAddr;

use gossip_core::PoolConfig;
use gossip_core::sim::HostId;

use super::{Stage, has_version};
use crate::manual::{millis, secs};
use crate::mix::pick;
use crate::table::Promise;

struct Deployment<'a, 'b> {
    stage: &'a mut Stage<'b>,
    config: PoolConfig,
    /// The running workers of each host.
    hosts: Vec<Vec<HostId>>,
    written: u32,
    /// The version of the map that each new worker must have.
    demanded: u32,
    /// Several hosts have crashed with no write in between, so the others may not have had the time to note it.
    has_lost_several: bool,
    has_just_crashed: bool,
}

fn ip(host: usize) -> IpAddr {
    IpAddr::from([10, 5, 0, host as u8 + 1])
}

pub(super) fn play(stage: &mut Stage<'_>) {
    let min_hosts = stage.min_hosts(3);
    play_with(stage, min_hosts);
}

pub(super) fn play_with(stage: &mut Stage<'_>, min_hosts: usize) {
    let count = if min_hosts > 1 { 5 } else { pick(&[2, 3, 3, 4, 5], stage.world.rng()) };
    let has_files = stage.world.rng().chance(0.7);
    let has_one_seed = !has_files && min_hosts <= 1 && stage.world.rng().chance(0.3);
    let seeds = (0..if has_one_seed { 1 } else { count }).map(|host| ip(host).to_string()).collect();
    stage.step(&format!("{count} hosts with the seeds {seeds:?}; map files: {has_files}"));
    let config = PoolConfig {
        seeds,
        map_size: 1 << 20,
        map_file: if has_files { "map".into() } else { String::new() },
        min_hosts,
        enable_compression: false,
        ready_timeout: secs(10),
        ..PoolConfig::lan(1)
    };
    let hosts = vec![Vec::new(); count];
    let mut deployment = Deployment {
        stage,
        config,
        hosts,
        written: 0,
        demanded: 0,
        has_lost_several: false,
        has_just_crashed: false,
    };
    (0..count).for_each(|host| deployment.start(host));
    deployment.stage.expect_one_ready_pool(Promise::WorkersFormOnePool, secs(90));
    deployment.write();

    if has_one_seed {
        deployment.restart_only_seed();
    } else if has_files && deployment.stage.world.rng().chance(0.8) {
        deployment.stop_and_start_all();
    } else {
        deployment.restart_cut_off();
    }
    deployment.stage.expect_one_ready_pool(Promise::WorkersFormOnePool, secs(90));
}

impl Deployment<'_, '_> {
    fn majority(&self) -> usize {
        self.hosts.len() / 2 + 1
    }

    fn running(&self) -> usize {
        self.hosts.iter().filter(|workers| !workers.is_empty()).count()
    }

    fn shuffled_hosts(&mut self) -> Vec<usize> {
        let mut order: Vec<_> = (0..self.hosts.len()).collect();
        self.stage.world.rng().shuffle(&mut order);
        order
    }

    fn pause(&mut self, longest_millis: &[u64]) {
        let longest = millis(pick(longest_millis, self.stage.world.rng()));
        let time = self.stage.world.rng().up_to(longest);
        self.stage.pass(time);
    }

    fn start(&mut self, host: usize) {
        let count = 1 + self.stage.world.rng().below(2);
        self.hosts[host] = self.stage.world.spawn_workers(ip(host), count, &self.config);
        self.stage.step(&format!("{:?} start on host {host}", self.hosts[host]));
        for &node in &self.hosts[host] {
            self.stage.watch_start(node, self.demanded, Promise::ReadyHostIsCurrent);
        }
    }

    fn stop(&mut self, host: usize) {
        self.stage.step(&format!("host {host} stops"));
        let workers = std::mem::take(&mut self.hosts[host]);
        let leaves: Vec<_> =
            workers.iter().map(|&node| self.stage.world.leave_within(node, secs(5))).collect();
        self.stage.pass_until(secs(6), |stage| {
            workers.iter().zip(&leaves).all(|(&node, &task)| stage.world.outcome(node, task).is_some())
        });
        workers.iter().for_each(|&node| self.stage.world.shut_down(node));
    }

    fn crash(&mut self, host: usize) {
        self.stage.step(&format!("host {host} crashes"));
        self.has_lost_several |= std::mem::replace(&mut self.has_just_crashed, true);
        std::mem::take(&mut self.hosts[host]).iter().for_each(|&node| self.stage.world.kill(node));
    }

    /// Writes the next version, and waits until the running workers have saved it.
    fn write(&mut self) {
        self.written += 1;
        let (workers, version) = (self.hosts.concat(), self.written);
        self.stage.write(workers[0], version);
        self.stage.pass_until(secs(30), |stage| {
            workers.iter().all(|&node| has_version(&stage.world, node, version))
        });
        self.stage.pass(self.config.map_save_interval * 2);
        self.has_just_crashed = false;
        if !self.has_lost_several || self.running() >= self.majority() {
            self.demanded = version;
        }
    }

    fn stop_and_start_all(&mut self) {
        let order = self.shuffled_hosts();
        let (last, earlier) = order.split_last().unwrap();
        for &host in earlier {
            if self.stage.world.rng().chance(0.1) {
                self.crash(host);
            } else {
                self.stop(host);
            }
            self.pause(&[0, 1000, 15_000]);
            if self.stage.world.rng().chance(0.7) {
                self.write();
            }
        }
        self.stop(*last);
        if !self.has_lost_several && self.stage.world.rng().chance(0.3) {
            let host = pick(earlier, self.stage.world.rng());
            self.stage.step(&format!("host {host} gets a new disk"));
            self.stage.world.replace_disk(ip(host));
        }
        self.pause(&[0, 3_600_000]);

        for host in self.shuffled_hosts() {
            self.start(host);
            if self.running() >= self.majority() && !self.hosts[*last].is_empty() {
                // reference/details/start.md: within `ready_timeout` plus 2 s
                self.stage.expect_one_ready_pool(Promise::MajorityServesInTime, secs(12));
            }
            self.pause(&[0, 1000, 30_000, 30_000]);
        }
    }

    fn restart_cut_off(&mut self) {
        let host = self.shuffled_hosts()[0];
        self.stop(host);
        self.write();
        let others = self.hosts.concat();
        self.start(host);
        self.stage.step(&format!("host {host} is cut off"));
        let cut = self.stage.world.partition(&[&self.hosts[host], &others]);
        self.pause(&[60_000]);
        drop(cut);
    }

    fn restart_only_seed(&mut self) {
        self.stop(0);
        self.write();
        self.pause(&[1000, 600_000]);
        self.start(0);
    }
}
