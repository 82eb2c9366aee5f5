//! What hints save and cost, with the sizes of real nodes.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{HostId, World, for_each_seed};
use gossip_core::{Outcome, Subjects};

use crate::scenarios::{SECOND, count_bytes_to, pool, publish, read, subscribe, uncompressed};

/// Publishes ten times a second to a subject without subscribers, and runs `between` after each publication. Returns the
/// number of frames on all links.
fn chatter(world: &mut World, host: HostId, seconds: usize, mut between: impl FnMut(&mut World)) -> usize {
    let frames = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&frames);
    world.intercept(move |write| {
        counted.fetch_add(usize::from(write.is_frame), Relaxed);
        write.bytes
    });
    for _ in 0..10 * seconds {
        let next = world.now() + SECOND / 10;
        publish(world, host, "unwanted", b"");
        between(world);
        world.run_for(next.since(world.now()));
    }
    frames.load(Relaxed)
}

#[test]
fn a_member_is_seldom_woken_for_other_subjects_and_former_ones() {
    for_each_seed(3, |world| {
        let [a, b] = pool(world);
        subscribe(world, b, Subjects::Prefix("room:"));
        chatter(world, a, 5, |_| ());
        let former = subscribe(world, b, Subjects::Exact("unwanted"));
        assert!(chatter(world, a, 2, |_| ()) >= 40);
        world.unsubscribe(b, former);

        let frames = chatter(world, a, 30, |_| ());

        assert!(frames <= 30, "{frames} frames for 300 publications");
    });
}

#[test]
fn subscriptions_that_change_all_the_time_cost_hardly_any_hints() {
    for_each_seed(3, |world| {
        let [a, b] = pool(world);
        subscribe(world, b, Subjects::Exact("first"));
        chatter(world, a, 1, |_| ());

        let frames = chatter(world, a, 20, |world| {
            for _ in 0..4 {
                let subject = format!("{:?}", world.now());
                subscribe(world, b, Subjects::Exact(&subject));
                world.run_for(Duration::from_millis(24));
            }
        });

        assert!(frames <= 2 * 200 + 20, "{frames} frames for 200 publications");
    });
}

#[test]
fn a_lone_publication_takes_two_frames() {
    for_each_seed(1, |world| {
        let [a, b] = pool(world);
        subscribe(world, b, Subjects::Prefix(""));
        publish(world, a, "first", b"");
        world.run_for(SECOND);

        assert_eq!(chatter(world, a, 1, |world| world.run_for(SECOND / 2)), 2 * 10);
    });
}

#[test]
fn a_burst_after_deferred_publications_still_waits_for_a_paused_member() {
    for_each_seed(1, |world| {
        let [a, b, eager] = pool(world);
        let id = subscribe(world, b, Subjects::Exact("wanted"));
        subscribe(world, eager, Subjects::Exact("unwanted"));
        chatter(world, a, 4, |_| ());

        world.pause(b);
        for _ in 0..30 {
            world.publish(a, "burst", &[0; 200 << 10], 10 * SECOND).unwrap();
        }
        world.run_for(SECOND * 3 / 2);
        world.resume(b);
        publish(world, a, "wanted", b"");

        assert_eq!(read(world, b, id), ["wanted"]);
    });
}

#[test]
fn a_member_on_a_slow_link_keeps_its_quiet_subject_beside_a_busy_one() {
    for_each_seed(1, |world| {
        // About 1 MB a second reaches the far member, and the busy subject has 4 MB a second.
        world.set_send_buffer(40 << 10);
        let [a, near, far] = uncompressed(world);
        let distant = Quality::lan().with_latency(Latency::Fixed(Duration::from_millis(20)));
        world.set_quality_between(a, far, distant.clone());
        world.set_quality_between(far, a, distant);
        let (busy, quiet) = (subscribe(world, near, "busy".into()), subscribe(world, far, "quiet".into()));
        let received = count_bytes_to(world, far);

        for _ in 0..60 {
            publish(world, a, "busy", &vec![0; 200_000]);
            publish(world, a, "quiet", b"");
            world.run_for(SECOND / 20);
            while world.next_publication(near, busy).is_some() {}
        }

        assert_eq!(read(world, far, quiet), ["quiet"; 60]);
        assert_eq!(world.machine(a).stats().publish_waits, 0);
        assert!((200_000..250_000).contains(&received()), "only the first batch is whole");
    });
}

#[test]
fn a_leave_fails_only_over_what_the_latest_hint_matches_and_the_member_reports_a_loss_anyway() {
    for (subject, succeeds) in [("wanted", false), ("unannounced", true)] {
        for_each_seed(3, |world| {
            let [a, other, b] = pool(world);
            subscribe(world, other, Subjects::Exact("unwanted"));
            subscribe(world, b, Subjects::Exact("wanted"));
            chatter(world, a, 1, |_| ());
            let _cut = (world.cut(a, b), world.cut(b, a));
            let id = subscribe(world, b, Subjects::Exact(subject));
            publish(world, a, subject, b"");
            chatter(world, a, 1, |_| ());

            let leave = world.leave_within(a, 2 * SECOND);
            world.run_for(5 * SECOND);

            assert_eq!(matches!(world.outcome(a, leave), Some(Outcome::Left)), succeeds);
            assert_eq!(read(world, b, id), ["lost"]);
        });
    }
}
