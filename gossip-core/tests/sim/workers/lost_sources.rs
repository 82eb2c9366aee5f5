//! A map isn't complete while a node knows of entries that it lacks.

use gossip_core::sim::link::{Latency, Quality};

use super::*;

const ENTRIES: usize = 6000;

fn len(world: &World, node: HostId) -> usize {
    world.machine(node).map().unwrap().len()
}

/// A worker has the only copy of the map, and is killed when the next one has a part of it. Returns both.
fn kill_during_load(world: &mut World, config: &PoolConfig) -> (HostId, HostId) {
    let old = world.spawn_workers(ip(1), 1, config)[0];
    assert_eq!(wait(world, old, SECOND * 15), Readiness::Alone);
    (0..ENTRIES).for_each(|key| world.put(old, &key.to_string(), b"", Put::default()).unwrap());
    world.run_for(SECOND * 5);
    let new = world.spawn_workers(ip(1), 1, config)[0];
    let slow = delay_all(world, Duration::from_millis(50));
    let end = world.now() + SECOND * 5;
    while len(world, new) == 0 {
        assert!(!world.run_some(end, 1));
    }
    world.kill(old);
    drop(slow);
    (old, new)
}

#[test]
fn after_the_only_source_was_killed_workers_become_ready_but_the_map_is_incomplete_until_it_is_forgotten() {
    for_each_seed(3, |world| {
        let config = PoolConfig { map_size: 16 << 20, ..seeded(0) };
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
        let config = PoolConfig { map_size: 16 << 20, ..seeded(0) };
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
