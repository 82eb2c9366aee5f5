//! Members that leave, alone or together: the remaining members list them as left, never as dead.

use std::time::Duration;

use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::{BroadcastMode, PoolConfig};
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);

fn cluster(world: &mut World, count: usize, config: &PoolConfig) -> Vec<HostId> {
    let nodes = world.spawn(count, config);
    world.acquaint(&nodes);
    world.run_for(SECOND);
    nodes
}

/// Lets `going` leave at once; the process of each ends as soon as its `leave` has returned. How long that took.
fn leave_together(world: &mut World, going: &[HostId], limit: Duration) -> Duration {
    let begun = world.now();
    let mut tasks: Vec<_> = going.iter().map(|&node| (node, world.leave(node))).collect();
    while !tasks.is_empty() {
        assert!(world.now().since(begun) < limit, "{} still leave after {limit:?}", tasks.len());
        world.run_for(Duration::from_millis(1));
        tasks.retain(|&(node, task)| match world.outcome(node, task) {
            None => true,
            Some(Outcome::Left) => {
                world.crash(node);
                false
            }
            Some(other) => panic!("{} ended with {other:?}", world.name(node)),
        });
    }
    world.now().since(begun)
}

/// An application's events about nodes that left, unless they are just a join and a leave.
fn assert_reported_as_left(world: &World, staying: &[HostId], gone: &[HostId]) {
    for &stays in staying {
        for &node in gone {
            let told = world.app(stays).news_of(&world.name(node));
            let (host, subject) = (world.name(stays), world.name(node));
            assert_eq!(told, [News::Joined, News::Left(State::Left)], "{host} of {subject}");
        }
    }
}

/// All but `stay` of `count` leave, with every seed.
fn all_but_leave(seeds: u64, count: usize, stay: usize, config: &PoolConfig, loss: f64, limit: Duration) {
    for_each_seed(seeds, |world| {
        let nodes = cluster(world, count, config);
        world.set_quality(Quality::lan().with_loss(loss));
        let (staying, going) = nodes.split_at(stay);

        leave_together(world, going, limit);
        world.run_for(10 * SECOND);

        assert_reported_as_left(world, staying, going);
    });
}

#[test]
fn three_of_four_that_leave_together_are_reported_as_left() {
    for config in [PoolConfig::local(1), PoolConfig::lan(1), PoolConfig::wan(1)] {
        all_but_leave(200, 4, 1, &config, 0.0, SECOND / 5);
    }
}

#[test]
fn seven_of_eight_that_leave_together_are_reported_as_left() {
    for config in [PoolConfig::local(1), PoolConfig::lan(1)] {
        all_but_leave(200, 8, 1, &config, 0.0, SECOND / 5);
        all_but_leave(200, 8, 3, &config, 0.0, SECOND / 5);
    }
}

#[test]
fn a_lossy_network_does_not_make_failures_of_them() {
    for loss in [0.1, 0.3] {
        all_but_leave(200, 4, 1, &PoolConfig::local(1), loss, 5 * SECOND);
        all_but_leave(200, 8, 1, &PoolConfig::lan(1), loss, 5 * SECOND);
    }
}

#[test]
fn a_large_pool_that_shrinks_to_a_few_reports_every_leave() {
    all_but_leave(2, 100, 5, &PoolConfig::lan(1), 0.01, 5 * SECOND);
}

/// Datagrams to the one that stays are lost; connections are not.
#[test]
fn a_member_that_only_tcp_reaches_is_notified_too() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let stays = nodes[0];
        let _blocked = world.rule(move |packet: &Packet<'_>| match packet.carrier {
            Carrier::Datagram if packet.to == stays => PacketFate::Drop,
            _ => PacketFate::Pass,
        });

        leave_together(world, &nodes[1..], 5 * SECOND);
        world.run_for(40 * SECOND);

        assert_reported_as_left(world, &nodes[..1], &nodes[1..]);
    });
}

