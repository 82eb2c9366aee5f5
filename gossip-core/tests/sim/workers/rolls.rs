//! Histories of hosts, and whether the last step's hosts start. A step is a verb and the numbers of hosts.

use gossip_core::sim::{Disk, DiskImage};

use super::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Then {
    /// With all saved writes.
    Starts,
    Waits,
}

pub(super) struct Story<'a> {
    pub(super) world: &'a mut World,
    pub(super) config: PoolConfig,
    pub(super) running: [Vec<HostId>; 6],
    ever: [Vec<HostId>; 6],
    written: usize,
    snapshot: DiskImage,
    faults: Vec<RuleGuard>,
}

pub(super) fn hosts(count: u8) -> PoolConfig {
    PoolConfig { map_file: "map".into(), ..seeded(count) }
}

/// The name lists only those that run.
pub(super) fn pods(min_hosts: usize) -> PoolConfig {
    PoolConfig { seeds: vec!["pods".into()], min_hosts, ..hosts(0) }
}

impl<'a> Story<'a> {
    pub(super) fn new(world: &'a mut World, config: &PoolConfig) -> Self {
        let (running, ever, snapshot) = Default::default();
        Self { world, config: config.clone(), running, ever, written: 0, snapshot, faults: Vec::new() }
    }

    /// The pool settles and writes after each step. Returns the workers of the last step.
    pub(super) fn play(&mut self, script: &str) -> Vec<HostId> {
        let mut workers = Vec::new();
        for step in script.split(", ") {
            let (verb, digits) = step.split_once(' ').unwrap_or((step, ""));
            let hosts: Vec<_> = digits.bytes().map(|digit| digit - b'0').collect();
            self.act(verb, &hosts);
            let up: Vec<_> =
                (1..6).filter(|host| !self.running[usize::from(*host)].is_empty()).map(ip).collect();
            self.world.set_host_records("pods", &up);
            // Without a ready worker, the mark of the last host expires meanwhile.
            self.world.run_for(SECOND * if verb.starts_with("start") { 15 } else { 65 });
            if let Some(writer) = self.running.concat().into_iter().find(|&node| self.world.is_ready(node)) {
                // A host that is alone with a full disk refuses the write.
                let result = self.world.put(writer, &self.written.to_string(), b"", Put::default());
                self.written += usize::from(result.is_ok());
                self.world.run_for(SECOND * 2);
            }
            workers = hosts.iter().flat_map(|host| self.running[usize::from(*host)].clone()).collect();
        }
        workers
    }

    fn act(&mut self, verb: &str, hosts: &[u8]) {
        let world = &mut *self.world;
        let workers: Vec<_> =
            hosts.iter().flat_map(|host| self.running[usize::from(*host)].clone()).collect();
        match verb {
            "start" => {
                for &host in hosts {
                    self.running[usize::from(host)] = world.spawn_workers(ip(host), 2, &self.config);
                    self.ever[usize::from(host)].extend(&self.running[usize::from(host)]);
                }
            }
            "start-full" => {
                self.act("start", hosts);
                self.act("fill", hosts);
            }
            "stop" => {
                let leaves: Vec<_> =
                    workers.iter().map(|&node| (node, world.leave_within(node, SECOND * 5))).collect();
                world.run_until(SECOND * 6, |world| {
                    leaves.iter().all(|&(node, task)| world.outcome(node, task).is_some())
                });
                workers.iter().for_each(|&node| world.shut_down(node));
            }
            "kill" => workers.iter().for_each(|&node| world.kill(node)),
            "off" => workers.iter().for_each(|&node| world.power_off(node)),
            "fill" => workers.iter().for_each(|&node| world.set_disk(node, Disk::Full)),
            "wipe" => world.replace_disk(ip(hosts[0])),
            "snapshot" => self.snapshot = world.disk_image(ip(hosts[0])),
            "restore" => hosts.iter().for_each(|&host| world.restore_disk(ip(host), &self.snapshot)),
            "cut" => {
                let others: Vec<_> =
                    self.ever.concat().into_iter().filter(|it| !workers.contains(it)).collect();
                self.faults.push(world.partition(&[&others, &workers]));
            }
            "heal" => self.faults.clear(),
            _ => panic!("{verb} is no step"),
        }
        if ["stop", "kill", "off"].contains(&verb) {
            hosts.iter().for_each(|host| self.running[usize::from(*host)].clear());
        }
    }

