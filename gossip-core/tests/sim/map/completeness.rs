//! A map is complete only if the node has loaded it from a member, or has no seed other than itself.

use std::net::SocketAddr;

use super::*;
use crate::for_each_seed;

/// These nodes wait for no majority, so that only their loads decide.
fn with_seeds() -> PoolConfig {
    PoolConfig { seeds: vec!["seeds".to_owned()], min_hosts: 1, ..config() }
}

/// A node with ten entries that can't be reached, and a node that has it and itself as seeds.
fn stranded(world: &mut World) -> (HostId, HostId, impl Sized + use<>) {
    let seed = world.spawn(1, &config())[0];
    fill(world, seed, "key", 10);
    let outage = world.isolate(seed);
    let node = world.spawn(1, &with_seeds())[0];
    world.set_dns("seeds", &[seed, node]);
    world.run_for(SECOND * 40);
    (seed, node, outage)
}

/// Runs until the map of the node is complete, and returns its size at that very moment.
fn size_when_complete(world: &mut World, node: HostId) -> usize {
    let end = world.now() + SECOND * 60;
    while !map(world, node).is_complete() {
        assert!(!world.run_some(end, 1), "the map doesn't become complete");
    }
    map(world, node).len()
}

#[test]
fn a_node_whose_seeds_are_down_may_write_but_is_not_complete_until_it_has_loaded() {
    for_each_seed(3, |world| {
        let (_, node, outage) = stranded(world);
        world.put(node, "mine", b"1", SHARED).unwrap();
        assert!(map(world, node).is_first_event_sent() && !map(world, node).is_complete());

        drop(outage);

        assert_eq!(size_when_complete(world, node), 11);
    });
}

#[test]
fn a_node_whose_seeds_are_down_is_completed_only_by_a_member_with_a_map() {
    for_each_seed(3, |world| {
        let (_, node, _outage) = stranded(world);
        let without = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(without, node);
        world.run_for(SECOND * 10);
        assert!(!map(world, node).is_complete());

        let with = world.spawn(1, &config())[0];
        let entries = world.rng().below(2) * 10;
        fill(world, with, "other", entries);
        world.join(with, node);

        assert_eq!(size_when_complete(world, node), entries);
    });
}

#[test]
fn a_seed_name_without_an_address_may_be_another_node() {
    for_each_seed(1, |world| {
        let node = world.spawn(1, &with_seeds())[0];
        world.run_for(SECOND * 5);
        assert!(map(world, node).is_first_event_sent() && !map(world, node).is_complete());

        world.set_dns("seeds", &[node]);

        assert_eq!(size_when_complete(world, node), 0);
    });
}

#[test]
fn a_failed_join_ends_completeness_unless_the_node_has_had_members() {
    for_each_seed(3, |world| {
        let [alone, founder, member, down] = world.spawn(4, &config())[..] else { unreachable!() };
        world.crash(down);
        for node in [alone, founder] {
            world.put(node, "key", b"1", SHARED).unwrap();
            assert!(map(world, node).is_complete());
        }
        world.join(member, founder);
        world.run_for(SECOND * 3);

        for node in [alone, founder, member] {
            world.join(node, down);
            world.run_for(SECOND * 20);
            world.join(node, node);
        }
        world.run_for(SECOND);

        assert_eq!([alone, founder, member].map(|node| map(world, node).is_complete()), [false, true, true]);
    });
}

#[test]
fn another_address_of_the_node_itself_is_no_other_seed() {
    for_each_seed(1, |world| {
        let node = world.spawn(1, &config())[0];
        let other = SocketAddr::from(([10, 9, 9, 9], 7946));
        world.also_reach_at(node, other);

        let join = world.task(node, |machine, now| machine.join(now, vec![other.into()], None));

        finish_joins(world, vec![(node, join)], |world, node| assert!(map(world, node).is_complete()));
    });
}

#[test]
fn the_map_is_complete_if_no_member_of_the_seeds_pool_has_one() {
    for_each_seed(3, |world| {
        let without = pool(world, 3, &PoolConfig::lan(1));
        let node = world.spawn(1, &config())[0];

        let join = world.join(node, without[0]);

        finish_joins(world, vec![(node, join)], |world, node| assert!(map(world, node).is_complete()));
    });
}

