//! A leave that succeeds says whether a member that stays has confirmed the node's data.

use gossip_core::sim::link::Quality;

use super::*;
use crate::for_each_seed;

/// Writes to the map, or broadcasts.
const PRODUCERS: [fn(&mut World, HostId); 2] =
    [|world, node| fill(world, node, "key", 10), |world, node| world.broadcast(node, b"news").unwrap()];

/// Expects a success, and returns whether it is confirmed.
pub(super) fn leave(world: &mut World, node: HostId, timeout: Duration) -> bool {
    let task = world.leave_within(node, timeout);
    world.run_until(timeout + SECOND, |world| world.outcome(node, task).is_some());
    assert!(matches!(world.outcome(node, task), Some(Outcome::Left)));
    world.leave_confirmed(node)
}

#[test]
fn healthy_members_leave_confirmed_down_to_the_last_and_a_join_resets_that() {
    for produce in PRODUCERS {
        for_each_seed(3, |world| {
            let nodes = pool(world, 4, &config());
            produce(world, nodes[0]);
            world.run_for(SECOND);
            assert!(!world.leave_confirmed(nodes[0]));

            assert!(leave(world, nodes[0], SECOND * 5));
            world.join(nodes[0], nodes[1]);
            assert!(!world.leave_confirmed(nodes[0]));
            world.run_for(SECOND);

            assert!(nodes.iter().all(|&node| leave(world, node, SECOND * 5)));
        });
    }
}

#[test]
fn the_last_node_of_one_side_of_a_partition_is_unconfirmed_however_long_that_has_lasted() {
    for produce in PRODUCERS {
        for seconds in [0, 600] {
            for_each_seed(2, |world| {
                let nodes = pool(world, 4, &config());
                let _cut = world.partition(&[&nodes[..2], &nodes[2..]]);
                world.run_for(SECOND * seconds);
                produce(world, nodes[0]);

                leave(world, nodes[0], SECOND * 10);
                world.crash(nodes[0]);
                assert!(!leave(world, nodes[1], SECOND * 10));
                world.run_for(SECOND * 2);
                assert!(!leave(world, nodes[1], SECOND * 10), "a second call knows no more");
            });
        }
    }
}

#[test]
fn a_member_without_a_map_confirms_no_entries() {
    for count in [0, 1] {
        for_each_seed(2, |world| {
            let [holder, client] = [config(), PoolConfig::lan(1)].map(|config| world.spawn(1, &config)[0]);
            world.join(client, holder);
            fill(world, holder, "key", count);
            world.run_for(SECOND);

            assert_eq!(leave(world, holder, SECOND * 5), count == 0);
        });
    }
}

#[test]
fn a_member_that_has_only_the_number_of_another_writers_broadcast_confirms_nothing() {
    for_each_seed(4, |world| {
        let [writer, holder, late] = pool(world, 3, &config())[..] else { unreachable!() };
        world.run_for(SECOND * 15);
        let cut = world.isolate(late);
        world.broadcast(writer, b"news").unwrap();
        world.run_for(SECOND * 6 / 10);
        world.kill(writer);
        world.run_for(SECOND / 20);
        drop(cut);

        let is_confirmed = leave(world, holder, SECOND * 5);

        world.kill(holder);
        world.run_for(SECOND * 5);
        assert!(!is_confirmed || world.app(late).messages.len() == 1);
    });
}

#[test]
fn a_leave_is_confirmed_while_the_others_keep_broadcasting() {
    for_each_seed(25, |world| {
        let nodes = pool(world, 6, &config());
        for tick in 0..400 {
            let writer = nodes[1 + tick as usize % 5];
            world.after(SECOND / 100 * tick, move |world| world.broadcast(writer, b"news").unwrap());
        }
        world.run_for(SECOND * 2);

        assert!(leave(world, nodes[0], SECOND * 5));
    });
}

/// The only member with the entries of a writer that has left, and a new member that is frozen before it has them.
fn holder_and_frozen_successor(world: &mut World) -> [HostId; 2] {
    // A holder without a file waits this long for any silent member, which would hide the wait for one that loads.
    let impatient = PoolConfig { tcp_timeout: SECOND, ..config() };
    let [writer, holder] = pool(world, 2, &impatient)[..] else { unreachable!() };
    fill(world, writer, "key", 1000);
    assert!(leave(world, writer, SECOND * 5));
    world.crash(writer);
    let new = world.spawn(1, &config())[0];
    world.join(new, holder);
    world.run_until(SECOND, |world| world.state(holder, new).is_some());
    world.pause(new);
    [holder, new]
}

#[test]
fn the_last_holder_waits_for_a_member_that_is_loading() {
    for_each_seed(5, |world| {
        let [holder, new] = holder_and_frozen_successor(world);
        world.after(SECOND * 3, move |world| world.resume(new));

        assert!(leave(world, holder, SECOND * 5));

        assert_eq!(map(world, new).len(), 1000);
    });
}

#[test]
fn that_wait_does_not_make_the_leave_fail() {
    for tenths in [10, 13, 20, 30, 300] {
        for_each_seed(3, |world| {
            let [holder, _] = holder_and_frozen_successor(world);

            assert!(!leave(world, holder, SECOND * tenths / 10));
        });
    }
}

#[test]
fn a_leave_does_not_wait_for_a_new_member_that_has_loaded_the_map() {
    for_each_seed(5, |world| {
        let [holder, new] = holder_and_frozen_successor(world);
        world.resume(new);
        world.run_for(SECOND * 2);
        world.pause(new);
        let begun = world.now();

        assert!(!leave(world, holder, SECOND * 30));

        assert!(world.now().since(begun) < SECOND * 2);
    });
}

