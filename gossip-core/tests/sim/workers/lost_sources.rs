//! A map isn't complete while a node knows of entries that it lacks.

use gossip_core::sim::fabric::Carrier;
use gossip_core::sim::link::{Latency, Quality};

use super::rolls::{hosts, pods};
use super::*;

const ENTRIES: usize = 6000;

fn len(world: &World, node: HostId) -> usize {
    world.machine(node).map().unwrap().len()
}

/// A worker has the only copy of the map, and is killed when the next one has a part of it. Returns both.
fn kill_during_load(world: &mut World, config: &PoolConfig) -> (HostId, HostId) {
    let old = start_source(world);
    (old, replace_during_load(world, old, config))
}

fn large() -> PoolConfig {
    PoolConfig { map_size: 16 << 20, ..seeded(0) }
}

fn start_source(world: &mut World) -> HostId {
    let source = world.spawn_workers(ip(1), 1, &large())[0];
    assert_eq!(wait(world, source, SECOND * 15), Readiness::Alone);
    (0..ENTRIES).for_each(|key| world.put(source, &key.to_string(), b"", Put::default()).unwrap());
    world.run_for(SECOND * 5);
    source
}

fn replace_during_load(world: &mut World, old: HostId, config: &PoolConfig) -> HostId {
    let new = world.spawn_workers(ip(1), 1, config)[0];
    kill_when_loading(world, old, new);
    new
}

fn kill_when_loading(world: &mut World, old: HostId, new: HostId) {
    let slow = delay_all(world, Duration::from_millis(50));
    let end = world.now() + SECOND * 5;
    while len(world, new) == 0 {
        assert!(!world.run_some(end, 1));
    }
    world.kill(old);
    drop(slow);
}

#[test]
fn after_the_only_source_was_killed_workers_become_ready_but_the_map_is_incomplete_until_it_is_forgotten() {
    for_each_seed(3, |world| {
        let config = large();
        capture::begin();
        let (old, new) = kill_during_load(world, &config);

        world.run_until(SECOND * 60, |world| world.is_ready(new));
        let later = start(world, 1, 2, &config);
        let all = [new, later[0], later[1]];
        world.run_for(SECOND * 120);
        assert!(len(world, new) < ENTRIES && all.iter().all(|&node| !is_complete(world, node)));
        let name = world.name(old).clone();
        let command = format!("gossip forget --app NAME {name}");
        assert!(capture::take("WARN").iter().any(|line| line.contains(&command)));

        world.command(later[1], |machine, now| machine.forget(now, &name)).unwrap();

        world.run_until(SECOND, |world| all.iter().all(|&node| is_complete(world, node)));
        let last = start(world, 1, 1, &config);
        assert!(is_complete(world, last[0]));
    });
}

#[test]
fn a_source_that_restarts_with_an_empty_map_does_not_complete_it() {
    for_each_seed(3, |world| {
        let config = large();
        let (_, new) = kill_during_load(world, &config);
        world.run_until(SECOND * 60, |world| world.is_ready(new));
        let empty = world.spawn(1, &config)[0];
        assert_eq!(wait(world, empty, SECOND * 15), Readiness::Alone);

        world.join(new, empty);

        world.run_until(SECOND * 60, |world| len(world, empty) == len(world, new));
        world.run_for(SECOND * 60);
        assert!(!is_complete(world, new) && !is_complete(world, empty));
    });
}

#[test]
fn a_pool_that_began_after_the_loss_does_not_complete_the_map_with_its_own_writes() {
    for_each_seed(3, |world| {
        let (_, new) = kill_during_load(world, &large());
        world.run_until(SECOND * 60, |world| world.is_ready(new));
        let [empty, loaded] = world.spawn(2, &large())[..] else { unreachable!() };
        assert_eq!(wait(world, empty, SECOND * 15), Readiness::Alone);
        put(world, empty, "later");
        world.join(loaded, empty);
        world.run_until(SECOND * 15, |world| has(world, loaded, "later") && is_complete(world, loaded));

        world.join(new, loaded);

        world.run_for(SECOND * 120);
        assert!([new, empty, loaded].iter().all(|&node| !is_complete(world, node)));
    });
}

#[test]
fn a_member_that_had_the_map_when_the_source_died_completes_it_after_a_partition() {
    for_each_seed(3, |world| {
        let (old, holder) = (start_source(world), world.spawn(1, &large())[0]);
        world.join(holder, old);
        world.run_until(SECOND * 15, |world| len(world, holder) == ENTRIES && is_complete(world, holder));
        let cut = world.isolate(holder);
        world.run_for(SECOND * 60);
        let new = replace_during_load(world, old, &large());
        world.run_until(SECOND * 60, |world| world.is_ready(new));
        assert!(!is_complete(world, new));

        drop(cut);
        world.join(holder, new);

        world.run_for(SECOND * 60);
        assert!([new, holder].iter().all(|&node| len(world, node) == ENTRIES && is_complete(world, node)));
    });
}

