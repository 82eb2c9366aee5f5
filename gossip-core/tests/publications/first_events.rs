//! A new subscription may begin with a publication that was already on its way. It must then get the later ones too.

use std::time::Duration;

use gossip_core::Subjects;
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{HostId, World, for_each_seed};

use crate::scenarios::{ALL, SECOND, pool, publish, read, subscribe};

const DELAY: Duration = Duration::from_millis(100);

/// Returns a publisher and a subscriber. Their first calls are over, so later calls don't wait for the network.
fn connected_pair(world: &mut World, subjects: Subjects<'_>) -> [HostId; 2] {
    let [a, b] = pool(world);
    subscribe(world, b, subjects);
    for _ in 0..5 {
        publish(world, a, "other", b"");
        world.run_for(DELAY);
    }
    [a, b]
}

fn delay(world: &mut World, from: HostId, to: HostId, latency: Duration) {
    world.set_quality_between(from, to, Quality::lan().with_latency(Latency::Fixed(latency)));
}

#[test]
fn a_quick_batch_after_a_slow_one_leaves_no_gap() {
    for_each_seed(3, |world| {
        let [a, b] = connected_pair(world, ALL);
        delay(world, a, b, DELAY);
        publish(world, a, "1", b"");
        world.run_for(DELAY / 4);
        publish(world, a, "2", b"");
        world.run_for(DELAY / 4);
        delay(world, a, b, DELAY / 100);

        let id = subscribe(world, b, ALL);
        publish(world, a, "3", b"");

        assert_eq!(read(world, b, id), ["1", "2", "3"]);
    });
}

#[test]
fn a_loss_after_a_slow_batch_is_reported() {
    for_each_seed(3, |world| {
        let [a, b] = connected_pair(world, ALL);
        let cut = world.cut(a, b);
        publish(world, a, "1", b"");
        world.run_for(DELAY);
        for _ in 0..30 {
            publish(world, a, "burst", &vec![0; 200 << 10]);
        }
        world.run_for(DELAY);

        let id = subscribe(world, b, Subjects::Exact("1"));
        drop(cut);
        world.run_for(2 * SECOND);

        assert_eq!(read(world, b, id), ["1", "lost"]);
    });
}

#[test]
fn a_batch_that_was_built_for_an_older_hint_leaves_no_gap() {
    for_each_seed(3, |world| {
        let [a, b] = connected_pair(world, Subjects::Prefix("room:"));
        // The second publication fills a batch. Its acknowledgement settles the last two, which are still to be sent.
        for (subject, len) in [("room:1", 0), ("room:2", 300 << 10), ("room:3", 0), ("omitted", 0)] {
            world.publish(a, subject, &vec![0; len], SECOND).unwrap();
        }
        let deadline = world.now() + SECOND;
        while world.machine(b).stats().publications_received < 2 && world.now() < deadline {
            world.run_some(deadline, 1);
        }
        assert_eq!(world.machine(b).stats().publications_received, 2);
        let cut = world.cut(a, b);
        world.run_for(DELAY);

        let id = subscribe(world, b, ALL);
        publish(world, a, "new", b"");
        world.run_for(DELAY);
        drop(cut);

        assert_eq!(read(world, b, id), ["new"]);
    });
}
