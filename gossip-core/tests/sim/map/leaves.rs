//! A successful leave has lost nothing.

use gossip_core::State;
use gossip_core::sim::link::{Latency, Quality};

use super::*;
use crate::for_each_seed;

fn leave_within(world: &mut World, node: HostId, timeout: Duration) -> TaskId {
    world.task(node, |machine, now| machine.leave(now, Some(timeout)))
}

#[test]
fn writes_just_before_a_leave_survive() {
    for_each_seed(10, |world| {
        let nodes = pool(world, 4, &config());
        world.crash(nodes[1]);
        fill(world, nodes[0], "key", 3000);

        let leave = world.leave(nodes[0]);
        exit_after(world, vec![(nodes[0], leave)]);

        world.run_until(SECOND * 2, |world| nodes[2..].iter().all(|&node| map(world, node).len() == 3000));
    });
}

#[test]
fn members_that_leave_together_hand_their_writes_to_the_one_that_stays() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 12, &config());
        for &node in &nodes[1..] {
            fill(world, node, &format!("{node:?}"), 300);
        }

        let leaves = nodes[1..].iter().map(|&node| (node, world.leave(node))).collect();
        exit_after(world, leaves);

        assert_eq!(map(world, nodes[0]).len(), 11 * 300);
    });
}

#[test]
fn a_member_that_leaves_during_a_hand_over_does_not_count_as_its_receiver() {
    for_each_seed(20, |world| {
        let [stays, writer, other] = pool(world, 3, &config())[..] else { unreachable!() };
        world.set_quality(Quality::wan().with_loss(0.0));
        fill(world, writer, "key", 400);

        let (first, later) = (world.leave(writer), world.rng().up_to(SECOND / 3));
        world.run_for(later);
        let second = world.leave(other);
        exit_after(world, vec![(writer, first), (other, second)]);

        assert_eq!(map(world, stays).len(), 400);
    });
}

#[test]
fn a_leave_outlasts_an_outage_or_fails() {
    for seconds in [3, 20] {
        for_each_seed(3, |world| {
            let [heir, writer] = pool(world, 2, &config())[..] else { unreachable!() };
            let outage = world.isolate(heir);
            world.put(writer, "key", b"1", SHARED).unwrap();

            for _ in 0..2 {
                let leave = leave_within(world, writer, SECOND * seconds / 2);
                world.run_until(SECOND * seconds, |world| world.outcome(writer, leave).is_some());
                assert!(matches!(world.outcome(writer, leave), Some(Outcome::TimedOut)));
            }
            let leave = leave_within(world, writer, SECOND * 30);
            world.run_for(SECOND);
            drop(outage);
            exit_after(world, vec![(writer, leave)]);

            assert_eq!(value(world, heir, "key"), Some(&b"1"[..]));
        });
    }
}

#[test]
fn a_whole_cluster_stops_without_waiting_for_timeouts() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 20, &config());
        world.crash(nodes[0]);
        world.run_until(SECOND * 60, |world| world.all_see(nodes[0], State::Dead));
        let begun = world.now();

        let mut leaves = Vec::new();
        for &node in &nodes[1..] {
            fill(world, node, &format!("{node:?}"), 1);
            leaves.push((node, leave_within(world, node, SECOND * 30)));
        }
        exit_after(world, leaves);

        assert!(world.now().since(begun) < SECOND * 3);
    });
}

#[test]
fn the_last_member_does_not_wait_for_a_dead_one_that_had_its_writes() {
    for_each_seed(3, |world| {
        let [last, other] = pool(world, 2, &config())[..] else { unreachable!() };
        fill(world, last, "key", 10);
        world.run_for(SECOND * 3);
        world.crash(other);
        world.run_until(SECOND * 60, |world| world.state(last, other) == Some(State::Dead));

        let leave = leave_within(world, last, SECOND);

        exit_after(world, vec![(last, leave)]);
    });
}