    pub(super) fn assert(&self, workers: &[HostId], then: Then, story: &str) {
        for &node in workers {
            let why = self.world.machine(node).why_not_ready();
            assert_eq!(why.is_none(), then == Then::Starts, "{story}: {why:?}");
            let lacking = (0..self.written).find(|key| !has(self.world, node, &key.to_string()));
            assert!(then == Then::Waits || lacking.is_none(), "{story}: it lacks the write {lacking:?}");
        }
    }

    fn roll_of(&self, host: u8) -> Vec<IpAddr> {
        let mut hosts: Vec<_> =
            self.world.disk_image(ip(host)).roll().unwrap().1.hosts.iter().map(|it| it.ip).collect();
        hosts.sort();
        hosts
    }
}

pub(super) fn check(config: &PoolConfig, stories: &[(&str, Then)]) {
    for &(script, then) in stories {
        for_each_seed(5, |world| {
            let mut story = Story::new(world, config);
            let workers = story.play(script);
            story.assert(&workers, then, script);
        });
    }
}

#[test]
fn three_hosts_start_only_with_most_of_those_that_ran_last() {
    check(
        &hosts(3),
        &[
            ("start 123, stop 1, stop 2, stop 3, start 12", Then::Waits),
            ("start 123, stop 1, stop 2, stop 3, start 3", Then::Waits),
            ("start 123, stop 1, stop 2, stop 3, start 13", Then::Starts),
            ("start 123, stop 1, kill 2, stop 3, start 12", Then::Waits),
            ("start 123, stop 12, stop 3, start 12", Then::Waits),
            ("start 123, stop 123, start 123, stop 3, stop 1, stop 2, start 13", Then::Waits),
            ("start 123, off 123, start 12, stop 1, stop 2, start 13", Then::Waits),
            ("start 123, off 1, off 2, stop 3, start 12", Then::Waits),
            ("start 123, off 123, start 12", Then::Starts),
            ("start 123, off 123, start 23", Then::Starts),
            ("start 123, stop 1, off 23, start 12", Then::Waits),
            ("start 123, cut 3, stop 3, stop 1, stop 2, heal, start 13", Then::Waits),
        ],
    );
}

#[test]
fn a_new_or_restored_disk_is_no_witness() {
    check(
        &hosts(3),
        &[
            ("start 123, kill 1, stop 2, stop 3, wipe 2, start 12", Then::Waits),
            ("start 123, off 123, wipe 3, start 123", Then::Starts),
            (
                "start 123, stop 1, stop 2, stop 3, snapshot 3, start 123, stop 123, restore 3, start 3",
                Then::Waits,
            ),
            ("start 123, snapshot 1, stop 3, stop 2, stop 1, restore 23, start 23", Then::Waits),
            ("start 123, snapshot 1, stop 1, stop 2, stop 3, restore 12, start 123", Then::Starts),
        ],
    );
}

#[test]
fn a_host_counts_only_for_what_it_has_saved() {
    check(
        &hosts(3),
        &[
            ("start 123, fill 3, stop 1, stop 2, stop 3, start 13", Then::Waits),
            ("start 123, stop 1, fill 3, stop 2, stop 3, start 13", Then::Waits),
            ("start 123, fill 1, off 2, stop 13, start 12", Then::Waits),
            ("start 123, fill 1, off 123, start 23", Then::Starts),
            ("start 123, off 1, start-full 1, off 2, stop 13, start 12", Then::Waits),
            ("start 123, stop 1, stop 3, fill 2, start 1, stop 2, stop 1, start 23", Then::Waits),
            ("start 123, stop 1, stop 3, fill 2, start 1, stop 2, stop 1, start 123", Then::Starts),
            ("start 123, stop 3, off 2, fill 1, start 3, stop 13, start 12", Then::Waits),
            ("start 123, fill 1, off 2, stop 13, start 123", Then::Starts),
        ],
    );
    check(
        &pods(0),
        &[
            ("start 1, fill 1, start 2, off 12, start 1", Then::Waits),
            // Without a list of seeds, nothing shows that pod 1 has let in no third one.
            ("start 12, fill 1, stop 1, stop 2, start 12", Then::Waits),
            ("start 123, stop 1, fill 2, stop 3, start 1, stop 12, start 23", Then::Waits),
            ("start 123, stop 1, stop 3, fill 2, start 1, stop 2, stop 1, start 23", Then::Waits),
        ],
    );
}

