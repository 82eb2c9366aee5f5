//! Full stops of ten kinds, after which the hosts return one at a time. In a third of them, one host never returns.
//!
//! The pool settles and writes after every event, which is the worst case. `ROLL.md` has the figures that the last test prints.

use std::net::IpAddr;

use gossip_core::sim::fabric::RuleGuard;
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Put};

use super::{Stage, play_script};
use crate::findings::Findings;
use crate::manual::secs;
use crate::mix::pick;
use crate::table::Promise;

#[derive(Debug, Clone, Copy)]
pub(super) struct Shape {
    pub(super) hosts: usize,
    /// The first so many hosts are listed. With 0, the seed is one name that lists the running hosts.
    pub(super) seeds: usize,
    pub(super) min_hosts: usize,
}

const SHAPES: [Shape; 6] = [
    Shape { hosts: 2, seeds: 2, min_hosts: 0 },
    Shape { hosts: 3, seeds: 3, min_hosts: 0 },
    Shape { hosts: 5, seeds: 5, min_hosts: 0 },
    Shape { hosts: 5, seeds: 3, min_hosts: 0 },
    Shape { hosts: 3, seeds: 0, min_hosts: 0 },
    Shape { hosts: 3, seeds: 0, min_hosts: 2 },
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    StopsInTurn,
    StopAtOnce,
    PowerCut,
    MixedInTurn,
    RackFirst,
    MinorityCutOff,
    BothSidesWrite,
    NewDisk,
    Survivor,
    ScaleDown,
}

const KINDS: [Kind; 10] = [
    Kind::StopsInTurn,
    Kind::StopAtOnce,
    Kind::PowerCut,
    Kind::MixedInTurn,
    Kind::RackFirst,
    Kind::MinorityCutOff,
    Kind::BothSidesWrite,
    Kind::NewDisk,
    Kind::Survivor,
    Kind::ScaleDown,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Stop,
    Kill,
    PowerCut,
}

#[derive(Debug, Clone, Copy, Default)]
struct Outcome {
    has_old_start: bool,
    needless_waits: usize,
    needs_operator: bool,
}

pub(super) struct Deployment<'a, 'b> {
    pub(super) stage: &'a mut Stage<'b>,
    shape: Shape,
    config: PoolConfig,
    /// The running workers of each host, and all that it has ever had.
    pub(super) running: Vec<Vec<HostId>>,
    ever: Vec<Vec<HostId>>,
    /// The hosts on the far side of a partition.
    far: Vec<usize>,
    partition: Option<RuleGuard>,
    far_side_writes: bool,
    keys: Vec<String>,
    /// The promise of the roll excepts what has happened.
    may_start_old: bool,
    outcome: Outcome,
}

pub(super) fn ip(host: usize) -> IpAddr {
    IpAddr::from([10, 5, 0, host as u8 + 1])
}

pub(super) fn play(stage: &mut Stage<'_>) {
    let (shape, kind) = (pick(&SHAPES, stage.world.rng()), pick(&KINDS, stage.world.rng()));
    play_incident(stage, shape, kind);
}