#[test]
fn a_process_that_is_known_to_have_ended_is_not_waited_for_and_its_entries_are_freed() {
    for_each_seed(3, |world| {
        let [last, killed] = world.spawn(2, &config())[..] else { unreachable!() };
        world.put(killed, "web", b"up", OWN).unwrap();
        world.join(killed, last);
        world.run_for(SECOND * 10);
        world.kill(killed);
        world.run_for(SECOND);
        assert_eq!(world.machine(last).stats().map_departed_bytes, 0);
        fill(world, last, "key", 1);

        let leave = leave_within(world, last, SECOND);

        exit_after(world, vec![(last, leave)]);
    });
}

#[test]
fn large_own_entries_reach_every_member_before_the_notice_of_the_leave() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 25, &config());
        for key in ["first", "too much for this period"] {
            world.put(nodes[0], key, &[7; 100_000], OWN).unwrap();
        }

        world.leave(nodes[0]);

        let mut waiting = nodes[1..].to_vec();
        while !waiting.is_empty() {
            assert!(!world.run_some(world.now() + SECOND, 1));
            waiting.retain(|&node| map(world, node).len() < 2);
            assert!(waiting.iter().all(|&node| world.state(node, nodes[0]) == Some(State::Alive)));
        }
    });
}

/// A node that has just written more entries than a distant member can fetch in a second, and that member.
fn writer_and_distant_member(world: &mut World, put: Put) -> (HostId, HostId) {
    let [writer, near, distant] = pool(world, 3, &config())[..] else { unreachable!() };
    let latency = Latency::Uniform(SECOND / 5, SECOND / 4);
    for node in [writer, near] {
        world.set_quality_between(node, distant, Quality { latency, ..Quality::lan() });
    }
    for number in 0..100 {
        world.put(writer, &number.to_string(), &[7; 100_000], put).unwrap();
    }
    (writer, distant)
}

#[test]
fn a_leave_waits_for_a_member_that_is_still_receiving_own_entries() {
    for_each_seed(2, |world| {
        let (writer, distant) = writer_and_distant_member(world, OWN);

        let leave = leave_within(world, writer, SECOND * 30);

        while map(world, distant).len() < 100 {
            assert_eq!(world.state(distant, writer), Some(State::Alive));
            assert!(!world.run_some(world.now() + SECOND, 1));
        }
        exit_after(world, vec![(writer, leave)]);
    });
}

#[test]
fn a_slow_member_delays_a_leave_only_for_own_entries_while_it_responds_and_there_is_time() {
    for (put, freezes, timeout, tenths) in [(SHARED, false, 30, 15), (OWN, true, 30, 30), (OWN, false, 2, 15)]
    {
        for_each_seed(2, |world| {
            let (writer, distant) = writer_and_distant_member(world, put);
            let begun = world.now();

            let leave = leave_within(world, writer, SECOND * timeout);
            world.run_for(SECOND * 7 / 10);
            if freezes {
                world.pause(distant);
            }

            exit_after(world, vec![(writer, leave)]);
            let took = world.now().since(begun);
            assert!(took < SECOND * tenths / 10, "{put:?}, {timeout} s: {took:?}");
        });
    }
}

#[test]
fn many_own_entries_go_in_small_steps_and_free_their_memory() {
    for_each_seed(1, |world| {
        let [stays, leaves] = pool(world, 2, &config())[..] else { unreachable!() };
        for number in 0..3000 {
            world.put(leaves, &number.to_string(), b"", OWN).unwrap();
        }
        world.run_until(SECOND * 2, |world| map(world, stays).len() == 3000);
        assert_eq!([stays, leaves].map(|node| map(world, node).local_len()), [0, 3000]);

        world.leave(leaves);

        while !map(world, stays).is_empty() {
            let before = map(world, stays).len();
            assert!(!world.run_some(world.now() + SECOND, 1));
            assert!(before - map(world, stays).len() <= 2048);
        }
        let stats = world.machine(stays).stats();
        assert_eq!((stats.map_bytes, stats.map_departed_bytes), (0, 0));
    });
}

