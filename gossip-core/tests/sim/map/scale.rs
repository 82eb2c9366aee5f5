//! Many members, many entries, many joins. `bench.py scale` runs these at full size.

use gossip_core::sim::link::{Latency, Quality};

use super::*;
use crate::for_each_seed;

fn size(quick: usize, full: usize) -> usize {
    if std::env::var_os("GOSSIP_CROWD").is_some() { full } else { quick }
}

#[test]
fn a_bulk_load_reaches_20_members() {
    for_each_seed(1, |world| {
        let nodes = world.spawn_crowd(20, &config());
        world.acquaint(&nodes);
        let count = size(5000, 100_000);

        fill(world, nodes[1], "key", count);

        let took = world.run_until(SECOND * 3, |world| are_equal(world, &nodes));
        assert_eq!(map(world, nodes[0]).len(), count);
        println!("{count} entries have reached 20 members after {took:?}");
    });
}

#[test]
fn a_hundred_entries_reach_a_large_pool_despite_packet_loss() {
    for_each_seed(1, |world| {
        let nodes = world.spawn_crowd(size(200, 3000), &config());
        world.acquaint(&nodes);
        world.set_quality(Quality::lan().with_loss(0.05));

        nodes[..100].iter().for_each(|&node| fill(world, node, &format!("{node:?}"), 1));

        let took =
            world.run_until(SECOND * 5, |world| nodes.iter().all(|&node| map(world, node).len() == 100));
        println!("100 entries have reached {} members after {took:?}, with 5 % loss", nodes.len());
    });
}

#[test]
fn two_halves_are_equal_two_seconds_after_they_have_met() {
    for_each_seed(2, |world| {
        let nodes = world.spawn_crowd(size(60, 200), &config());
        let (left, right) = nodes.split_at(nodes.len() / 2);
        for (half, prefix) in [(left, "left"), (right, "right")] {
            world.acquaint(half);
            fill(world, half[0], prefix, 50);
        }
        world.run_for(SECOND * 2);

        world.join(left[1], right[1]);

        let took = world.run_until(SECOND * 2, |world| are_equal(world, &nodes));
        println!("two halves of {} members are equal after {took:?}", nodes.len());
    });
}

#[test]
fn many_nodes_join_at_the_same_moment_and_load_from_each_other() {
    for_each_seed(1, |world| {
        let nodes = world.spawn_crowd(1 + size(50, 200), &config());
        fill(world, nodes[0], "key", 1000);

        let joins = nodes[1..].iter().map(|&node| (node, world.join(node, nodes[0]))).collect();
        finish_joins(world, joins, |world, node| assert_eq!(map(world, node).len(), 1000));

        let comparisons: u64 = nodes.iter().map(|&node| world.machine(node).stats().map_comparisons).sum();
        println!(
            "{} joins have ended at {:?}, after {comparisons} comparisons",
            nodes.len() - 1,
            world.now()
        );
        assert!(comparisons < 20 * nodes.len() as u64);
    });
}

#[test]
fn equal_maps_cost_only_a_few_bytes_in_each_ping() {
    let sent = [0, 64 << 20].map(|map_size| {
        let world = &mut World::new(1);
        let nodes = pool(world, 5, &PoolConfig { map_size, push_pull_interval: Duration::ZERO, ..config() });
        fill(world, nodes[0], "key", map_size.min(1000));
        world.run_for(SECOND * 10);
        let sent = |world: &World| {
            let stats = world.machine(nodes[0]).stats();
            stats.bytes_sent + stats.stream_bytes_sent
        };
        let before = sent(world);
        world.run_for(SECOND * 100);
        (sent(world) - before) / 100
    });

    assert!((1..=24).contains(&(sent[1] - sent[0])), "bytes per second without and with a map: {sent:?}");
}

#[test]
fn steady_writes_cause_little_traffic_in_comparisons() {
    for_each_seed(1, |world| {
        let nodes = world.spawn_crowd(5, &config());
        world.acquaint(&nodes);
        let count = size(20_000, 100_000);
        fill(world, nodes[0], "key", count);
        world.run_until(SECOND * 10, |world| nodes.iter().all(|&node| map(world, node).len() == count));
        // The bytes of a connection are counted when it closes.
        world.run_for(SECOND * 2);
        world.set_quality(Quality::lan().with_latency(Latency::Uniform(SECOND / 21, SECOND / 19)));
        let sent = |world: &World| -> u64 {
            nodes.iter().map(|&node| world.machine(node).stats().stream_bytes_sent).sum()
        };
        let before = sent(world);

        for number in 0..2000 {
            world.put(nodes[number % 5], &format!("key/{number}"), b"new", SHARED).unwrap();
            world.run_for(SECOND / 100);
        }

        let each = (sent(world) - before) / 20 / 5;
        println!("at {count} entries and 100 writes a second, a member sends {each} B/s over TCP");
        assert!(each < 12_000);
    });
}