#[test]
fn a_leave_does_not_wait_long_for_a_member_that_has_crashed() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));

        world.crash(nodes[3]);
        let took = leave_together(world, &nodes[2..3], 2 * SECOND);

        assert!(took < 3 * SECOND / 2, "{took:?}");
        assert_reported_as_left(world, &nodes[..2], &nodes[2..3]);
    });
}

#[test]
fn broadcasts_sent_before_a_leave_arrive() {
    for mode in [BroadcastMode::Plain, BroadcastMode::Relay] {
        let config = PoolConfig { broadcast_mode: mode, ..PoolConfig::lan(1) };
        for_each_seed(50, |world| {
            let nodes = cluster(world, 4, &config);

            world.broadcast(nodes[3], b"the last word").unwrap();
            leave_together(world, &nodes[3..], 3 * SECOND);
            world.run_for(SECOND);

            assert!(nodes[..3].iter().all(|&node| world.app(node).got(b"the last word")));
        });
    }
}

/// Broadcasts as many messages of 1000 bytes, which is more than goes out at once.
fn broadcast_many(world: &mut World, from: HostId, count: u32) -> Vec<Vec<u8>> {
    let message = |number: u32| [number.to_be_bytes().as_slice(), &[0; 996]].concat();
    let messages: Vec<_> = (0..count).map(message).collect();
    messages.iter().for_each(|message| world.broadcast(from, message).unwrap());
    messages
}

#[test]
fn a_leave_waits_until_all_broadcasts_are_sent() {
    for (broadcast_mode, count) in [(BroadcastMode::Plain, 8), (BroadcastMode::Relay, 500)] {
        let config = PoolConfig { broadcast_mode, ..PoolConfig::lan(1) };
        for_each_seed(3, |world| {
            let nodes = cluster(world, 2, &config);

            let messages = broadcast_many(world, nodes[1], count);
            leave_together(world, &nodes[1..], 10 * SECOND);
            world.run_for(SECOND);

            let got = messages.iter().filter(|message| world.app(nodes[0]).got(message));
            assert_eq!(got.count(), messages.len(), "{broadcast_mode:?}");
        });
    }
}

#[test]
fn a_leave_waits_for_broadcasts_no_longer_than_it_may() {
    for_each_seed(1, |world| {
        let config = PoolConfig { broadcast_mode: BroadcastMode::Plain, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 3, &config);

        broadcast_many(world, nodes[2], 1000);
        let task = world.task(nodes[2], |machine, now| machine.leave(now, Some(2 * SECOND)));
        let took = world.run_until(3 * SECOND, |world| world.outcome(nodes[2], task).is_some());

        assert!(took >= 2 * SECOND, "{took:?}");
        assert!(matches!(world.outcome(nodes[2], task), Some(Outcome::TimedOut)));
        assert_reported_as_left(world, &nodes[..2], &nodes[2..]);
    });
}

fn assert_all_arrived(world: &World, nodes: &[HostId], messages: &[Vec<u8>]) {
    for &node in nodes {
        assert_eq!(world.app(node).messages.len(), messages.len(), "at {}", world.name(node));
    }
}

#[test]
fn a_leave_repairs_lost_broadcasts_first() {
    for (count, loss) in [(2, 0.02), (2, 0.3), (12, 0.1)] {
        for_each_seed(4, |world| {
            let nodes = cluster(world, count, &PoolConfig::lan(1));
            world.set_quality(Quality::lan().with_loss(loss));

            let messages = broadcast_many(world, nodes[0], 150);
            leave_together(world, &nodes[..1], 10 * SECOND);

            assert_all_arrived(world, &nodes[1..], &messages);
            assert_reported_as_left(world, &nodes[1..], &nodes[..1]);
        });
    }
}

#[test]
fn a_leave_delivers_broadcasts_after_an_outage_or_fails() {
    for_each_seed(10, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        let outage = world.isolate(nodes[1]);
        let messages = broadcast_many(world, nodes[0], 3);

        let first = world.task(nodes[0], |machine, now| machine.leave(now, Some(2 * SECOND)));
        world.run_for(5 * SECOND / 2);
        assert!(matches!(world.outcome(nodes[0], first), Some(Outcome::TimedOut)));
        drop(outage);
        leave_together(world, &nodes[..1], 5 * SECOND);

        assert_all_arrived(world, &nodes[1..], &messages);
    });
}