/// Stops a pool that has entries and broadcasts, `together` members at a time. Returns how many are unconfirmed.
fn stop_pool(world: &mut World, count: usize, together: usize, quality: Quality) -> usize {
    let nodes = pool(world, count, &config());
    world.set_quality(quality);
    for produce in PRODUCERS {
        nodes.iter().take(2).for_each(|&node| produce(world, node));
    }
    let mut unconfirmed = 0;
    for group in nodes.chunks(together) {
        world.run_for(SECOND * 2);
        let mut leaves: Vec<_> =
            group.iter().map(|&node| (node, world.leave_within(node, SECOND * 5))).collect();
        while !leaves.is_empty() {
            world.run_for(SECOND / 1000);
            let ended: Vec<_> =
                leaves.extract_if(.., |(node, task)| world.outcome(*node, *task).is_some()).collect();
            for (node, _) in ended {
                unconfirmed += usize::from(!world.leave_confirmed(node));
                world.crash(node);
            }
        }
    }
    unconfirmed
}

#[test]
#[ignore = "slow: make test-release"]
fn at_most_one_in_a_hundred_healthy_leaves_is_unconfirmed() {
    let (mut leaves, mut unconfirmed) = (0, 0);
    let rolling = [(2, 1), (3, 1), (3, 3), (8, 1), (8, 2), (24, 6)];
    for (quality, stops) in [
        (Quality::lan(), &rolling[..]),
        // On worse networks, some members of a large pool that stops at once don't learn that all others leave too.
        (Quality::lan(), &[(8, 8), (24, 24)]),
        (Quality::lan().with_loss(0.01), &rolling),
        (Quality::wan().with_loss(0.0), &rolling),
    ] {
        for &(count, together) in stops {
            for seed in 0..4 {
                unconfirmed += stop_pool(&mut World::new(seed), count, together, quality.clone());
                leaves += count;
            }
        }
    }
    assert!(unconfirmed * 100 <= leaves, "{unconfirmed} of {leaves}");
}

#[test]
fn own_entries_and_a_saved_map_need_no_heir_but_a_shared_deletion_does() {
    for (settings, put, is_confirmed) in
        [(config(), OWN, true), (with_file(), SHARED, true), (config(), SHARED, false)]
    {
        for_each_seed(2, |world| {
            let [holder, client] = [&settings, &PoolConfig::lan(1)].map(|config| world.spawn(1, config)[0]);
            world.join(client, holder);
            world.put(holder, "web", b"up", OWN).unwrap();
            world.put(holder, "gone", b"", put).unwrap();
            world.remove(holder, "gone", put.own).unwrap();
            world.run_for(SECOND);

            assert_eq!(leave(world, holder, SECOND * 5), is_confirmed);
        });
    }
}

#[test]
fn a_file_is_not_enough_while_a_member_with_a_map_may_stay() {
    for_each_seed(2, |world| {
        let [reader, writer] = pool(world, 2, &with_file())[..] else { unreachable!() };
        fill(world, writer, "key", 1);
        world.run_for(SECOND * 2);
        world.pause(writer);

        assert!(!leave(world, reader, SECOND * 5));
    });
}

/// Thirty members stop within 20 ms, just after `writers` of them have produced data. Returns how many are unconfirmed.
fn stop_writers(world: &mut World, producers: &[fn(&mut World, HostId)], writers: usize) -> usize {
    let mut waiting = pool(world, 30, &config());
    for produce in producers {
        waiting[..writers].iter().for_each(|&node| produce(world, node));
    }
    let (begun, mut leaves, mut unconfirmed) = (world.now(), Vec::new(), 0);
    while !waiting.is_empty() || !leaves.is_empty() {
        leaves.extend(waiting.pop().map(|node| (node, world.leave_within(node, SECOND * 5))));
        world.run_for(SECOND / 1500);
        let ended: Vec<_> =
            leaves.extract_if(.., |(node, task)| world.outcome(*node, *task).is_some()).collect();
        for (node, _) in ended {
            unconfirmed += usize::from(!world.leave_confirmed(node));
            world.crash(node);
        }
    }
    assert!(world.now().since(begun) < SECOND * 2);
    unconfirmed
}

#[test]
#[ignore = "slow"]
fn thirty_writers_that_stop_together_are_all_confirmed() {
    for producers in [&PRODUCERS[..1], &PRODUCERS[1..], &PRODUCERS] {
        for writers in [10, 30] {
            for_each_seed(3, |world| assert_eq!(stop_writers(world, producers, writers), 0));
        }
    }
}

#[test]
fn a_member_that_has_missed_a_replaced_broadcast_confirms_at_once_and_reports_no_loss() {
    for_each_seed(4, |world| {
        let [sender, heir] = pool(world, 2, &config())[..] else { unreachable!() };
        let cut = world.isolate(heir);
        world.broadcast_named(sender, b"price", b"3").unwrap();
        world.run_for(SECOND / 100);
        drop(cut);
        world.broadcast_named(sender, b"price", b"4").unwrap();
        let begun = world.now();

        assert!(leave(world, sender, SECOND * 5) && world.now().since(begun) < SECOND / 5);

        world.kill(sender);
        let later = world.spawn(1, &config())[0];
        world.join(later, heir);
        world.run_for(SECOND * 70);
        assert_eq!(world.machine(heir).stats().relay_lost, 0);
    });
}
