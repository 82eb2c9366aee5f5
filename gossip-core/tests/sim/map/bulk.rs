//! Many entries at once: bursts of writes, and the copy of a large map.

use gossip_core::sim::link::Quality;

use super::*;
use crate::for_each_seed;

fn all_hold(world: &World, nodes: &[HostId], count: usize) -> bool {
    nodes.iter().all(|&node| map(world, node).len() == count)
}

fn comparisons(world: &World, nodes: &[HostId]) -> u64 {
    nodes.iter().map(|&node| world.machine(node).stats().map_comparisons).sum()
}

#[test]
fn bursts_of_several_writers_arrive_without_a_comparison_and_leave_no_connection() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 6, &PoolConfig { push_pull_interval: Duration::ZERO, ..config() });
        let outstanding = |world: &World| nodes.iter().map(|&node| world.machine(node).outstanding()).sum();
        world.run_for(SECOND * 5);
        let before: usize = outstanding(world);

        fill(world, nodes[0], "first", 600);
        fill(world, nodes[1], "second", 600);

        world.run_until(SECOND / 10, |world| all_hold(world, &nodes, 1200));
        world.run_until(SECOND * 3, |world| outstanding(world) == before);
        assert_eq!(comparisons(world, &nodes), 0);
        assert!(are_equal(world, &nodes));
    });
}

#[test]
fn a_paused_member_delays_no_burst_for_the_others_and_gets_it_later() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 4, &config());
        world.pause(nodes[3]);

        fill(world, nodes[0], "burst", 1000);
        world.run_until(SECOND / 10, |world| all_hold(world, &nodes[..3], 1000));
        world.put(nodes[0], "single", b"1", SHARED).unwrap();
        world.run_until(SECOND / 25, |world| all_have(world, &nodes[..3], "single", Some(b"1")));

        world.resume(nodes[3]);
        world.run_until(SECOND, |world| are_equal(world, &nodes));
    });
}

#[test]
fn a_paused_member_does_not_make_the_writer_repeat_a_burst() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 4, &PoolConfig { enable_compression: false, ..config() });
        let received = |world: &World| world.machine(nodes[1]).stats().stream_bytes_received;
        world.pause(nodes[3]);
        fill(world, nodes[0], "burst", 2000);

        for number in 0..3 {
            world.run_for(SECOND * 3 / 2);
            world.put(nodes[0], "single", &[number], SHARED).unwrap();
            world.run_until(SECOND / 200, |world| all_have(world, &nodes[..3], "single", Some(&[number])));
        }

        assert!((2000 * 130..2000 * 160).contains(&received(world)), "{} bytes", received(world));
    });
}

#[test]
fn a_burst_reaches_every_member_although_its_writer_leaves_at_once() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 5, &config());

        fill(world, nodes[0], "job", 600);
        let leave = world.leave(nodes[0]);
        exit_after(world, vec![(nodes[0], leave)]);

        world.run_until(SECOND, |world| all_hold(world, &nodes[1..], 600));
    });
}

#[test]
fn a_new_member_gets_a_large_map_once_and_its_deletions_too() {
    for_each_seed(1, |world| {
        let config = PoolConfig { enable_compression: false, ..config() };
        let nodes = world.spawn(2, &config);
        fill(world, nodes[0], "entry", 12_000);
        world.put(nodes[0], "entry/5", b"own", OWN).unwrap();
        world.put(nodes[1], "entry/7", b"outdated", SHARED).unwrap();
        world.put(nodes[1], "new", b"1", SHARED).unwrap();
        // So slow that the seed begins a comparison of its own meanwhile.
        world.set_quality(Quality { loss: 0.0, ..Quality::wan() });
        world.run_for(SECOND);
        world.remove(nodes[0], "entry/7", false).unwrap();

        let join = world.join(nodes[1], nodes[0]);

        finish_joins(world, vec![(nodes[1], join)], |world, node| {
            assert_eq!((map(world, node).len(), value(world, node, "entry/7")), (12_001, None));
        });
        world.run_until(SECOND * 2, |world| are_equal(world, &nodes));
        world.run_for(SECOND * 30);
        let sent = world.machine(nodes[0]).stats().stream_bytes_sent;
        assert!((12_000 * 130..12_000 * 150).contains(&sent), "{sent} bytes");
    });
}

