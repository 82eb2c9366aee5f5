//! The event for broadcasts that can no longer be repaired.

use super::*;

#[test]
fn lost_broadcasts_are_reported_after_a_long_pause() {
    for_each_seed(200, |world| {
        let nodes = pool(world, 3, 0.0, &PoolConfig::lan(1));
        world.broadcast(nodes[0], b"first").unwrap();
        world.run_for(SECOND);
        // What reached the host meanwhile would wait for the process.
        let guard = world.isolate(nodes[2]);
        world.pause(nodes[2]);
        for _ in 0..3 {
            world.broadcast(nodes[0], b"lost").unwrap();
        }
        world.run_for(150 * SECOND);
        drop(guard);
        world.resume(nodes[2]);
        world.run_until_agreed();

        world.broadcast(nodes[0], b"last").unwrap();

        world.run_for(2 * MINUTE);
        let told: Vec<_> = nodes.iter().map(|&node| world.app(node).broadcasts_lost.len()).collect();
        assert_eq!(told, [0, 0, 1], "the pause is reported, but not again as a gap");
    });
}

#[test]
fn lost_broadcasts_of_an_isolated_sender_are_reported_after_an_earlier_report_too() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 3, 0.0, &PoolConfig::lan(1));
        let (sender, receiver) = (nodes[0], nodes[2]);
        world.broadcast(sender, b"first").unwrap();
        world.run_for(SECOND);
        for (reports, cut_off) in [(1, receiver), (2, sender)] {
            let guard = world.isolate(cut_off);
            world.broadcast(sender, b"lost").unwrap();
            world.run_for(90 * SECOND);
            drop(guard);

            world.run_until(MINUTE, |world| world.app(receiver).broadcasts_lost.len() == reports);
            world.run_until_agreed();
        }
        assert!(!world.app(receiver).got(b"lost"));
    });
}

#[test]
fn lost_broadcasts_are_reported_although_members_were_declared_dead_late() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 4, 0.0, &PoolConfig::wan(1));
        let guard = world.isolate(nodes[3]);
        world.broadcast(nodes[0], b"lost").unwrap();
        world.run_for(3 * MINUTE);
        drop(guard);

        world.run_until(2 * MINUTE, |world| world.agreed());
        world.run_for(15 * SECOND);

        assert!(!world.app(nodes[3]).got(b"lost"));
        assert_eq!(world.app(nodes[3]).broadcasts_lost.len(), 1);
    });
}

#[test]
fn lost_broadcasts_are_reported_although_no_member_was_declared_dead() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 4, 0.0, &PoolConfig::wan(1));
        for (seconds, reports) in [(60, 0), (140, 1)] {
            let guard = world.isolate(nodes[3]);
            world.broadcast(nodes[0], seconds.to_string().as_bytes()).unwrap();
            world.run_for(seconds * SECOND);
            drop(guard);

            world.run_until(2 * MINUTE, |world| world.agreed());

            world.run_for(MINUTE);
            assert_eq!(world.app(nodes[3]).broadcasts_lost.len(), reports, "after {seconds} s");
        }
        assert!(world.app(nodes[3]).got(b"60"));
    });
}

#[test]
fn lost_broadcasts_are_reported_in_a_small_part_that_only_suspects_the_others() {
    for_each_seed(6, |world| {
        let nodes = pool(world, 8, 0.0, &PoolConfig::wan(1));
        let small = [nodes[6], nodes[7]];
        let guard = world.partition(&[&nodes[..6], &small]);
        world.broadcast(nodes[0], b"lost").unwrap();
        world.run_for(130 * SECOND);
        drop(guard);

        world.run_until(3 * MINUTE, |world| {
            small.iter().all(|&node| !world.app(node).broadcasts_lost.is_empty())
        });

        assert!(small.iter().all(|&node| !world.app(node).got(b"lost")));
    });
}

#[test]
fn a_loss_soon_after_a_repair_is_reported_although_no_broadcast_follows() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 3, 0.0, &PoolConfig::lan(1));
        world.broadcast(nodes[0], b"first").unwrap();
        for missed in ["repaired", "lost"] {
            world.run_for(10 * SECOND);
            let guard = world.isolate(nodes[0]);
            world.broadcast(nodes[0], missed.as_bytes()).unwrap();
            drop(guard);
            world.broadcast(nodes[0], b"next").unwrap();
        }
        world.crash(nodes[0]);

        world.run_for(3 * MINUTE);

        let app = world.app(nodes[1]);
        assert!(app.got(b"repaired") && !app.got(b"lost") && app.messages.len() == 4);
        assert_eq!(app.broadcasts_lost.len(), 1);
    });
}

