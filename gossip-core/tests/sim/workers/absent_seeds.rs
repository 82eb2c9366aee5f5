//! When a worker warns of a seed whose port is closed.

use super::*;

fn warnings_of_seeds() -> usize {
    capture::take("WARN").iter().filter(|line| line.contains("cannot join a seed")).count()
}

#[test]
fn a_ready_worker_gives_a_seed_a_minute_to_restart() {
    for_each_seed(3, |world| {
        let [_, restarting] = two_hosts(world, &seeded(2));
        capture::begin();

        stop(world, &restarting);
        world.run_for(SECOND * 50);
        assert_eq!(warnings_of_seeds(), 0);

        world.run_for(SECOND * 100);
        assert_ne!(warnings_of_seeds(), 0);
    });
}

#[test]
fn a_new_worker_warns_within_seconds() {
    for_each_seed(3, |world| {
        let gone = start(world, 1, 1, &seeded(1));
        stop(world, &gone);
        capture::begin();

        world.spawn_workers(ip(2), 1, &seeded(1));
        world.run_for(SECOND * 9);

        assert_ne!(warnings_of_seeds(), 0);
    });
}