#[test]
#[ignore = "slow"]
fn a_silent_member_delays_no_long_value_for_the_others() {
    // In the larger pool, members forward the values. Each of them is the silent one in turn.
    for (count, silent) in [(5, 4)].into_iter().chain((1..20).step_by(3).map(|silent| (20, silent))) {
        for_each_seed(1, |world| {
            let mut nodes = pool(world, count, &PoolConfig { enable_compression: false, ..config() });
            let _silence = world.isolate(nodes.remove(silent));
            let mut late = 0;

            for number in 0..100 {
                world.put(nodes[0], "profile", &[number; 2000], SHARED).unwrap();
                world.run_for(SECOND / 20);
                late += usize::from(!all_have(world, &nodes, "profile", Some(&[number; 2000])));
            }

            assert!(late <= if count == 5 { 0 } else { 5 }, "{late} late writes among {count} members");
        });
    }
}

#[test]
fn single_writes_after_a_bulk_load_are_as_fast_as_before() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 3, &config());
        world.set_quality(Quality::wan().with_loss(0.0));
        fill(world, nodes[0], "entry", 20_000);
        world.run_for(SECOND * 3 / 2);

        for (value, limit) in [(&[1; 10][..], SECOND / 10), (&[2; 2000], SECOND / 2)] {
            world.put(nodes[0], "flag", value, SHARED).unwrap();
            world.run_until(limit, |world| all_have(world, &nodes, "flag", Some(value)));
        }

        world.run_until(SECOND * 20, |world| all_hold(world, &nodes, 20_001));
    });
}

/// The datagrams and the bytes over TCP that the nodes have sent.
fn traffic(world: &World, nodes: &[HostId]) -> (u64, u64) {
    let stats = nodes.iter().map(|&node| world.machine(node).stats());
    stats.fold((0, 0), |sum, stats| (sum.0 + stats.packets_sent, sum.1 + stats.stream_bytes_sent))
}

#[test]
fn a_fast_writer_sends_batches_even_beside_a_paused_member() {
    for rate in [4000, 2000] {
        for_each_seed(1, |world| {
            let nodes = pool(world, 10, &config());
            world.pause(nodes[9]);
            let before = traffic(world, &nodes);

            for number in 0..1000 {
                world.put(nodes[0], &format!("key/{number}"), &[1; 100], SHARED).unwrap();
                world.run_for(SECOND / rate);
            }

            world.run_until(SECOND / 15, |world| all_hold(world, &nodes[..9], 1000));
            let datagrams = traffic(world, &nodes).0 - before.0;
            assert!(datagrams < 1500, "{datagrams} datagrams at {rate} writes per second");
        });
    }
}

#[test]
fn a_few_writes_at_a_time_are_not_gathered_even_soon_after_a_burst() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 4, &config());
        fill(world, nodes[0], "burst", 1000);
        let deferred = world.machine(nodes[0]).stats().map_deferred;

        for round in 1..=10 {
            world.run_for(SECOND / 5);
            fill(world, nodes[0], &round.to_string(), 30);
            world.run_until(SECOND / 500, |world| all_hold(world, &nodes, 1000 + 30 * round));
        }

        assert_eq!(world.machine(nodes[0]).stats().map_deferred, deferred);
    });
}

#[test]
fn batches_are_compressed_only_for_distant_members() {
    for (quality, bytes_each) in [(Quality::lan(), 120..160), (Quality::wan().with_loss(0.0), 1..80)] {
        for_each_seed(1, |world| {
            let nodes = pool(world, 2, &config());
            world.set_quality(quality.clone());

            fill(world, nodes[0], "burst", 1000);

            world.run_until(SECOND * 2, |world| all_hold(world, &nodes, 1000));
            // A connection's bytes are counted when it ends.
            world.run_for(SECOND * 3);
            let sent = world.machine(nodes[0]).stats().stream_bytes_sent / 1000;
            assert!(bytes_each.contains(&sent), "{sent} bytes for each entry");
        });
    }
}

#[test]
fn many_writers_send_batches_at_a_rate_at_which_one_would_not() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 8, &config());
        let before = traffic(world, &nodes).0;

        for number in 0..300 {
            for (place, &node) in nodes.iter().enumerate() {
                world.put(node, &format!("{place}/{number}"), b"1", SHARED).unwrap();
            }
            world.run_for(SECOND / 800);
        }

        world.run_until(SECOND / 10, |world| all_hold(world, &nodes, 2400));
        let datagrams = traffic(world, &nodes).0 - before;
        assert!(datagrams < 2400 * 7 / 2, "{datagrams} datagrams");
    });
}