fn play_incident(stage: &mut Stage<'_>, shape: Shape, kind: Kind) -> Outcome {
    stage.step(&format!("{kind:?} with {shape:?}"));
    let mut deployment = Deployment::healthy(stage, shape);
    let (count, order) = (shape.hosts, deployment.shuffled(shape.hosts));
    let rng = deployment.stage.world.rng();
    let part = 1 + rng.below(count - 1);
    let mut dead: Vec<_> = rng.chance(1.0 / 3.0).then(|| rng.below(count)).into_iter().collect();
    match kind {
        Kind::StopsInTurn => order.iter().for_each(|&host| deployment.end(&[host], End::Stop)),
        Kind::StopAtOnce => deployment.end(&order, End::Stop),
        Kind::PowerCut => {
            let down = usize::from(rng.chance(0.2));
            deployment.end_in_turn(&order[..down]);
            deployment.end(&order[down..], End::PowerCut);
        }
        Kind::MixedInTurn => deployment.end_in_turn(&order),
        Kind::RackFirst => {
            deployment.may_start_old = 2 * part > count;
            deployment.end(&order[..part], End::PowerCut);
            deployment.end_in_turn(&order[part..]);
        }
        Kind::MinorityCutOff | Kind::BothSidesWrite => {
            let both_write = kind == Kind::BothSidesWrite;
            let far =
                deployment.shuffled(count)[..if both_write { part } else { part.min(count - part) }].to_vec();
            deployment.may_start_old = both_write;
            deployment.cut_off(far, both_write);
            deployment.end_in_turn(&order);
        }
        Kind::NewDisk => {
            deployment.end_in_turn(&order);
            deployment.may_start_old = shape.seeds == 0;
            let host = deployment.stage.world.rng().below(count);
            deployment.stage.step(&format!("host {host} gets a new disk"));
            deployment.stage.world.replace_disk(ip(host));
        }
        Kind::Survivor => {
            deployment.end_in_turn(&order[1..]);
            if deployment.stage.world.rng().chance(0.5) {
                deployment.reload(order[0]);
            } else {
                deployment.end(&order[..1], End::Stop);
                deployment.pass_mark();
                deployment.start(order[0]);
            }
            return deployment.finish();
        }
        Kind::ScaleDown => {
            dead = (part..count).collect();
            dead.iter().rev().for_each(|&host| deployment.end(&[host], End::Stop));
            let rest = deployment.shuffled(part);
            deployment.end_in_turn(&rest);
        }
    }
    deployment.pass_mark();
    let mut returning = deployment.shuffled(count);
    returning.retain(|host| !dead.contains(host));
    let healed_after = deployment.stage.world.rng().below(returning.len() + 1);
    returning[..healed_after].iter().for_each(|&host| deployment.start(host));
    deployment.heal();
    returning[healed_after..].iter().for_each(|&host| deployment.start(host));
    deployment.finish()
}

impl<'a, 'b> Deployment<'a, 'b> {
    pub(super) fn healthy(stage: &'a mut Stage<'b>, shape: Shape) -> Self {
        let listed = (0..shape.seeds).map(|host| ip(host).to_string());
        let config = PoolConfig {
            seeds: if shape.seeds == 0 { vec!["pods".to_owned()] } else { listed.collect() },
            map_size: 1 << 20,
            map_file: "map".into(),
            min_hosts: shape.min_hosts,
            enable_compression: false,
            ready_timeout: secs(10),
            ..PoolConfig::lan(1)
        };
        let mut deployment = Self {
            stage,
            shape,
            config,
            running: vec![Vec::new(); shape.hosts],
            ever: vec![Vec::new(); shape.hosts],
            far: Vec::new(),
            partition: None,
            far_side_writes: false,
            keys: Vec::new(),
            may_start_old: false,
            outcome: Outcome::default(),
        };
        (0..shape.hosts).for_each(|host| deployment.spawn(host));
        deployment.expect_all_ready(Promise::WorkersFormOnePool);
        deployment.settle(5);
        deployment
    }

    pub(super) fn shuffled(&mut self, count: usize) -> Vec<usize> {
        let mut order: Vec<_> = (0..count).collect();
        self.stage.world.rng().shuffle(&mut order);
        order
    }

    pub(super) fn is_ready(&self, host: usize) -> bool {
        self.running[host].iter().any(|&node| self.stage.world.is_ready(node))
    }

    /// The running hosts on the same side of the partition.
    fn beside(&self, host: usize) -> Vec<usize> {
        let is_beside = |other: &usize| self.far.contains(other) == self.far.contains(&host);
        (0..self.shape.hosts).filter(|other| !self.running[*other].is_empty()).filter(is_beside).collect()
    }

    /// Updates DNS and the partition.
    fn follow_hosts(&mut self) {
        let pods: Vec<_> =
            (0..self.shape.hosts).filter(|host| !self.running[*host].is_empty()).map(ip).collect();
        self.stage.world.set_host_records("pods", &pods);
        let side = |is_far| {
            let hosts = self.ever.iter().enumerate().filter(|(host, _)| self.far.contains(host) == is_far);
            hosts.flat_map(|(_, nodes)| nodes.clone()).collect::<Vec<_>>()
        };
        self.partition =
            (!self.far.is_empty()).then(|| self.stage.world.partition(&[&side(false), &side(true)]));
    }

    pub(super) fn spawn(&mut self, host: usize) {
        self.stage.step(&format!("host {host} starts"));
        let count = 1 + self.stage.world.rng().below(2);
        self.running[host] = self.stage.world.spawn_workers(ip(host), count, &self.config);
        self.ever[host].extend(&self.running[host]);
        self.follow_hosts();
    }