#[test]
fn a_host_outside_the_seeds_is_awaited_too() {
    check(
        &hosts(2),
        &[
            ("start 123, stop 1, stop 2, stop 3, start 12", Then::Waits),
            ("start 123, stop 1, stop 2, stop 3, start 123", Then::Starts),
            ("start 123, stop 3, stop 1, stop 2, start 12", Then::Starts),
        ],
    );
}

#[test]
fn pods_need_no_setting() {
    check(
        &pods(0),
        &[
            ("start 123, stop 1, stop 2, stop 3, start 1", Then::Waits),
            ("start 123, stop 1, stop 2, stop 3, start 12", Then::Waits),
            ("start 123, stop 1, stop 2, stop 3, start 3", Then::Starts),
            ("start 123, stop 3, stop 2, off 1, start 1", Then::Starts),
            ("start 123, kill 3, kill 2, stop 1, start 1", Then::Starts),
            ("start 123, off 123, start 1", Then::Waits),
            ("start 123, off 123, start 13", Then::Starts),
            ("start 1, start 2, start 3, stop 1, stop 2, stop 3, wipe 3, start 123", Then::Waits),
        ],
    );
    check(&pods(2), &[("start 123, stop 1, stop 2, stop 3, start 12", Then::Waits)]);
}

#[test]
fn hosts_are_replaced_one_by_one_without_an_operator() {
    check(
        &hosts(3),
        &[(
            "start 123, off 1, wipe 1, start 1, stop 2, wipe 2, start 2, kill 3, wipe 3, start 3, off 123, start 12",
            Then::Starts,
        )],
    );
}

#[test]
fn a_clone_of_a_running_host_gets_an_id_of_its_own() {
    for_each_seed(5, |world| {
        let mut story = Story::new(world, &hosts(3));

        story.play("start 123, snapshot 1, stop 3, restore 3, start 3");

        let ids = [1, 2, 3].map(|host| story.world.disk_image(ip(host)).roll().unwrap().0);
        assert!(ids[0] != ids[2] && ids[1] != ids[2]);
        assert!([1, 2, 3].iter().all(|&host| story.roll_of(host) == [ip(1), ip(2), ip(3)]));
    });
}

#[test]
fn a_host_returns_to_the_roll_after_a_partition() {
    for_each_seed(5, |world| {
        let mut story = Story::new(world, &hosts(3));

        story.play("start 123, cut 3");
        assert_eq!((story.roll_of(1), story.roll_of(3).len()), (vec![ip(1), ip(2)], 3));
        story.play("heal");

        assert!([1, 2, 3].iter().all(|&host| story.roll_of(host) == [ip(1), ip(2), ip(3)]));
    });
}

#[test]
fn reloads_scripts_and_commands_beside_running_workers_change_no_roll() {
    for_each_seed(5, |world| {
        let config = hosts(3);
        let mut story = Story::new(world, &config);
        let old = story.play("start 123");
        let version =
            |world: &World| [1, 2, 3].map(|host| world.disk_image(ip(host)).roll().unwrap().1.version());
        let before = version(world);

        start(world, 1, 2, &config);
        stop(world, &old[..2]);
        let guests = [world.spawn_command(ip(4), &config), world.spawn_workers(ip(5), 1, &seeded(3))[0]];
        world.run_until(AT_ONCE, |world| are_ready(world, &guests));
        stop(world, &guests);
        world.run_for(SECOND * 60);

        assert_eq!(version(world), before);
    });
}

#[test]
fn the_writes_of_a_new_host_that_is_ready_do_not_hasten_a_save() {
    for_each_seed(10, |world| {
        let config = PoolConfig { map_save_interval: SECOND * 3600, ..hosts(0) };
        let old = world.spawn_workers(ip(1), 3, &config);
        world.run_until(SECOND * 15, |world| are_ready(world, &old));
        put(world, old[0], "saved");
        let saves =
            |world: &World| old.iter().map(|&node| world.machine(node).stats().map_saves).sum::<u64>();
        let before = saves(world);
        let new = world.spawn_workers(ip(2), 1, &PoolConfig { seeds: hosts(1).seeds, ..config })[0];
        let end = world.now() + SECOND * 15;
        while !world.is_ready(new) {
            assert!(!world.run_some(end, 1));
        }

        ["a", "b", "c"].iter().for_each(|key| put(world, new, key));

        assert_eq!(saves(world), before);
    });
}

