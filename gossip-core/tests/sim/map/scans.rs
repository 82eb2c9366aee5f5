//! A comparison ends, although new keys keep appearing after the last one that it has received.

use gossip_core::sim::link::Quality;

use super::*;
use crate::for_each_seed;

/// Writes 30 messages a second from now on, with ascending keys.
fn send_messages(world: &mut World, node: HostId, number: usize) {
    let put = Put { own: true, ttl: Some(SECOND * 2) };
    world.put(node, &format!("message/{number:09}"), b"text", put).unwrap();
    world.after(SECOND / 30, move |world| send_messages(world, node, number + 1));
}

#[test]
fn a_join_ends_while_numbered_keys_are_written_and_expire() {
    for_each_seed(2, |world| {
        let [seed, node] = world.spawn(2, &config())[..] else { unreachable!() };
        world.set_quality(Quality::wan().with_loss(0.0));
        fill(world, seed, "flag", 3000);
        send_messages(world, seed, 0);
        world.run_for(SECOND * 5);
        let begun = world.now();

        let join = world.join(node, seed);

        finish_joins(world, vec![(node, join)], |world, node| {
            assert_eq!(map(world, node).shared_len(), 3000);
            assert!(world.machine(node).stats().map_old_deletion_bytes > 0);
            assert!(world.now().since(begun) < SECOND * 4);
        });
    });
}

#[test]
fn lost_writes_are_repaired_while_numbered_keys_expire() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 3, &config());
        world.set_quality(Quality::wan().with_loss(0.03));
        send_messages(world, nodes[0], 0);

        for number in 0..200 {
            world.put(nodes[1], &format!("flag/{number}"), b"on", SHARED).unwrap();
            world.run_for(SECOND / 10);
        }

        world.run_until(SECOND * 10, |world| nodes.iter().all(|&node| map(world, node).shared_len() == 200));
    });
}

#[test]
fn a_member_fetches_old_deletions_once_however_often_it_joins() {
    for_each_seed(1, |world| {
        let config = PoolConfig { enable_compression: false, ..config() };
        let [seed, node] = world.spawn(2, &config)[..] else { unreachable!() };
        for number in 0..3000 {
            world
                .put(seed, &format!("session/{number}"), b"", Put { own: false, ttl: Some(SECOND) })
                .unwrap();
        }
        world.run_for(SECOND * 2);

        let received = [(); 3].map(|()| {
            world.join(node, seed);
            world.run_for(SECOND * 3);
            world.machine(node).stats().stream_bytes_received
        });

        let old = [seed, node].map(|node| world.machine(node).stats().map_old_deletion_bytes);
        assert!(old[0] > 3000 * 200 && old[0] == old[1], "{old:?}");
        assert!(received[2] - received[0] < 10_000, "{received:?}");
    });
}