    pub(super) fn start(&mut self, host: usize) {
        self.spawn(host);
        self.settle(15);
        let waits = !self.is_ready(host);
        self.outcome.needless_waits += usize::from(waits && self.lacking_key(&self.beside(host)).is_none());
    }

    fn reload(&mut self, host: usize) {
        let workers = self.running[host].clone();
        self.leave(&workers);
        self.spawn(host);
        // A host that has been serving alone may go on, whatever the others have.
        self.stage.pass(secs(15));
        self.outcome.needless_waits += usize::from(!self.is_ready(host));
    }

    fn leave(&mut self, workers: &[HostId]) {
        let mut leaves: Vec<_> =
            workers.iter().map(|&node| (node, self.stage.world.leave_within(node, secs(5)))).collect();
        let (world, end) = (&mut self.stage.world, secs(6));
        let end = world.now() + end;
        while !leaves.is_empty() && !world.run_some(end, 1) {
            let ended: Vec<_> =
                leaves.extract_if(.., |(node, task)| world.outcome(*node, *task).is_some()).collect();
            ended.into_iter().for_each(|(node, _)| world.shut_down(node));
        }
        leaves.into_iter().for_each(|(node, _)| world.shut_down(node));
    }

    /// Ends the hosts, and lets no time pass afterwards.
    pub(super) fn end_at_once(&mut self, hosts: &[usize], end: End) {
        self.stage.step(&format!("{end:?} of the hosts {hosts:?}"));
        let workers: Vec<_> =
            hosts.iter().flat_map(|&host| std::mem::take(&mut self.running[host])).collect();
        match end {
            End::Stop => self.leave(&workers),
            End::Kill => workers.iter().for_each(|&node| self.stage.world.kill(node)),
            End::PowerCut => workers.iter().for_each(|&node| self.stage.world.power_off(node)),
        }
        self.follow_hosts();
    }

    pub(super) fn end(&mut self, hosts: &[usize], end: End) {
        self.end_at_once(hosts, end);
        self.settle(if end == End::PowerCut { 40 } else { 5 });
    }

    fn end_in_turn(&mut self, hosts: &[usize]) {
        for &host in hosts {
            let end = pick(&[End::Stop, End::Stop, End::Kill, End::PowerCut], self.stage.world.rng());
            self.end(&[host], end);
        }
    }

    pub(super) fn cut_off(&mut self, far: Vec<usize>, far_side_writes: bool) {
        self.stage.step(&format!("the hosts {far:?} are cut off"));
        (self.far, self.far_side_writes) = (far, far_side_writes);
        self.follow_hosts();
        self.settle(60);
    }

    pub(super) fn heal(&mut self) {
        if !std::mem::take(&mut self.far).is_empty() {
            self.stage.step("the partition ends");
            self.follow_hosts();
            self.settle(45);
        }
    }

    /// Lets the mark of the last host expire.
    pub(super) fn pass_mark(&mut self) {
        self.stage.pass(secs(70));
    }

    /// A key that some disk has, and none of these hosts.
    fn lacking_key(&self, hosts: &[usize]) -> Option<&String> {
        let world = &self.stage.world;
        let images: Vec<_> = (0..self.shape.hosts).map(|host| world.disk_image(ip(host))).collect();
        let is_saved = |key: &&String| {
            images
                .iter()
                .filter_map(|it| it.map_file())
                .any(|file| file.windows(key.len()).any(|it| it == key.as_bytes()))
        };
        let nodes = || hosts.iter().flat_map(|host| &self.running[*host]);
        self.keys.iter().filter(is_saved).find(|key| nodes().all(|&node| !has(world, node, key)))
    }

