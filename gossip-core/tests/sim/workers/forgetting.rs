//! Dead workers need no operator.

use gossip_core::State;

use super::*;

fn lost(world: &World, nodes: &[HostId]) -> u64 {
    nodes.iter().map(|&node| world.machine(node).stats().members_lost).sum()
}

#[test]
fn a_worker_that_has_ended_is_reported_as_dead_and_then_forgotten_by_all() {
    for end in [World::kill, World::crash] {
        for_each_seed(5, |world| {
            let agent = world.spawn(1, &seeded(2))[0];
            let [a, b] = two_hosts(world, &seeded(2));
            let others = [a[1], b[0], b[1], agent];

            end(world, a[0]);

            world.run_until(SECOND * 15, |world| world.all_see(a[0], State::Dead));
            world.run_until(SECOND * 4, |world| lost(world, &others) == 0);
        });
    }
}

#[test]
fn the_last_worker_is_not_isolated_by_a_kill() {
    for_each_seed(3, |world| {
        capture::begin();
        let workers = start(world, 1, 2, &seeded(1));
        world.run_for(SECOND * 5);

        world.kill(workers[0]);
        world.run_for(SECOND * 60);

        assert!(lost(world, &workers[1..]) == 0 && world.app(workers[1]).connectivity.is_empty());
        assert_no_warning();
    });
}

#[test]
fn a_silent_host_stays_lost_until_a_worker_there_responds() {
    for_each_seed(3, |world| {
        let [a, b] = two_hosts(world, &seeded(2));
        b.iter().for_each(|&node| world.power_off(node));
        world.run_for(SECOND * 90);
        assert_eq!(lost(world, &a), 4);

        start(world, 2, 1, &seeded(2));

        world.run_until(SECOND * 4, |world| lost(world, &a) == 0);
    });
}

#[test]
fn a_frozen_worker_returns_after_it_was_forgotten_and_revives_no_deleted_entry() {
    for_each_seed(3, |world| {
        let workers = start(world, 1, 2, &seeded(0));
        put(world, workers[0], "old");
        world.pause(workers[1]);
        // Its socket's buffer is full, so it doesn't learn that it was suspected.
        let full = world.isolate(workers[1]);
        world.run_for(SECOND * 30);
        assert_eq!((world.state(workers[0], workers[1]), lost(world, &workers[..1])), (Some(State::Left), 0));
        world.remove(workers[0], "old", false).unwrap();
        world.run_for(SECOND * 3600);

        drop(full);
        world.resume(workers[1]);

        world.run_until(SECOND * 5, |world| world.converged() && !has(world, workers[1], "old"));
        world.run_for(SECOND * 2);
        assert!(!has(world, workers[0], "old"));
        assert_eq!(world.app(workers[1]).declared_dead.len(), 1);
    });
}

#[test]
fn an_ordinary_seed_does_not_blame_its_network_for_a_crash() {
    for is_crash_last in [false, true] {
        for_each_seed(3, |world| {
            let nodes = crate::cluster(world, 3, &PoolConfig::lan(1));
            world.run_for(SECOND * 5);
            capture::begin();

            world.kill(nodes[1]);
            world.run_for(SECOND * 5);
            if is_crash_last {
                world.kill(nodes[2])
            } else {
                stop(world, &nodes[2..])
            }
            world.run_for(SECOND * 5);

            let warnings = capture::take("WARN");
            assert_eq!(world.machine(nodes[0]).stats().isolated, u64::from(is_crash_last));
            assert_eq!(world.app(nodes[0]).connectivity.len(), 1);
            assert_eq!(warnings.len(), usize::from(is_crash_last), "{warnings:?}");
            assert!(!warnings.concat().contains("network"), "{warnings:?}");
        });
    }
}
