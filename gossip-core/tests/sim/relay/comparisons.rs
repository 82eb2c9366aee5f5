//! Comparisons over TCP: a member gets each broadcast or the event, and gets the event only after a loss.

use gossip_core::internal::pool::machine::Received;
use gossip_core::sim::seed::seeds;
use gossip_testing::Progress;

use super::*;

fn has_event(world: &World, node: HostId) -> bool {
    !world.app(node).broadcasts_lost.is_empty()
}

fn is_informed(world: &World, node: HostId, message: &[u8]) -> bool {
    world.app(node).got(message) || has_event(world, node)
}

/// Drops the datagrams above this size.
fn limit_datagrams(world: &mut World, longest: usize) -> RuleGuard {
    world.rule(move |packet: &Packet<'_>| {
        let is_lost = packet.carrier == Carrier::Datagram && packet.bytes.len() > longest;
        if is_lost { PacketFate::Drop } else { PacketFate::Pass }
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sender {
    Stays,
    IsKilled,
    Restarts,
    Leaves,
    LeavesAfterwards,
}

#[test]
#[ignore = "slow: make test-release"]
fn after_a_partition_of_any_length_each_member_has_the_broadcast_or_the_event() {
    use Sender::*;
    // 40 seeds cover every length from 1 to 600 s.
    for seed in seeds(1) {
        let lengths = (1..=600)
            .filter(|seconds| u64::from(seconds - 1) % 40 == seed % 40 || (58..=62).contains(seconds));
        let progress = Progress::new(lengths.clone().count() as u64, "partitions");
        for seconds in lengths {
            progress.begin(format_args!("{seconds} s in seed {seed}"));
            for (fate, apart) in
                [(Stays, 1), (Stays, 2), (IsKilled, 2), (Restarts, 2), (Leaves, 2), (LeavesAfterwards, 1)]
            {
                let world = &mut World::new(seed * 1000 + u64::from(seconds));
                let nodes = cluster(world, 5, &PoolConfig::lan(1));
                let (readers, sender) = (&nodes[..5 - apart], nodes[4]);
                let guard = world.partition(&[readers, &nodes[5 - apart..]]);
                world.broadcast(sender, b"invalidate").unwrap();
                world.run_for(SECOND / 2);
                match fate {
                    IsKilled => world.kill(sender),
                    Restarts => world.restart(sender),
                    Leaves => _ = world.leave(sender),
                    Stays | LeavesAfterwards => {}
                }
                world.run_for(seconds * SECOND);
                drop(guard);
                if fate == LeavesAfterwards {
                    world.run_until(MINUTE, |world| world.state(sender, readers[0]) == Some(State::Alive));
                    let leave = world.leave(sender);
                    world.run_until(MINUTE, |world| world.outcome(sender, leave).is_some());
                    world.kill(sender);
                }

                world.run_for(MINUTE);

                for &reader in readers {
                    let case = format!(
                        "seed {seed}, {seconds} s, {fate:?}, {apart} apart, at {}",
                        world.name(reader)
                    );
                    assert!(is_informed(world, reader, b"invalidate"), "{case}");
                    assert!(seconds > 25 || !has_event(world, reader), "{case}");
                }
            }
        }
    }
}

#[test]
fn a_partition_or_pause_without_broadcasts_is_no_loss() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        world.broadcast(nodes[0], b"before").unwrap();
        world.run_for(SECOND);
        for apart in [1, 2] {
            let guard = world.partition(&[&nodes[..apart], &nodes[apart..]]);
            world.run_for(150 * SECOND);
            drop(guard);
            world.run_until(2 * MINUTE, |world| world.agreed());
        }
        world.pause(nodes[4]);
        world.run_for(150 * SECOND);
        world.resume(nodes[4]);

        world.run_for(3 * MINUTE);

        assert!(!nodes.iter().any(|&node| has_event(world, node)));
    });
}

#[test]
fn a_value_that_was_replaced_during_a_long_partition_is_no_loss() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let guard = world.partition(&[&nodes[..2], &nodes[2..]]);
        for round in 0..20_u8 {
            world.run_for(10 * SECOND);
            world.broadcast_named(nodes[0], b"load", &[round]).unwrap();
        }
        drop(guard);

        world.run_for(3 * MINUTE);

        assert!(all_got(world, &nodes, nodes[0], &[19]));
        assert!(!nodes.iter().any(|&node| has_event(world, node)));
    });
}

#[test]
fn new_members_inherit_the_rows_of_ended_senders_without_an_event() {
    for_each_seed(2, |world| {
        let mut nodes = cluster(world, 3, &PoolConfig::lan(1));
        for round in 0..8 {
            world.broadcast(nodes[round], b"once").unwrap();
            world.run_for(round as u32 * 15 * SECOND);
            world.leave(nodes[round]);
            nodes.extend(world.spawn(1, &PoolConfig::lan(1)));
            world.join(nodes[round + 3], nodes[round + 2]);
            world.run_for(SECOND);
        }

        world.run_for(3 * MINUTE);

        assert!(!nodes.iter().any(|&node| has_event(world, node)));
        assert_eq!(stats(world, nodes[10]).relay_origins, 8);
    });
}