    /// Lets time pass, and checks each host that begins a pool. Then each side with clients writes.
    pub(super) fn settle(&mut self, seconds: u64) {
        let end = self.stage.world.now() + secs(seconds);
        let is_waiting = |host: &usize| {
            !self.running[*host].is_empty() && self.beside(*host).iter().all(|other| !self.is_ready(*other))
        };
        let mut waiting: Vec<_> = (0..self.shape.hosts).filter(is_waiting).collect();
        while !self.stage.world.run_some(end, if waiting.is_empty() { usize::MAX } else { 1 }) {
            let Some(&host) = waiting.iter().find(|host| self.is_ready(**host)) else { continue };
            let (beside, lacking) = (self.beside(host), self.lacking_key(&[host]).cloned());
            waiting.retain(|other| !beside.contains(other));
            self.stage.step(&format!("host {host} begins the pool"));
            self.outcome.has_old_start |= lacking.is_some();
            if !self.may_start_old {
                let describe = |_: &World| format!("host {host} is ready without {lacking:?}");
                self.stage.check(Promise::ReadyHostIsCurrent, lacking.is_none(), describe);
            }
            // The pool has a history of its own from now on.
            self.may_start_old |= lacking.is_some();
        }
        for is_far in
            [false, true].into_iter().filter(|is_far| !is_far || self.far_side_writes).collect::<Vec<_>>()
        {
            if let Some(host) =
                (0..self.shape.hosts).find(|it| self.far.contains(it) == is_far && self.is_ready(*it))
            {
                self.write(host);
            }
        }
        self.stage.pass(secs(3));
    }

    pub(super) fn write(&mut self, host: usize) {
        let (key, world) = (format!("write-{:03}", self.keys.len()), &mut self.stage.world);
        let writer = self.running[host].iter().find(|&&node| world.is_ready(node)).unwrap();
        world.put(*writer, &key, b"", Put::default()).unwrap();
        self.keys.push(key);
    }

    fn expect_all_ready(&mut self, promise: Promise) {
        let all = self.running.concat();
        let unready = |world: &World| all.iter().copied().find(|&node| !world.is_ready(node));
        let is_kept = self.stage.pass_until(secs(20), |stage| unready(&stage.world).is_none());
        self.stage.check(promise, is_kept, |world| {
            let node = unready(world).unwrap();
            format!("{} is not ready: {:?}", world.name(node), world.machine(node).why_not_ready())
        });
    }

    /// An operator ends the wait, if no host has become ready.
    fn finish(mut self) -> Outcome {
        let running = self.beside(0);
        self.outcome.needs_operator = !running.is_empty() && running.iter().all(|host| !self.is_ready(*host));
        // Hosts outside the seeds can't find each other, and `forget` doesn't override an explicit `min_hosts`.
        let has_seed = running.iter().any(|host| *host < self.shape.seeds) || self.shape.seeds == 0;
        if running.len() < self.shape.min_hosts || !has_seed {
            return self.outcome;
        }
        if self.outcome.needs_operator {
            let (host, world) = (pick(&running, self.stage.world.rng()), &mut self.stage.world);
            let command = world.spawn_command(ip(host), &self.config);
            world.run_for(secs(3));
            let clock = world.clock(command);
            world.command(command, |machine, now| machine.accept_loss(now, clock)).unwrap();
            self.stage.pass_until(secs(5), |stage| !stage.world.machine(command).is_spreading_roll());
            self.leave(&[command]);
        }
        let promise = if self.outcome.needs_operator {
            Promise::OneActionEndsWaits
        } else {
            Promise::WorkersFormOnePool
        };
        self.expect_all_ready(promise);
        self.outcome
    }
}

fn has(world: &World, node: HostId, key: &str) -> bool {
    world.machine(node).map().unwrap().get(key).is_some()
}

#[test]
#[ignore = "make test-release"]
fn each_old_start_in_many_incidents_is_one_that_the_promise_excepts() {
    const EACH_KIND: usize = 10;
    let mut broken = Vec::new();
    for shape in SHAPES {
        let mut outcomes = Vec::new();
        for (seed, kind) in (0..).zip(KINDS.repeat(EACH_KIND)) {
            let mut findings = Findings { seed, ..Findings::default() };
            play_script(|stage| outcomes.push(play_incident(stage, shape, kind)), &mut findings, false);
            broken.extend(
                findings.broken.values().map(|what| format!("{shape:?}, {kind:?}, seed {seed}: {what}")),
            );
        }
        let per_100 = |count: fn(&Outcome) -> usize| {
            100.0 * outcomes.iter().map(count).sum::<usize>() as f64 / outcomes.len() as f64
        };
        println!(
            "{shape:?}, of 100 incidents: {:.0} with an old start, {:.0} needless waits, {:.0} need an operator",
            per_100(|it| it.has_old_start.into()),
            per_100(|it| it.needless_waits),
            per_100(|it| it.needs_operator.into()),
        );
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