#[test]
fn a_forgotten_source_does_not_return_from_the_disk_of_a_host_that_was_down() {
    for order in [[3, 1], [1, 3]] {
        for_each_seed(3, |world| {
            let config = PoolConfig { map_size: 16 << 20, ..hosts(3) };
            let (old, first) = kill_during_load(world, &PoolConfig { min_hosts: 1, ..config.clone() });
            world.run_until(SECOND * 60, |world| world.is_ready(first));
            let third = world.spawn_workers(ip(3), 1, &config)[0];
            world.run_for(SECOND * 30);
            assert!(world.is_ready(third) && !is_complete(world, third));
            stop(world, &[third]);
            let name = world.name(old).clone();
            world.command(first, |machine, now| machine.forget(now, &name)).unwrap();
            world.run_for(SECOND * 5);
            stop(world, &[first]);
            world.run_for(SECOND * 65);

            let workers = order.map(|host| {
                world.run_for(SECOND * 15);
                world.spawn_workers(ip(host), 1, &config)[0]
            });

            world.run_for(SECOND * 30);
            assert!(workers.iter().all(|&node| world.is_ready(node) && is_complete(world, node)));
        });
    }
}

#[test]
fn a_source_with_a_file_is_not_lost_if_its_host_returns() {
    for_each_seed(3, |world| {
        let config = PoolConfig { map_size: 16 << 20, ..pods(0) };
        world.set_host_records("pods", &[ip(1)]);
        let old = world.spawn_workers(ip(1), 1, &config)[0];
        world.run_until(SECOND * 15, |world| world.is_ready(old));
        (0..ENTRIES).for_each(|key| world.put(old, &key.to_string(), b"", Put::default()).unwrap());
        world.run_for(SECOND * 5);
        let job = world.spawn_workers(ip(2), 1, &config)[0];
        kill_when_loading(world, old, job);
        world.set_host_records("pods", &[]);
        assert!(!world.is_ready(job));
        world.run_for(SECOND * 120);

        world.set_host_records("pods", &[ip(1)]);
        let new = world.spawn_workers(ip(1), 1, &config)[0];

        world.run_for(SECOND * 60);
        assert!([job, new].iter().all(|&node| len(world, node) == ENTRIES && is_complete(world, node)));
    });
}

#[test]
fn new_nodes_do_not_outvote_a_source_that_has_fallen_silent() {
    for pause in (6..24).step_by(4) {
        for_each_seed(3, |world| {
            world.set_quality(Quality::lan().with_latency(Latency::Fixed(Duration::from_millis(40))));
            let named = |seeds: &[&str]| PoolConfig {
                seeds: seeds.iter().map(|it| it.to_string()).collect(),
                ..seeded(0)
            };
            let holder = world.spawn(1, &named(&[]))[0];
            put(world, holder, "flag");
            let first = world.spawn(1, &named(&["holder", "first", "second"]))[0];
            world.set_dns("holder", &[holder]);
            world.set_dns("first", &[first]);
            let end = world.now() + SECOND * 5;
            while world.state(first, holder).is_none() {
                assert!(!world.run_some(end, 1));
            }
            let _cut = world.isolate(holder);
            world.run_for(SECOND * pause);

            let second = world.spawn(1, &named(&["first"]))[0];
            world.set_dns("second", &[second]);

            for _ in 0..(29 - pause) * 10 {
                world.run_for(SECOND / 10);
                assert!(
                    [first, second].iter().all(|&node| has(world, node, "flag") || !is_complete(world, node))
                );
            }
        });
    }
}

/// A node that isn't a worker has a source as its only seed. Returns both.
fn plain_node_and_source(world: &mut World) -> (HostId, HostId) {
    let source = start_source(world);
    world.set_dns("source", &[source]);
    (source, world.spawn(1, &PoolConfig { seeds: vec!["source".into()], ..large() })[0])
}

#[test]
fn a_lone_plain_node_becomes_ready_when_its_killed_source_is_forgotten() {
    for_each_seed(3, |world| {
        let (source, node) = plain_node_and_source(world);
        kill_when_loading(world, source, node);
        world.set_dns("source", &[node]);
        world.run_for(SECOND * 120);
        assert!(!world.is_ready(node));

        let name = world.name(source).clone();
        world.command(node, |machine, now| machine.forget(now, &name)).unwrap();

        world.run_until(SECOND * 15, |world| world.is_ready(node));
        assert!(is_complete(world, node));
    });
}

