//! Networks that lose, delay, duplicate, reorder and corrupt packets.

use std::time::Duration;

use gossip_core::internal::base::rng::Rng;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::keyring::{Key, Keyring};
use gossip_core::sim::HostId;
use gossip_core::sim::bounds;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::sim::link::{Bursts, Latency, Quality};

use crate::{cluster, for_each_seed};

const MINUTE: Duration = Duration::from_secs(60);

#[test]
fn a_network_that_loses_a_twentieth_raises_no_false_alarm() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 40, &PoolConfig::lan(1));
        world.set_quality(Quality::lan().with_loss(0.05).with_duplication(0.05));
        world.run_for(3 * MINUTE);

        world.crash(nodes[7]);
        let bound = bounds::agreement(world.tuning(nodes[0]), nodes.len());
        world.run_until(bound, |world| world.all_see(nodes[7], State::Dead));

        assert_eq!(world.false_alarms(), 0, "{}", world.report());
    });
}

/// Every refutation misses each observer with chance `e^-6` or so: what a broadcast that
/// is sent eight times by each of forty nodes, and often lost, leaves out. So some
/// suspicions do run out, each on one observer, and are refuted again.
#[test]
#[ignore = "slow"]
fn in_a_network_that_loses_a_fifth_false_alarms_are_few_and_crashes_found() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 40, &PoolConfig::lan(1));
        world.set_quality(Quality::lan().with_loss(0.2).with_duplication(0.05));
        world.run_for(3 * MINUTE);

        world.crash(nodes[7]);
        let bound = bounds::agreement(world.tuning(nodes[0]), nodes.len());
        world.run_until(bound, |world| world.all_see(nodes[7], State::Dead));

        let report = world.report();
        assert!(report.false_alarms <= report.suspicions / 200, "{report}");
        world.set_quality(Quality::lan());
        world.run_until_agreed();
    });
}

#[test]
#[ignore = "slow"]
fn without_stream_pings_suspects_refute_in_time() {
    for_each_seed(2, |world| {
        let bursts = Bursts { begin: 0.01, end: 0.2, loss: 0.9 };
        let config = PoolConfig { disable_tcp_pings: true, ..PoolConfig::lan(1) };
        cluster(world, 40, &config);

        world.set_quality(Quality::lan().with_loss(0.1).with_bursts(bursts));
        world.run_for(3 * MINUTE);
        world.set_quality(Quality::lan());

        let report = world.report();
        assert!(report.suspicions > 0, "the network was not bad enough: {report}");
        assert!(report.false_alarms <= report.suspicions / 200, "{report}");
        world.run_until_agreed();
    });
}

#[test]
fn streams_save_nodes_whose_datagrams_are_lost() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let deaf = nodes[3];

        let _rule = world.rule(move |packet: &Packet<'_>| {
            let lost = packet.carrier == Carrier::Datagram && packet.to == deaf;
            if lost { PacketFate::Drop } else { PacketFate::Pass }
        });
        world.run_for(MINUTE);

        assert_eq!(world.report().suspicions, 0, "{}", world.report());
    });
}

#[test]
fn a_wide_area_cluster_stays_quiet_and_finds_a_crash() {
    for_each_seed(2, |world| {
        let tail = Latency::Tail { least: Duration::from_millis(80), mean: Duration::from_millis(40) };
        world.set_quality(Quality::wan().with_latency(tail));
        let nodes = cluster(world, 40, &PoolConfig::wan(1));
        world.run_for(5 * MINUTE);
        assert_eq!(world.false_alarms(), 0);

        world.crash(nodes[7]);
        let bound = bounds::detection(world.tuning(nodes[0]), nodes.len());
        world.run_until(bound, |world| world.all_see(nodes[7], State::Dead));

        assert_eq!(world.false_alarms(), 0, "{}", world.report());
    });
}