#[test]
fn a_reader_leaves_at_once_although_the_other_members_have_just_ended() {
    for (count, end) in [(2, World::kill as fn(&mut World, HostId)), (2, World::crash), (12, World::crash)] {
        for_each_seed(2, |world| {
            let nodes = pool(world, count, &config());
            fill(world, nodes[1], "key", 10);
            world.run_until(SECOND, |world| map(world, nodes[0]).len() == 10);
            nodes[1..].iter().for_each(|&node| end(world, node));

            let leave = leave_within(world, nodes[0], SECOND * 3);

            world.run_until(SECOND * 3 / 5, |world| {
                world.machine(nodes[0]).local().unwrap().state == State::Left
            });
            exit_after(world, vec![(nodes[0], leave)]);
        });
    }
}

#[test]
fn a_reader_with_the_only_copy_hands_it_to_a_member_that_is_still_loading() {
    for_each_seed(3, |world| {
        let [writer, reader] = pool(world, 2, &config())[..] else { unreachable!() };
        fill(world, writer, "key", 10_000);
        world.run_until(SECOND * 3, |world| map(world, reader).len() == 10_000);
        world.crash(writer);
        world.set_quality(Quality::wan().with_loss(0.0));
        let new = world.spawn(1, &config())[0];
        world.join(new, reader);
        world.run_until(SECOND, |world| world.state(reader, new).is_some());

        let leave = world.leave(reader);
        exit_after(world, vec![(reader, leave)]);

        world.run_until(SECOND, |world| map(world, new).len() == 10_000);
    });
}

/// Writes to the map, or broadcasts. A leave has the same rule for both.
const PRODUCERS: [fn(&mut World, HostId); 2] = [
    |world, node| fill(world, node, &format!("{node:?}"), 1),
    |world, node| world.broadcast(node, b"news").unwrap(),
];

/// Each process exits as soon as its leave returns. Returns how many leaves have failed.
fn stop_together(world: &mut World, nodes: &[HostId]) -> usize {
    let mut leaves: Vec<_> =
        nodes.iter().map(|&node| (node, leave_within(world, node, SECOND * 10))).collect();
    let mut failed = 0;
    while !leaves.is_empty() {
        world.run_for(SECOND / 1000);
        leaves.retain(|&(node, task)| {
            let Some(outcome) = world.outcome(node, task) else { return true };
            failed += usize::from(!matches!(outcome, Outcome::Left));
            world.crash(node);
            false
        });
    }
    failed
}

#[test]
fn a_pool_stops_quickly_despite_packet_loss_and_a_member_that_has_just_frozen() {
    for produce in PRODUCERS {
        for_each_seed(5, |world| {
            let nodes = pool(world, 8, &config());
            nodes.iter().for_each(|&node| produce(world, node));
            world.run_for(SECOND * 6);
            world.set_quality(Quality::lan().with_loss(0.02));
            world.pause(nodes[0]);
            let begun = world.now();

            assert_eq!(stop_together(world, &nodes[1..]), 0);
            assert!(world.now().since(begun) < SECOND * 3);
        });
    }
}

#[test]
fn the_last_leave_fails_only_while_a_lost_member_may_return_without_the_data() {
    for produce in PRODUCERS {
        for (seconds, failures) in [(60, 1), (240, 0)] {
            for_each_seed(2, |world| {
                let [last, other, lost] = pool(world, 3, &config())[..] else { unreachable!() };
                let _outage = world.isolate(lost);
                produce(world, last);
                world.run_for(SECOND * seconds);

                assert_eq!(stop_together(world, &[other]), 0);
                assert_eq!(stop_together(world, &[last]), failures, "after {seconds} s");
            });
        }
    }
}

