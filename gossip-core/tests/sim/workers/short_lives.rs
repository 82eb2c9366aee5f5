//! Workers that end as soon as they are ready, as scripts do, while others on their host are still starting.

use gossip_core::sim::fabric::Carrier;
use gossip_core::sim::link::{Latency, Quality};

use super::*;

const STEP: Duration = Duration::from_millis(1);

#[derive(Debug, Clone, Copy)]
enum Ending {
    Leave,
    Kill,
}

/// The variable latency imitates a busy host, on which a datagram can overtake a connection.
fn run_scripts(world: &mut World, count: usize, config: &PoolConfig, ending: Ending) {
    let has_other_host = config.seeds.len() > 1;
    world.set_quality(Quality::lan().with_latency(Latency::Tail { least: Duration::ZERO, mean: STEP * 2 }));
    let deadline = world.now() + SECOND * 25;
    let (mut starting, mut leaving) = (Vec::new(), Vec::new());
    let mut unstarted = count;
    // A worker that is killed with entries can be a lost source.
    let mut may_lack_source = false;
    while unstarted + starting.len() + leaving.len() > 0 {
        if unstarted > 0 && world.rng().chance(0.3) {
            let node = world.spawn_workers(ip(1), 1, config)[0];
            if config.map_size > 0 && world.rng().chance(0.5) {
                world.put(node, &format!("early/{unstarted}"), b"on", Put::default()).unwrap();
            }
            starting.push(node);
            unstarted -= 1;
        }
        world.run_for(STEP);
        for node in starting.clone() {
            if world.is_ready(node) && world.rng().chance(0.1) {
                assert!(
                    config.map_size == 0 || may_lack_source || is_complete(world, node),
                    "{node:?} lacks the map"
                );
                assert!(!has_other_host || has(world, node, "flag"));
                starting.retain(|other| *other != node);
                match ending {
                    Ending::Leave => leaving.push((node, world.leave_within(node, SECOND * 5))),
                    Ending::Kill => {
                        may_lack_source |=
                            !has_other_host && world.machine(node).map().is_ok_and(|map| !map.is_empty());
                        world.kill(node);
                    }
                }
            }
        }
        for (node, leave) in leaving.clone() {
            if world.outcome(node, leave).is_some() {
                leaving.retain(|(other, _)| *other != node);
                world.shut_down(node);
            }
        }
        if let Some(&node) = starting.first() {
            assert!(world.now() < deadline, "{node:?}: {:?}", world.machine(node).why_not_ready());
        }
    }
}

fn run_all_shapes(ending: Ending) {
    for config in [seeded(0), seeded(1), PoolConfig { map_size: 0, ..seeded(0) }] {
        for count in [2, 3, 6] {
            for_each_seed(10, |world| run_scripts(world, count, &config, ending));
        }
    }
    for_each_seed(10, |world| {
        let other_host = start(world, 2, 1, &seeded(0))[0];
        put(world, other_host, "flag");
        run_scripts(world, 4, &seeded(2), ending);
    });
}

#[test]
fn neighbours_that_leave_at_once_hold_up_no_worker_for_good() {
    run_all_shapes(Ending::Leave);
}

#[test]
fn a_worker_that_leaves_tells_a_neighbour_that_is_joining_it() {
    for_each_seed(100, |world| {
        let begun = world.now();

        run_scripts(world, 2, &seeded(0), Ending::Leave);

        assert!(world.now().since(begun) < SECOND, "a worker has waited for a suspicion to end");
    });
}

#[test]
fn neighbours_that_are_killed_at_once_hold_up_no_worker_for_good() {
    run_all_shapes(Ending::Kill);
}

#[test]
fn a_worker_whose_load_has_failed_still_waits_for_a_frozen_neighbour() {
    for moment in 0..6 {
        for_each_seed(3, |world| {
            let old = start(world, 1, 2, &seeded(0));
            put(world, old[0], "flag");
            world.set_quality(Quality::wan().with_loss(0.0));
            let new = world.spawn_workers(ip(1), 2, &seeded(0));
            world.run_for(STEP * 80 * moment);

            world.pause(old[0]);
            world.kill(old[1]);
            world.run_for(SECOND * 25);

            assert!(new.iter().all(|&node| !world.is_ready(node) || has(world, node, "flag")));
            world.resume(old[0]);
            world.run_until(SECOND * 10, |world| are_ready(world, &new));
            assert!(new.iter().all(|&node| has(world, node, "flag")));
        });
    }
}

#[test]
fn a_neighbour_that_refuses_entries_because_it_leaves_holds_up_no_worker() {
    for moment in 0..40 {
        for_each_seed(3, |world| {
            let old = start(world, 1, 1, &seeded(0))[0];
            put(world, old, "flag");
            let _slow = delay_all(world, STEP * 2);
            let new = world.spawn_workers(ip(1), 1, &seeded(0))[0];
            world.put(new, "early", b"on", Put::default()).unwrap();
            world.run_for(STEP * moment);

            stop(world, &[old]);

            world.run_until(SECOND * 25, |world| world.is_ready(new));
            assert!(has(world, new, "early"));
        });
    }
}

#[test]
fn a_worker_does_not_keep_loading_from_a_neighbour_that_has_dropped_entries() {
    for_each_seed(3, |world| {
        let large = start(world, 1, 1, &seeded(0))[0];
        let small = start(world, 1, 1, &PoolConfig { map_size: 100_000, ..seeded(0) })[0];
        for key in ["a", "b", "c"] {
            world.put(large, key, &[0; 90_000], Put::default()).unwrap();
        }
        world.run_until(SECOND * 5, |world| world.machine(small).stats().map_dropped > 0);
        world.kill(large);
        world.run_for(SECOND * 10);

        let new = world.spawn_workers(ip(1), 1, &seeded(0))[0];
        world.run_until(SECOND * 20, |world| world.is_ready(new));

        assert_eq!(world.machine(new).stats().rejoins, 1);
    });
}

/// A joiner has to answer a ping if it lists other nodes, or connects from another address than the one that it advertises.
#[test]
fn a_node_hands_its_write_to_a_joiner_that_it_does_not_list_yet() {
    for_each_seed(5, |world| {
        let [writer, reader] = world.spawn(2, &seeded(0))[..] else { unreachable!() };
        let bystander = world.spawn(1, &PoolConfig { map_size: 0, ..seeded(0) })[0];
        world.join(reader, bystander);
        world.run_for(SECOND * 5);
        let _slow_pings = world.rule(|packet: &Packet<'_>| match packet.carrier {
            Carrier::Stream => PacketFate::Pass,
            Carrier::Datagram => PacketFate::Deliver(STEP * 100),
        });
        world.join(reader, writer);
        world.run_for(STEP * 50);
        assert!(world.state(reader, writer).is_some() && world.state(writer, reader).is_none());

        world.put(writer, "flag", b"on", Put::default()).unwrap();
        stop(world, &[writer]);

        assert!(has(world, reader, "flag"));
    });
}