#[test]
fn in_a_pool_of_two_a_restart_during_a_long_partition_is_reported() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        let guard = world.isolate(nodes[1]);
        world.broadcast(nodes[1], b"lost").unwrap();
        world.run_for(100 * SECOND);
        world.restart(nodes[1]);

        drop(guard);

        world.run_until(MINUTE, |world| has_event(world, nodes[0]));
    });
}

#[test]
fn without_udp_or_with_a_small_mtu_a_broadcast_reaches_all_within_ten_seconds() {
    for (members, longest) in [(2, 0), (5, 0), (40, 0), (2, 1280), (8, 1280), (40, 1280)] {
        for_each_seed(3, |world| {
            let nodes =
                pool(world, members, 0.0, &PoolConfig { enable_compression: false, ..PoolConfig::lan(1) });
            let _guard = limit_datagrams(world, longest);
            for (number, &sender) in nodes.iter().take(3).enumerate() {
                let message = [number as u8; 1300];

                world.broadcast(sender, &message).unwrap();

                world.run_until(10 * SECOND, |world| all_got(world, &nodes, sender, &message));
            }
        });
    }
}

#[test]
fn a_member_that_reaches_only_one_other_fetches_long_broadcasts_from_that_one() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 6, 0.0, &PoolConfig { enable_compression: false, ..PoolConfig::lan(1) });
        let (reader, unreachable) = (nodes[0], &nodes[2..]);
        let _mtu = limit_datagrams(world, 1280);
        // Their digests still arrive, and list the message.
        let _cut = world.cut_one_way(&[reader], unreachable);
        for number in 0..5 {
            let message = [number; 1300];

            world.broadcast(unreachable[0], &message).unwrap();

            world.run_until(10 * SECOND, |world| world.app(nodes[1]).got(&message));
            world.run_until(4 * SECOND, |world| world.app(reader).got(&message));
        }
    });
}

#[test]
fn a_resumed_member_that_lists_an_unknown_predecessor_brings_no_old_value_back() {
    for_each_seed(10, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        let [author, reader, sleeper] = [nodes[0], nodes[1], nodes[2]];
        // The sleeper's record outranks that of the next process, and the next reader never sees it.
        (0..5).for_each(|round| _ = world.update(author, format!("round {round}")));
        world.run_for(3 * SECOND);
        world.pause(sleeper);
        world.broadcast_named(author, b"setting", b"old").unwrap();
        world.run_for(SECOND / 10);
        world.restart(author);
        world.restart(reader);
        world.join(reader, author);
        world.run_for(3 * SECOND);
        world.broadcast_named(author, b"setting", b"new").unwrap();
        world.join(reader, sleeper);
        world.run_for(SECOND);

        world.resume(sleeper);
        world.run_for(5 * SECOND);

        assert_eq!(world.app(reader).messages.last().unwrap().bytes, "new");
        assert_eq!(world.app(reader).restarted, []);
    });
}

#[test]
fn a_resumed_member_brings_no_old_value_back() {
    for_each_seed(10, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        let [author, reader, sleeper] = [nodes[0], nodes[1], nodes[2]];
        world.pause(sleeper);
        world.broadcast_named(author, b"setting", b"old").unwrap();
        for (node, seed) in [(author, reader), (reader, author)] {
            world.run_for(3 * SECOND);
            world.restart(node);
            world.join(node, seed);
        }
        world.run_for(3 * SECOND);
        world.broadcast_named(author, b"setting", b"new").unwrap();
        world.run_for(65 * SECOND);

        world.resume(sleeper);
        world.run_for(2 * MINUTE);

        assert_eq!(world.app(reader).messages.last().unwrap().bytes, "new");
        assert!(has_event(world, sleeper) && !has_event(world, reader));
    });
}

#[test]
fn a_leave_fails_while_no_member_knows_of_the_last_broadcast() {
    // After 100 s the node has declared the others dead.
    for (seconds, is_known) in [(5, false), (100, false), (100, true)] {
        for_each_seed(2, |world| {
            let nodes = cluster(world, 3, &PoolConfig::lan(1));
            world.broadcast(nodes[0], b"known").unwrap();
            world.run_for(3 * SECOND);
            let _guard = world.isolate(nodes[0]);
            if !is_known {
                world.broadcast(nodes[0], b"unknown").unwrap();
            }
            world.run_for(seconds * SECOND);

            let leave = world.leave_within(nodes[0], 5 * SECOND);

            world.run_until(6 * SECOND, |world| world.outcome(nodes[0], leave).is_some());
            assert_eq!(
                matches!(world.outcome(nodes[0], leave), Some(Outcome::Left)),
                is_known,
                "after {seconds} s"
            );
        });
    }
}

