//! The queues of subscriptions, with the sizes of real nodes.

use std::time::Duration;

use gossip_core::sim::{HostId, Received, SubscriptionId, World, for_each_seed};
use gossip_core::{PoolConfig, Subjects};

use crate::scenarios::{ALL, SECOND, pool, publish, read, subscribe};

const DATA: &[u8] = &[0; 250 << 10];

fn pair_with_queues_of(world: &mut World, mebibytes: usize) -> [HostId; 2] {
    let config = PoolConfig {
        subscription_queue_size: mebibytes << 20,
        enable_compression: false,
        ..PoolConfig::lan(1)
    };
    let hosts = world.spawn(2, &config);
    world.acquaint(&hosts);
    hosts.try_into().unwrap()
}

#[test]
fn a_burst_that_fits_the_chosen_size_needs_no_reader() {
    for (mebibytes, fitting) in [(1, 4), (12, 49)] {
        for_each_seed(1, |world| {
            let [a, b] = pair_with_queues_of(world, mebibytes);
            let [early, late] = [(); 2].map(|()| subscribe(world, b, ALL));

            for _ in 0..fitting {
                publish(world, a, "s", DATA);
            }
            world.run_for(5 * SECOND);
            assert_eq!(read(world, b, early), vec!["s"; fitting]);
            publish(world, a, "one more", DATA);

            assert_eq!(read(world, b, late), ["lost", "one more"]);
        });
    }
}

#[test]
fn a_healthy_reader_sets_the_pace_with_any_size_and_the_metric_shows_it() {
    for mebibytes in [1, 12] {
        for_each_seed(1, |world| {
            let [a, b] = pair_with_queues_of(world, mebibytes);
            let id = subscribe(world, b, ALL);

            for _ in 0..120 {
                world.publish(a, "s", DATA, 60 * SECOND).unwrap();
            }
            for _ in 0..120 {
                world.run_for(SECOND / 20);
                assert!(matches!(world.next_publication(b, id), Some(Received::Publication(_))));
            }

            // The log holds 16 of them, and the queue four for each MiB.
            let expected = SECOND / 20 * (120 - 16 - 4 * mebibytes as u32);
            let waited = world.machine(a).stats().publish_wait_duration.total();
            assert!(waited.abs_diff(expected) < SECOND / 5, "{waited:?}");
        });
    }
}

#[test]
fn a_stuck_reader_with_a_large_queue_delays_the_publisher_by_a_second() {
    for_each_seed(1, |world| {
        let [a, b] = pair_with_queues_of(world, 12);
        subscribe(world, b, ALL);

        let took: Duration = (0..120).map(|_| publish(world, a, "s", DATA)).sum();

        assert!(took > SECOND && took < SECOND * 3 / 2, "{took:?}");
    });
}

/// The sizes are 1,024 times smaller than on a real node. Publishes 300 "MiB" in pieces of a quarter, to a queue of 64.
fn stream_to_a_large_queue(world: &mut World, copies: usize) -> (HostId, SubscriptionId) {
    let [a, b] = pair_with_queues_of(world, 4);
    for host in [a, b] {
        world.set_publication_limits(host, 4 << 10, 256);
    }
    world.set_subscription_room(b, 64 << 10);
    let id = subscribe(world, b, ALL);
    for _ in 1..copies {
        world.subscribe_with_queue(b, ALL, Some(id)).unwrap();
    }
    for _ in 0..1200 {
        world.publish(a, "s", &[0; 183], 600 * SECOND).unwrap();
    }
    world.run_until(SECOND, |world| world.subscription_counts(b, id).unwrap().pending == 256);
    (b, id)
}

#[test]
fn a_reader_that_empties_a_large_queue_may_work_for_longer_than_a_batch_stays_open() {
    for_each_seed(3, |world| {
        let (host, id) = stream_to_a_large_queue(world, 1);

        let mut count = 0;
        for _ in 0..5 {
            let taken: Vec<_> = std::iter::from_fn(|| world.next_publication(host, id)).collect();
            assert!(taken.iter().all(|event| matches!(event, Received::Publication(_))));
            count += taken.len();
            world.run_for(16 * SECOND);
        }

        assert_eq!(count, 1200);
    });
}

#[test]
fn a_reader_of_a_large_queue_that_hangs_or_is_too_slow_is_given_up_within_two_seconds() {
    // A healthy reader takes 16 a second. Many subscriptions to the same publications don't earn a multiple of the time.
    for (copies, pause) in [(1, 2 * SECOND), (1, SECOND / 6), (20, SECOND / 20)] {
        for_each_seed(1, |world| {
            let (host, id) = stream_to_a_large_queue(world, copies);
            for _ in 0..300 * copies {
                assert!(matches!(world.next_publication(host, id), Some(Received::Publication(_))));
                world.run_for(SECOND / 16 / copies as u32);
            }

            let end = world.now() + 2 * SECOND;
            while world.now() < end {
                world.next_publication(host, id);
                world.run_for(pause);
            }

            assert!(world.machine(host).stats().publications_unread > 0, "{copies}, {pause:?}");
        });
    }
}

#[test]
fn readers_that_hang_now_and_then_leave_another_one_time_to_wake_up() {
    for_each_seed(1, |world| {
        let [a, b] = pair_with_queues_of(world, 4);
        world.set_publication_limits(b, 4 << 10, 256);
        let overfill = |world: &mut World, subject: &str| {
            let id = subscribe(world, b, Subjects::Exact(subject));
            for _ in 0..2 {
                publish(world, a, subject, &[0; 3 << 10]);
            }
            id
        };
        for number in 0..10 {
            overfill(world, &number.to_string());
            world.run_for(4 * SECOND);
        }

        let healthy = overfill(world, "s");
        world.run_for(SECOND / 10);

        assert!(matches!(world.next_publication(b, healthy), Some(Received::Publication(_))));
    });
}

#[test]
fn subscriptions_with_one_filter_share_their_data() {
    for_each_seed(1, |world| {
        let [a, b] = pool(world);
        let ids = [(); 2].map(|()| subscribe(world, b, Subjects::Exact("news")));

        for subject in ["other", "other", "news"] {
            publish(world, a, subject, b"text");
        }
        world.run_for(SECOND);

        let [Some(Received::Publication(one)), Some(Received::Publication(other))] =
            ids.map(|id| world.next_publication(b, id))
        else {
            world.fail("a publication is missing")
        };
        assert_eq!(one.data().as_ptr(), other.data().as_ptr());
    });
}

#[test]
fn a_full_subscription_does_not_delay_another_publisher_and_subject() {
    for_each_seed(1, |world| {
        let [a, b] = pair_with_queues_of(world, 1);
        let [_, calm] = ["flood", "calm"].map(|subject| subscribe(world, b, Subjects::Exact(subject)));
        for _ in 0..6 {
            publish(world, a, "flood", DATA);
        }
        world.run_for(SECOND / 20);

        publish(world, b, "calm", b"");
        world.run_for(SECOND / 20);

        assert!(world.next_publication(b, calm).is_some());
        assert_eq!(world.machine(b).stats().publications_lost_events, 0, "the flood still waits");
    });
}