/// The broadcasts of `during` reach no member, and no node stores them any more when `node` is back.
fn broadcast_in_vain(world: &mut World, node: HostId, during: impl FnOnce(&mut World)) {
    let lost = world.rule(move |packet: &Packet<'_>| {
        let is_lost = packet.carrier == Carrier::Stream || packet.bytes.len() > 1000;
        if packet.from == node && is_lost { PacketFate::Drop } else { PacketFate::Pass }
    });
    during(world);
    world.run_for(70 * SECOND);
    drop(lost);
}

/// Without push/pulls or compression, so that the size of a datagram decides whether a broadcast arrives.
fn by_datagrams() -> PoolConfig {
    PoolConfig { push_pull_interval: Duration::ZERO, enable_compression: false, ..PoolConfig::lan(1) }
}

#[test]
fn a_named_broadcast_hides_no_loss() {
    for (is_first, lost_name) in [(false, ""), (false, "other"), (true, "")] {
        for_each_seed(2, |world| {
            let nodes = pool(world, 2, 0.0, &by_datagrams());
            if !is_first {
                world.broadcast(nodes[0], b"first").unwrap();
            }
            broadcast_in_vain(world, nodes[0], |world| {
                world.broadcast_named(nodes[0], lost_name.as_bytes(), &[7; 1100]).unwrap();
            });

            world.broadcast_named(nodes[0], b"load", b"0.7").unwrap();

            world.run_until(2 * MINUTE, |world| !world.app(nodes[1]).broadcasts_lost.is_empty());
            assert_eq!(stats(world, nodes[1]).relay_lost, 1);
        });
    }
}

#[test]
fn replaced_broadcasts_and_those_from_before_the_join_are_not_reported() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 3, 0.1, &PoolConfig::lan(1));
        world.broadcast(nodes[0], b"long before the join").unwrap();
        world.run_for(2 * MINUTE);
        let late = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(late, nodes[1]);
        world.run_until_agreed();

        let guard = world.isolate(nodes[2]);
        for number in 0..600_u32 {
            world.broadcast_named(nodes[0], b"load", &number.to_be_bytes()).unwrap();
            world.run_for(SECOND / 200);
        }
        drop(guard);
        world.run_for(3 * MINUTE);

        for node in [nodes[1], nodes[2], late] {
            assert!(world.app(node).got(&599_u32.to_be_bytes()));
            assert!(world.app(node).broadcasts_lost.is_empty(), "at {}", world.name(node));
        }
    });
}

#[test]
fn a_node_whose_last_member_has_left_keeps_broadcasts_for_one_that_is_suspended() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 3, 0.0, &PoolConfig::lan(1));
        world.pause(nodes[2]);
        world.run_until(40 * SECOND, |world| world.state(nodes[0], nodes[2]) == Some(State::Dead));
        world.leave(nodes[1]);
        world.run_for(SECOND);

        world.broadcast(nodes[0], b"meanwhile").unwrap();
        world.resume(nodes[2]);

        world.run_until(MINUTE, |world| world.app(nodes[2]).got(b"meanwhile"));
    });
}

#[test]
fn the_newest_named_broadcast_wins_across_a_restart_of_its_origin() {
    // The other member gets both values, or keeps the old one and passes it on late.
    for is_other_cut_off in [false, true] {
        for_each_seed(20, |world| {
            let nodes = pool(world, 3, 0.0, &PoolConfig::lan(1));
            let [origin, other, reader] = [nodes[0], nodes[1], nodes[2]];
            let reader_cut_off = world.isolate(reader);
            world.broadcast_named(origin, b"setting", b"old").unwrap();
            world.run_for(SECOND / 2);
            let (cut_off, seed) = if is_other_cut_off {
                drop(reader_cut_off);
                (world.isolate(other), reader)
            } else {
                (reader_cut_off, other)
            };
            world.restart(origin);
            world.join(origin, seed);
            world.run_for(SECOND);
            world.broadcast_named(origin, b"setting", b"new").unwrap();
            world.run_for(SECOND / 2);
            drop(cut_off);

            world.run_for(40 * SECOND);

            for node in [other, reader] {
                assert_eq!(world.app(node).messages.last().unwrap().bytes, &b"new"[..]);
            }
        });
    }
}