#[test]
fn a_script_without_the_file_ends_no_wait() {
    for (script_host, hosts_up) in [(1, "start 1"), (3, "start 12")] {
        for_each_seed(5, |world| {
            let mut story = Story::new(world, &hosts(3));
            story.play("start 123, stop 1, stop 2, stop 3");
            let script = story.world.spawn_workers(ip(script_host), 1, &seeded(3));
            story.world.run_until(SECOND * 15, |world| are_ready(world, &script));

            let workers = story.play(hosts_up);

            story.assert(&workers, Then::Waits, hosts_up);
        });
    }
}

#[test]
fn reading_a_file_without_seeds_leaves_its_roll_and_an_offline_load_replaces_it() {
    for_each_seed(3, |world| {
        let mut story = Story::new(world, &hosts(3));
        story.play("start 123, stop 1, stop 2, stop 3");
        let before = story.world.disk_image(ip(1)).roll().unwrap().1.clone();

        let reader = start(story.world, 1, 1, &PoolConfig { seeds: Vec::new(), ..hosts(3) });
        stop(story.world, &reader);
        assert_eq!(*story.world.disk_image(ip(1)).roll().unwrap().1, before);

        let loader = story.world.spawn_command(ip(1), &PoolConfig { min_hosts: 1, ..hosts(3) });
        story.world.run_until(SECOND * 15, |world| world.is_ready(loader));
        story.world.put(loader, "restored", b"", Put::default()).unwrap();
        stop(story.world, &[loader]);
        assert_eq!(story.roll_of(1), [ip(1)]);
        let workers = story.play("start 12");
        assert!(workers.iter().all(|&node| story.world.is_ready(node) && has(story.world, node, "restored")));
    });
}

#[test]
fn a_leave_does_not_count_on_a_new_host_that_has_never_saved() {
    for_each_seed(3, |world| {
        let mut story = Story::new(world, &pods(0));
        story.play("start 1");
        let new = story.world.spawn_workers(ip(2), 1, &pods(0));
        story.world.set_disk(new[0], Disk::Full);
        story.world.run_until(SECOND * 15, |world| are_ready(world, &new));

        story.play("stop 1");

        assert!(story.roll_of(1).contains(&ip(1)));
    });
}

#[test]
fn nodes_on_one_host_each_have_their_place_on_the_roll() {
    for_each_seed(5, |world| {
        let addrs = [7001, 7002, 7003].map(|port| std::net::SocketAddr::new(ip(1), port));
        let config = PoolConfig { seeds: addrs.map(|addr| addr.to_string()).into(), ..hosts(0) };
        let nodes = world.spawn(3, &config);
        nodes.iter().zip(addrs).for_each(|(&node, addr)| world.restart_at(node, addr));
        world.run_until(SECOND * 15, |world| are_ready(world, &nodes));
        world.run_for(SECOND * 5);
        stop(world, &nodes[..1]);
        put(world, nodes[1], "late");
        stop(world, &nodes[1..]);

        world.restart(nodes[0]);
        world.run_for(SECOND * 40);
        assert!(why(world, nodes[0]).contains("kept running after this host had stopped"));
        nodes[1..].iter().for_each(|&node| world.restart(node));

        world.run_until(SECOND * 15, |world| are_ready(world, &nodes));
        assert!(has(world, nodes[0], "late"));
    });
}

#[test]
fn a_host_that_has_returned_to_the_roll_is_a_witness_even_if_it_never_became_ready() {
    for_each_seed(5, |world| {
        let addrs = [1, 2, 3].map(|host| std::net::SocketAddr::new(ip(host), 7946));
        let nodes =
            world.spawn(3, &PoolConfig { seeds: addrs.map(|addr| addr.to_string()).into(), ..hosts(0) });
        nodes.iter().zip(addrs).for_each(|(&node, addr)| world.restart_at(node, addr));
        world.run_until(SECOND * 15, |world| are_ready(world, &nodes));
        put(world, nodes[0], "flag");
        world.put(nodes[0], "load", b"0", Put { own: true, ttl: None }).unwrap();
        world.run_for(SECOND * 5);
        stop(world, &nodes[2..]);
        world.run_for(SECOND * 5);
        // The load waits for the dead host, because it has an own entry.
        world.power_off(nodes[0]);
        world.restart(nodes[2]);
        world.run_for(SECOND * 3 / 2);
        assert!(!world.is_ready(nodes[2]));

        nodes[1..].iter().for_each(|&node| world.power_off(node));
        nodes[1..].iter().for_each(|&node| world.restart(node));

        world.run_until(SECOND * 15, |world| are_ready(world, &nodes[1..]));
    });
}