#[test]
#[ignore = "slow"]
fn an_idle_pool_compares_nothing_and_forgets_only_ended_senders() {
    for_each_seed(1, |world| {
        let nodes = cluster(world, 3, &PoolConfig { probe_interval: 10 * SECOND, ..PoolConfig::lan(1) });
        world.broadcast(nodes[0], b"stays").unwrap();
        world.broadcast(nodes[2], b"ends").unwrap();
        world.leave(nodes[2]);
        world.run_for(MINUTE);
        world.crash(nodes[2]);
        let comparisons = |world: &World| sum(world, &nodes[..2], |stats| stats.relay_comparisons);
        let before = comparisons(world);

        world.run_for(22 * 60 * MINUTE);
        assert_eq!(comparisons(world), before);
        world.run_for(3 * 60 * MINUTE);

        assert!(comparisons(world) - before <= 4, "{} comparisons", comparisons(world) - before);
        assert_eq!([0, 1].map(|node| stats(world, nodes[node]).relay_origins), [0, 1]);
        assert!(!has_event(world, nodes[0]) && !has_event(world, nodes[1]));
    });
}

#[test]
fn a_leave_fails_if_the_only_member_that_knew_has_been_killed() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let _guard = world.partition(&[&nodes[..2], &nodes[2..]]);
        world.broadcast(nodes[0], b"invalidate").unwrap();
        world.run_for(100 * SECOND);
        world.kill(nodes[1]);
        world.run_until(10 * SECOND, |world| world.state(nodes[0], nodes[1]) == Some(State::Dead));

        let leave = world.leave_within(nodes[0], 5 * SECOND);

        world.run_until(6 * SECOND, |world| world.outcome(nodes[0], leave).is_some());
        assert!(matches!(world.outcome(nodes[0], leave), Some(Outcome::TimedOut)));
    });
}

/// Lets a node receive the only broadcast of a process that has ended.
fn hear_from_ended_sender(world: &mut World, node: HostId, number: u64) {
    let instance = number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes();
    let mut bytes =
        [&b"\x08\xf7rly\x01"[..], &[0; 8], &instance, &1_u64.to_be_bytes(), b"\x01x\0hi"].concat();
    let from = ([10, 9, 9, 9], 1).into();
    world.command(node, |machine, at| machine.handle_packet(at, Received { from, at, bytes: &mut bytes }));
}

#[test]
fn a_new_member_learns_ten_thousand_senders_in_one_comparison() {
    for_each_seed(1, |world| {
        let old = world.spawn(1, &PoolConfig::lan(1))[0];
        (1..=10_000).for_each(|number| hear_from_ended_sender(world, old, number));
        world.run_for(2 * MINUTE);
        let new = world.spawn(1, &PoolConfig::lan(1))[0];

        world.join(new, old);
        world.run_for(10 * MINUTE);

        assert_eq!(stats(world, new).relay_origins, 10_000);
        assert!(!has_event(world, new) && world.app(new).messages.is_empty());
        assert!(stats(world, new).stream_bytes_received < 400_000);
    });
}

#[test]
#[ignore = "slow"]
fn a_new_sender_every_second_keeps_traffic_and_rows_bounded() {
    // The table is full after 70 minutes. With 20 seeds, the run lasts a day.
    let seconds = 4320 * (seeds(1).end - seeds(1).start).min(20);
    let world = &mut World::new(seeds(1).start);
    let nodes = cluster(world, 2, &PoolConfig { max_members: 4096, ..PoolConfig::lan(1) });

    let progress = Progress::new(seconds, "simulated seconds");
    for second in 1..=seconds {
        progress.begin(format_args!("sender {second}"));
        hear_from_ended_sender(world, nodes[second as usize % 2], second);
        world.run_for(SECOND);
    }

    for node in nodes {
        let stats = stats(world, node);
        let rate = stats.stream_bytes_sent / seconds;
        println!("{rate} bytes a second over TCP, {} rows", stats.relay_origins);
        assert!(rate < 20_000 && stats.relay_origins <= 4096);
        assert!(!has_event(world, node) && world.app(node).messages.len() as u64 == seconds);
    }
}

#[test]
fn a_member_that_has_missed_more_than_is_stored_gets_the_latest_messages_and_the_event() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 2, 0.0, &PoolConfig { broadcast_queue_depth: 10_000, ..PoolConfig::lan(1) });
        let message = |number: u32| [&number.to_be_bytes()[..], &[0; 1296]].concat();
        let guard = world.isolate(nodes[1]);
        (0..5000).for_each(|number| world.broadcast(nodes[0], &message(number)).unwrap());
        world.run_for(25 * SECOND);

        drop(guard);
        world.run_for(90 * SECOND);

        let received = world.app(nodes[1]).messages.iter().filter(|it| it.bytes >= message(2200)).count();
        assert!(received == 2800 && has_event(world, nodes[1]), "{received} of the latest 2800");
    });
}

#[test]
fn the_last_node_leaves_although_a_member_went_silent_long_after_its_broadcast() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        world.broadcast(nodes[0], b"known").unwrap();
        world.run_for(3 * MINUTE);
        world.crash(nodes[2]);
        world.run_for(MINUTE);
        world.leave(nodes[1]);
        world.run_for(5 * SECOND);

        let leave = world.leave_within(nodes[0], 5 * SECOND);

        world.run_until(SECOND, |world| matches!(world.outcome(nodes[0], leave), Some(Outcome::Left)));
    });
}