#[test]
fn a_leave_delivers_broadcasts_to_a_member_that_only_tcp_reaches() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        let _blocked = world.rule(move |packet: &Packet<'_>| match packet.carrier {
            Carrier::Datagram => PacketFate::Drop,
            _ => PacketFate::Pass,
        });

        let messages = broadcast_many(world, nodes[0], 50);
        leave_together(world, &nodes[..1], 5 * SECOND);

        assert_all_arrived(world, &nodes[1..], &messages);
    });
}

#[test]
fn a_leave_with_broadcasts_does_not_wait_long_for_a_member_that_has_crashed() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        world.crash(nodes[2]);

        let messages = broadcast_many(world, nodes[0], 3);
        leave_together(world, &nodes[..1], 3 * SECOND);

        assert_all_arrived(world, &nodes[1..2], &messages);
    });
}

#[test]
fn members_that_all_broadcast_and_leave_do_not_wait_for_each_other() {
    for_each_seed(10, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        for &node in &nodes {
            world.broadcast(node, b"the last word").unwrap();
        }

        leave_together(world, &nodes, SECOND / 2);
    });
}

#[test]
fn a_leave_that_is_abandoned_is_announced() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        broadcast_many(world, nodes[0], 1000);

        let task = world.leave(nodes[0]);
        world.command(nodes[0], |machine, _| machine.abandon(task));
        world.run_for(SECOND / 10);

        assert_reported_as_left(world, &nodes[1..], &nodes[..1]);
    });
}

#[test]
fn a_node_that_has_left_is_notified_of_later_leaves() {
    for_each_seed(50, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));

        world.leave(nodes[2]);
        world.run_for(SECOND);
        leave_together(world, &nodes[1..2], 2 * SECOND);
        world.run_for(20 * SECOND);

        assert_reported_as_left(world, &[nodes[0], nodes[2]], &nodes[1..2]);
    });
}

#[test]
fn queued_plain_broadcasts_do_not_delay_a_cluster_that_stops_together() {
    for_each_seed(10, |world| {
        let config = PoolConfig { broadcast_mode: BroadcastMode::Plain, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 5, &config);
        for &node in &nodes {
            for number in 0..100 {
                world.broadcast(node, &[number; 500]).unwrap();
            }
        }

        let leaves: Vec<_> =
            nodes.iter().map(|&node| (node, world.leave_within(node, Duration::from_secs(5)))).collect();
        world.run_for(Duration::from_secs(1));

        for (node, leave) in leaves {
            assert!(matches!(world.outcome(node, leave), Some(Outcome::Left)));
        }
    });
}

#[test]
fn a_silent_member_does_not_make_a_short_leave_fail_if_another_has_the_broadcasts() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        world.broadcast(nodes[0], b"hello").unwrap();
        world.run_for(Duration::from_secs(3));
        world.crash(nodes[2]);

        let leave = world.leave_within(nodes[0], Duration::from_secs(1));
        world.run_for(Duration::from_millis(1100));

        assert!(matches!(world.outcome(nodes[0], leave), Some(Outcome::Left)));
    });
}

#[test]
fn a_node_that_leaves_during_its_join_is_never_declared_dead() {
    for step in 0..25 {
        for_each_seed(2, |world| {
            let nodes = cluster(world, 4, &PoolConfig::lan(1));
            world.set_quality(Quality::wan().with_loss(0.0));
            let job = world.spawn(1, &PoolConfig::lan(1))[0];
            world.join(job, nodes[0]);
            world.run_for(Duration::from_millis(15) * step);

            leave_together(world, &[job], SECOND);
            world.run_for(10 * SECOND);

            for node in nodes {
                let events = world.app(node).news_of(&world.name(job));
                assert!(
                    matches!(events[..], [] | [News::Joined, News::Left(State::Left)]),
                    "step {step}: {events:?}"
                );
            }
        });
    }
}