#[test]
fn the_confirmation_of_a_member_that_leaves_too_does_not_count() {
    for produce in PRODUCERS {
        for_each_seed(5, |world| {
            let [author, other, stays] = pool(world, 3, &config())[..] else { unreachable!() };
            let _outage = world.isolate(stays);
            produce(world, author);
            world.run_for(SECOND);

            assert_eq!(stop_together(world, &[author, other]), 1);
        });
    }
}

#[test]
fn the_last_holder_of_the_map_cannot_leave_it_to_a_member_without_room() {
    for last in 0..2 {
        for_each_seed(2, |world| {
            let nodes = pool(world, 2, &config());
            fill(world, nodes[0], "key", 500);
            world.run_for(SECOND * 5);
            let small = world.spawn(1, &PoolConfig { map_size: 10_000, ..config() })[0];
            world.join(small, nodes[0]);
            world.run_for(SECOND * 60);

            assert_eq!(stop_together(world, &[nodes[1 - last]]), 0);
            assert_eq!(stop_together(world, &[nodes[last]]), 1);
        });
    }
}

#[test]
fn a_stopping_pool_gives_up_one_lost_host_but_not_the_other_side_of_a_partition() {
    for produce in PRODUCERS {
        for (lost, at_once, failures) in [(1, 1, 0), (1, 3, 0), (2, 1, 1), (2, 3, 1)] {
            for_each_seed(2, |world| {
                let nodes = pool(world, 3 + lost, &config());
                let _cut = world.partition(&[&nodes[..3], &nodes[3..]]);
                world.run_for(SECOND * 40);
                produce(world, nodes[2]);
                world.run_for(SECOND * 10);

                let failed: usize = nodes[..3].chunks(at_once).map(|some| stop_together(world, some)).sum();

                assert_eq!(failed, failures, "{lost} lost, {at_once} at once");
            });
        }
    }
}

#[test]
fn a_leave_opens_few_connections_in_a_large_pool_and_every_member_has_its_last_entry() {
    for (put, loss, pause) in
        [(OWN, 0.0, SECOND * 2), (OWN, 0.05, Duration::ZERO), (SHARED, 0.0, Duration::ZERO)]
    {
        for_each_seed(3, |world| {
            let nodes = pool(world, 60, &config());
            world.set_quality(Quality::lan().with_loss(loss));
            world.put(nodes[0], "here", b"yes", put).unwrap();
            world.run_for(pause);
            let before = world.machine(nodes[0]).stats().map_comparisons;

            world.leave(nodes[0]);

            let mut waiting = nodes[1..].to_vec();
            while world.machine(nodes[0]).local().unwrap().state == State::Alive {
                waiting.retain(|&node| map(world, node).is_empty());
                assert!(!world.run_some(world.now() + SECOND * 2, 1));
            }
            assert_eq!(waiting, []);
            let comparisons = world.machine(nodes[0]).stats().map_comparisons - before;
            assert!(comparisons <= 25, "{comparisons} comparisons");
        });
    }
}

#[test]
#[ignore = "slow"]
fn a_large_pool_with_presence_entries_stops_with_few_connections_for_each_member() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 60, &config());
        nodes.iter().for_each(|&node| world.put(node, "here", b"yes", OWN).unwrap());
        world.run_for(SECOND * 2);
        let before = world.report().traffic.streams;

        assert_eq!(stop_together(world, &nodes), 0);

        let each = (world.report().traffic.streams - before) / 60;
        assert!(each <= 30, "{each} connections for each member");
    });
}

#[test]
fn entries_at_risk_reach_the_only_member_of_a_large_pool_that_stays() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 40, &config());
        let _no_datagrams = world.block_datagrams(&nodes[..1]);
        nodes[1..].iter().for_each(|&node| fill(world, node, &format!("{node:?}"), 1));

        assert_eq!(stop_together(world, &nodes[1..]), 0);

        assert_eq!(map(world, nodes[0]).len(), 39);
    });
}