#[test]
fn a_seed_without_a_map_that_joins_the_node_counts_as_reached() {
    for_each_seed(3, |world| {
        let seed = world.spawn(1, &PoolConfig::lan(1))[0];
        world.set_dns("seeds", &[seed]);
        let outage = world.isolate(seed);
        let node = world.spawn(1, &with_seeds())[0];
        world.run_for(SECOND * 100);
        drop(outage);

        world.join(seed, node);

        assert_eq!(size_when_complete(world, node), 0);
    });
}

#[test]
fn nodes_that_start_one_after_the_other_are_complete_although_a_seed_stays_down() {
    for_each_seed(5, |world| {
        let (down, first, _outage) = stranded(world);

        let second = world.spawn(1, &with_seeds())[0];
        world.set_dns("seeds", &[down, first, second]);

        world.run_until(SECOND * 5, |world| {
            [first, second].iter().all(|&node| map(world, node).is_complete())
        });
    });
}

#[test]
fn a_join_of_a_seed_that_has_dropped_entries_leaves_the_map_incomplete() {
    for_each_seed(2, |world| {
        let holder = world.spawn(1, &config())[0];
        fill(world, holder, "key", 2000);
        let small = world.spawn(1, &PoolConfig { map_size: 64 << 10, ..config() })[0];
        world.join(small, holder);
        world.run_for(SECOND * 5);
        world.kill(holder);
        world.run_for(SECOND * 60);
        let new = world.spawn(1, &config())[0];

        let join = world.join(new, small);

        finish_joins(world, vec![(new, join)], |world, new| assert!(!map(world, new).is_complete()));
    });
}

/// A node that has left but still runs, and the other member of its pool, which has the settings `other`.
fn seed_that_has_left(world: &mut World, other: &PoolConfig) -> (HostId, HostId) {
    let (seed, other) = (world.spawn(1, &config())[0], world.spawn(1, other)[0]);
    fill(world, seed, "key", 10);
    world.join(other, seed);
    world.run_for(SECOND * 5);
    world.leave(seed);
    world.run_for(SECOND * 5);
    world.set_dns("seeds", &[seed]);
    (seed, other)
}

#[test]
fn a_seed_that_has_left_and_lists_no_member_does_not_complete_the_map() {
    for settings in [with_seeds(), config()] {
        for_each_seed(3, |world| {
            let old = pool(world, 2, &config());
            let (seed, holder) = (old[0], old[1]);
            fill(world, holder, "key", 10);
            let outage = world.isolate(holder);
            world.run_for(SECOND * 60);
            world.leave(seed);
            world.run_for(SECOND * 10);
            world.set_dns("seeds", &[seed]);

            let node = world.spawn(1, &settings)[0];
            if settings.seeds.is_empty() {
                world.join(node, seed);
            }
            world.run_for(SECOND * 40);

            assert!(map(world, node).is_first_event_sent() && !map(world, node).is_complete());
            drop(outage);
            world.join(node, holder);
            assert_eq!(size_when_complete(world, node), 10);
        });
    }
}

#[test]
fn a_seed_that_has_left_and_lists_a_silent_member_does_not_complete_the_map() {
    for_each_seed(3, |world| {
        let (_, holder) = seed_that_has_left(world, &config());
        let outage = world.isolate(holder);

        let node = world.spawn(1, &with_seeds())[0];
        world.run_for(SECOND * 40);

        assert!(!map(world, node).is_complete());
        drop(outage);
        world.join(node, holder);
        assert_eq!(size_when_complete(world, node), 10);
    });
}

#[test]
fn a_seed_that_has_left_is_replaced_by_the_member_that_it_lists() {
    for (other, entries) in [(config(), 10), (PoolConfig::lan(1), 0)] {
        for_each_seed(3, |world| {
            seed_that_has_left(world, &other);

            let node = world.spawn(1, &with_seeds())[0];

            assert_eq!(size_when_complete(world, node), entries);
        });
    }
}
