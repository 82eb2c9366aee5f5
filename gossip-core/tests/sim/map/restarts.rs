//! Which old deletions a node with a file downloads when it starts.

use super::*;
use crate::for_each_seed;

/// Writes and deletes entries, and waits until their tombstones are retired.
fn churn(world: &mut World, node: HostId, prefix: &str, count: usize) {
    fill(world, node, prefix, count);
    for number in 0..count {
        world.remove(node, &format!("{prefix}/{number}"), false).unwrap();
    }
    world.run_for(SECOND * 200);
}

#[test]
fn a_start_fetches_the_deletions_that_its_file_lacks_and_few_others() {
    // All tombstones would take about 160,000 bytes. Each comparison that the peer begins brings 2,000.
    for (missed, bytes_max) in [(0, 16_000), (50, 32_000)] {
        for_each_seed(1, |world| {
            let nodes = pool(world, 2, &PoolConfig { enable_compression: false, ..with_file() });
            let stats = |world: &World, node: usize| world.machine(nodes[node]).stats();
            churn(world, nodes[0], "known", 3000);
            world.crash(nodes[1]);
            churn(world, nodes[0], "missed", missed);

            world.restart(nodes[1]);
            let join = world.join(nodes[1], nodes[0]);
            finish_joins(world, vec![(nodes[1], join)], |_, _| {});
            world.run_for(SECOND);

            assert_eq!(stats(world, 1).map_old_deletion_bytes, stats(world, 0).map_old_deletion_bytes);
            let received = stats(world, 1).stream_bytes_received;
            assert!(received < bytes_max, "{received} bytes for {missed} deletions");
        });
    }
}