#[test]
fn a_lone_plain_node_becomes_ready_with_an_incomplete_map_when_its_unreachable_source_leaves() {
    for_each_seed(3, |world| {
        let (source, node) = plain_node_and_source(world);
        let slow = delay_all(world, Duration::from_millis(50));
        let end = world.now() + SECOND * 5;
        while len(world, node) == 0 {
            assert!(!world.run_some(end, 1));
        }
        drop(slow);
        let blocked = world.rule(|packet: &Packet<'_>| match packet.carrier {
            Carrier::Stream => PacketFate::Drop,
            Carrier::Datagram => PacketFate::Pass,
        });
        world.run_for(SECOND * 40);
        world.leave_within(source, SECOND);
        world.run_for(SECOND * 2);
        world.shut_down(source);
        drop(blocked);
        world.set_dns("source", &[node]);

        world.run_until(SECOND * 90, |world| world.is_ready(node));

        assert!(len(world, node) < ENTRIES && !is_complete(world, node));
    });
}

/// The source begins a leave of `timeout` when the first of `new` has a part of the map, and exits afterwards.
fn leave_when_loading(world: &mut World, source: HostId, new: &[HostId], timeout: Duration) {
    let _slow = delay_all(world, Duration::from_millis(50));
    let end = world.now() + SECOND * 5;
    while new.iter().all(|&node| len(world, node) == 0) {
        assert!(!world.run_some(end, 1));
    }
    let leave = world.leave_within(source, timeout);
    world.run_until(timeout + SECOND, |world| world.outcome(source, leave).is_some());
    world.shut_down(source);
}

/// Waits until all are ready. Until then and afterwards, a map may be complete only with all entries.
fn expect_no_part_as_complete(world: &mut World, nodes: &[HostId]) {
    let is_right =
        |world: &World| nodes.iter().all(|&it| len(world, it) == ENTRIES || !is_complete(world, it));
    world.run_until(SECOND * 90, |world| {
        assert!(is_right(world));
        are_ready(world, nodes)
    });
    world.run_for(SECOND * 60);
    assert!(is_right(world));
}

#[test]
fn workers_do_not_count_their_parts_as_complete_after_the_leave_of_their_source_has_timed_out() {
    for count in [1, 3] {
        for_each_seed(5, |world| {
            let source = start_source(world);
            let new = world.spawn_workers(ip(1), count, &large());

            leave_when_loading(world, source, &new, SECOND / 50);

            expect_no_part_as_complete(world, &new);
            assert!(new.iter().all(|&node| len(world, node) < ENTRIES));
            let name = world.name(source).clone();
            world.command(new[0], |machine, now| machine.forget(now, &name)).unwrap();
            world.run_until(SECOND * 2, |world| new.iter().all(|&node| is_complete(world, node)));
        });
    }
}

#[test]
fn a_plain_node_does_not_count_its_part_as_complete_after_the_leave_of_its_source_has_timed_out() {
    for_each_seed(5, |world| {
        let (source, node) = plain_node_and_source(world);

        leave_when_loading(world, source, &[node], SECOND / 50);

        world.set_dns("source", &[node]);
        expect_no_part_as_complete(world, &[node]);
        assert!(len(world, node) < ENTRIES);
    });
}

#[test]
fn the_heirs_of_a_source_that_leaves_during_their_loads_have_a_complete_map_at_once() {
    for count in [1, 3] {
        for_each_seed(10, |world| {
            let source = start_source(world);
            let new = world.spawn_workers(ip(1), count, &large());

            leave_when_loading(world, source, &new, SECOND * 30);

            world.run_until(SECOND * 3, |world| new.iter().all(|&node| is_complete(world, node)));
            assert!(new.iter().all(|&node| len(world, node) == ENTRIES));
        });
    }
}

#[test]
fn a_worker_that_hands_over_its_part_does_not_make_the_map_of_its_heir_complete() {
    for_each_seed(5, |world| {
        let source = start_source(world);
        let waiting = world.spawn_workers(ip(1), 2, &large());
        let slow = delay_all(world, Duration::from_millis(50));
        world.run_until(SECOND * 5, |world| waiting.iter().all(|&node| len(world, node) > 0));
        world.power_off(source);
        drop(slow);
        world.run_for(SECOND * 26);
        assert!(waiting.iter().all(|&node| len(world, node) < ENTRIES));
        let heir = world.spawn_workers(ip(1), 1, &large())[0];

        leave_when_loading(world, waiting[0], &[heir], SECOND * 5);

        for _ in 0..600 {
            world.run_for(SECOND / 10);
            assert!(!is_complete(world, heir) && !is_complete(world, waiting[1]));
        }
    });
}

#[test]
fn a_worker_beside_a_member_without_a_map_becomes_ready_after_the_leave_of_its_source_has_timed_out() {
    for_each_seed(5, |world| {
        let source = start_source(world);
        let bystander = world.spawn(1, &PoolConfig { map_size: 0, ..large() })[0];
        world.join(bystander, source);
        world.run_for(SECOND * 5);
        let new = world.spawn_workers(ip(1), 1, &large());
        world.begin_task(new[0], Task::Ready, Some(SECOND * 120)).unwrap();

        leave_when_loading(world, source, &new, SECOND / 50);

        expect_no_part_as_complete(world, &new);
    });
}