#[test]
fn an_encrypted_pool_only_drops_corrupted_datagrams() {
    for_each_seed(2, |world| {
        let key = Key::new(&[5; 16]).unwrap();
        let config = PoolConfig { keyring: Keyring::new([], Some(key)).unwrap(), ..PoolConfig::lan(1) };
        let nodes = cluster(world, 30, &config);

        world.set_quality(Quality::lan().with_corruption(0.1));
        world.update(nodes[3], "news");
        world.run_for(2 * MINUTE);

        let refused = |node: &HostId| -> u64 { world.machine(*node).stats().refused.total() };
        let refused: u64 = nodes.iter().map(refused).sum();
        let corrupted = world.report().traffic.corrupted;
        // Damage to the first two bytes makes it another owner's.
        assert!(refused > corrupted / 2 && refused <= corrupted, "{refused} of {corrupted} refused");
        assert_eq!(world.false_alarms(), 0, "{}", world.report());
        world.set_quality(Quality::lan());
        world.run_until_agreed();
    });
}

/// Broadcasts that a push/pull brings after a partition, while the pool moves to encryption.
#[test]
fn a_message_says_whether_it_came_encrypted() {
    for_each_seed(1, |world| {
        let config = |gossip_verify_outgoing| PoolConfig {
            keyring: Keyring::new([], Some(Key::new(&[5; 16]).unwrap())).unwrap(),
            gossip_verify_incoming: false,
            gossip_verify_outgoing,
            ..PoolConfig::lan(1)
        };
        let [encrypts, writes_clear] = [true, false].map(|encrypts| world.spawn(1, &config(encrypts))[0]);
        world.join_all(&[encrypts, writes_clear]);
        world.run_until_agreed();
        world.run_for(Duration::from_secs(5));

        let cut = world.partition(&[&[encrypts], &[writes_clear]]);
        for node in [encrypts, writes_clear] {
            world.broadcast(node, b"hello").unwrap();
        }
        world.run_for(Duration::from_secs(20));
        drop(cut);

        for (reader, expected) in [(encrypts, false), (writes_clear, true)] {
            world.run_until(MINUTE, |world| !world.app(reader).messages.is_empty());
            assert_eq!(world.app(reader).messages[0].encrypted, expected);
        }
    });
}

#[test]
fn packets_that_are_minutes_late_change_nothing() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));

        let mut rng = Rng::from_seed(world.rng().child_seed());
        let late = world.rule(move |packet: &Packet<'_>| {
            let late = packet.carrier == Carrier::Datagram && rng.chance(0.1);
            if late { PacketFate::Deliver(rng.up_to(2 * MINUTE)) } else { PacketFate::Pass }
        });
        for (second, &node) in nodes[..5].iter().enumerate() {
            world.after(Duration::from_secs(5 * second as u64), move |world| {
                _ = world.update(node, "changed")
            });
        }
        for &node in &nodes[25..] {
            world.restart(node);
            world.join(node, nodes[0]);
            world.run_for(MINUTE / 6);
        }
        drop(late);
        world.run_for(2 * MINUTE);

        world.run_until_agreed();
        assert_eq!(world.false_alarms(), 0, "{}", world.report());
    });
}

#[test]
fn everything_twice_and_out_of_order_is_as_good_as_once() {
    for_each_seed(2, |world| {
        let tail = Latency::Tail { least: Duration::ZERO, mean: Duration::from_millis(60) };
        world.set_quality(Quality::lan().with_latency(tail).with_duplication(1.0));
        let nodes = cluster(world, 30, &PoolConfig::lan(1));

        world.update(nodes[3], "first");
        world.run_for(Duration::from_millis(300));
        world.update(nodes[3], "second");
        world.leave(nodes[4]);
        world.run_for(MINUTE);

        assert!(world.agreed());
        assert!(nodes.iter().all(|&node| world.belief(node, nodes[3]).unwrap().meta() == b"second"));
        assert_eq!(world.false_alarms(), 0, "{}", world.report());
    });
}
