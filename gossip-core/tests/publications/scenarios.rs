//! Single rules and limits, with the sizes of real nodes.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{HostId, Received, SubscriptionId, World, for_each_seed};
use gossip_core::{
    CommandError, Key, Keyring, MAX_ANNOUNCED_TOPICS, MAX_PUBLICATION_LEN, Outcome, PoolConfig, Subjects,
    TaskId,
};

pub const SECOND: Duration = Duration::from_secs(1);
pub const ALL: Subjects<'_> = Subjects::Prefix("");

pub fn pool<const N: usize>(world: &mut World) -> [HostId; N] {
    let hosts = world.spawn(N, &PoolConfig::lan(1));
    world.join_all(&hosts);
    world.run_until_agreed();
    world.run_for(SECOND);
    hosts.try_into().unwrap()
}

/// Returns how long the task took.
pub fn succeed(world: &mut World, host: HostId, task: TaskId) -> Duration {
    let took = world.run_until(10 * SECOND, |world| world.outcome(host, task).is_some());
    let outcome = world.outcome(host, task);
    assert!(matches!(outcome, Some(Outcome::Updated | Outcome::Left)), "{outcome:?}");
    took
}

pub fn subscribe(world: &mut World, host: HostId, subjects: Subjects<'_>) -> SubscriptionId {
    let (id, task) = world.subscribe(host, subjects).unwrap();
    succeed(world, host, task);
    id
}

pub fn publish(world: &mut World, host: HostId, subject: &str, data: &[u8]) -> Duration {
    let task = world.publish(host, subject, data, 10 * SECOND).unwrap();
    succeed(world, host, task)
}

/// The subjects that have arrived within a second, and "lost".
pub fn read(world: &mut World, host: HostId, id: SubscriptionId) -> Vec<String> {
    world.run_for(SECOND);
    let text = |received| match received {
        Received::Publication(publication) => publication.subject().to_owned(),
        Received::Lost => "lost".to_owned(),
    };
    std::iter::from_fn(|| world.next_publication(host, id)).map(text).collect()
}

/// Counts the bytes that links carry to a host from now on.
pub fn count_bytes_to(world: &mut World, host: HostId) -> impl Fn() -> usize + use<> {
    let bytes = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&bytes);
    world.intercept(move |write| {
        if write.is_frame && write.to == host {
            counted.fetch_add(write.bytes.len(), Relaxed);
        }
        write.bytes
    });
    move || bytes.load(Relaxed)
}

#[test]
fn no_character_of_a_subject_is_special_and_nothing_earlier_arrives() {
    for_each_seed(5, |world| {
        let [a, b] = pool(world);
        publish(world, a, "a*", b"earlier");
        let filters = [Subjects::Exact("a*"), Subjects::Prefix("a*"), Subjects::Prefix("ä"), ALL];
        let ids = filters.map(|subjects| subscribe(world, b, subjects));
        let own = subscribe(world, a, Subjects::Exact("a*"));

        for subject in ["a*", "ab", "a*>", "ä.#", "a"] {
            publish(world, a, subject, b"");
        }

        let got = ids.map(|id| read(world, b, id).join(" "));
        assert_eq!(got, ["a*", "a* a*>", "ä.#", "a* ab a*> ä.# a"]);
        assert_eq!(read(world, a, own), ["a*"]);
    });
}

#[test]
fn the_limits_are_exact() {
    for_each_seed(1, |world| {
        let [a, b] = pool(world);
        let (id, subject) = (subscribe(world, b, ALL), "s".repeat(255));

        publish(world, a, &subject, &vec![7; MAX_PUBLICATION_LEN]);

        assert_eq!(read(world, b, id), [subject.as_str()]);
        let too_long = world.publish(a, "s", &vec![7; MAX_PUBLICATION_LEN + 1], SECOND);
        assert!(matches!(too_long, Err(CommandError::TooLarge { what: "publication", .. })));
        for subject in ["", "a\0", &(subject + "s")] {
            assert_eq!(world.publish(a, subject, b"", SECOND), Err(CommandError::InvalidSubject));
            assert_eq!(world.subscribe(a, subject), Err(CommandError::InvalidSubject));
        }
    });
}

#[test]
fn a_first_publish_that_a_seed_refuses_fails_with_the_reason() {
    for_each_seed(5, |world| {
        let keyed = |byte| PoolConfig {
            keyring: Keyring::new([], Some(Key::new(&[byte; 16]).unwrap())).unwrap(),
            ..PoolConfig::lan(1)
        };
        let seed = world.spawn(1, &keyed(1))[0];
        let client = world.spawn(1, &PoolConfig { seeds: vec![world.addr(seed).to_string()], ..keyed(2) })[0];

        for _ in 0..2 {
            let task = world.publish(client, "s", b"", 10 * SECOND).unwrap();
            world.run_until(SECOND, |world| world.outcome(client, task).is_some());

            let Some(Outcome::Join(report)) = world.outcome(client, task) else {
                world.fail("it has succeeded")
            };
            assert_eq!(report.failed[0].0, world.addr(seed));
        }
        assert_eq!(world.machine(client).stats().publications_sent, 0);
    });
}

#[test]
fn a_frozen_member_delays_first_calls_by_two_seconds_and_a_healthy_one_does_not() {
    for_each_seed(5, |world| {
        let [a, b, frozen] = pool(world);
        let (_, task) = world.subscribe(frozen, ALL).unwrap();
        assert!(succeed(world, frozen, task) < SECOND / 4);
        world.pause(frozen);

        let (id, subscribed) = world.subscribe(b, ALL).unwrap();
        let hasty = world.publish(a, "hasty", b"", SECOND).unwrap();
        let took = succeed(world, b, subscribed) + publish(world, a, "s", b"");

        assert!(took >= 2 * SECOND && took < SECOND * 21 / 10, "{took:?}");
        assert!(matches!(world.outcome(a, hasty), Some(Outcome::TimedOut)));
        assert_eq!(read(world, b, id), ["s"]);
    });
}

#[test]
fn a_leave_fails_if_a_listed_subscriber_lacks_a_publication() {
    for_each_seed(5, |world| {
        let [a, b, frozen] = pool(world);
        let ids = [b, frozen].map(|host| subscribe(world, host, ALL));
        publish(world, a, "first", b"");
        world.run_for(SECOND);
        let cut = world.cut(a, frozen);
        publish(world, a, "second", b"");

        let leave = world.leave_within(a, 2 * SECOND);
        world.run_for(3 * SECOND);

        assert!(matches!(world.outcome(a, leave), Some(Outcome::TimedOut)));
        assert_eq!(world.publish(a, "third", b"", SECOND), Err(CommandError::HasLeft));
        world.kill(a);
        drop(cut);
        world.run_for(30 * SECOND);
        assert_eq!(read(world, b, ids[0]), ["first", "second"]);
        assert_eq!(read(world, frozen, ids[1]), ["first", "lost"]);
    });
}

#[test]
fn nodes_publish_and_subscribe_again_after_a_leave_and_a_join() {
    for_each_seed(5, |world| {
        let [a, b] = pool(world);
        let ids = [a, b].map(|host| subscribe(world, host, ALL));
        publish(world, a, "before", b"");
        let leave = world.leave(a);
        succeed(world, a, leave);
        world.run_for(15 * SECOND);

        world.join(a, b);
        world.run_until_agreed();
        publish(world, a, "after", b"");

        assert_eq!(read(world, a, ids[0]), ["before", "lost", "after"]);
        assert_eq!(read(world, b, ids[1]), ["before", "after"]);
    });
}

#[test]
fn a_subscription_is_no_service_and_takes_none_of_the_topics() {
    for_each_seed(3, |world| {
        let [a, b] = pool(world);
        let id = subscribe(world, b, ALL);
        assert_eq!(world.app(a).servers_changed, []);
        let topics: Vec<_> = (0..MAX_ANNOUNCED_TOPICS).map(|number| number.to_string()).collect();

        for topic in &topics {
            world.serve(b, topic, 1).unwrap();
        }
        world.run_for(2 * SECOND);
        publish(world, a, "s", b"");

        assert_eq!(read(world, b, id), ["s"]);
        assert!(topics.iter().all(|topic| world.machine(a).servers(topic).len() == 1));
        let [caller, server] = [a, b].map(|host| world.machine(host).stats());
        assert_eq!((caller.requests_replied, server.served_replied, caller.topics_called.len()), (0, 0, 0));
    });
}

#[test]
fn a_bystander_gets_no_publication_and_a_member_without_links_delays_nothing() {
    for_each_seed(3, |world| {
        let [a, b, bystander, old] = pool(world);
        world.set_links(old, false);
        world.restart(old);
        world.join(old, a);
        world.run_for(3 * SECOND);
        let (id, task) = world.subscribe(b, ALL).unwrap();
        let mut took = succeed(world, b, task);
        let received = count_bytes_to(world, bystander);

        for _ in 0..10 {
            took += publish(world, a, "s", &[0; 50_000]);
        }
        let leave = world.leave(a);

        assert!(took + succeed(world, a, leave) < SECOND);
        assert_eq!(read(world, b, id).len(), 10);
        assert!(received() < 1000);
    });
}

#[test]
fn what_is_dropped_is_counted() {
    for_each_seed(1, |world| {
        let [a, stuck, frozen] = pool(world);
        let ids = [stuck, frozen].map(|host| subscribe(world, host, ALL));
        publish(world, a, "s", b"");
        assert_eq!([read(world, stuck, ids[0]), read(world, frozen, ids[1])], [["s"], ["s"]]);
        world.pause(frozen);

        let took: Duration = (0..8).map(|_| publish(world, a, "s", &vec![0; MAX_PUBLICATION_LEN])).sum();
        world.resume(frozen);

        assert!(took < SECOND * 21 / 10, "{took:?}");
        world.run_for(3 * SECOND);
        let got = read(world, stuck, ids[0]);
        let [publisher, reader] = [a, stuck].map(|host| world.machine(host).stats());
        assert_eq!(got, ["lost", "s", "s"]);
        assert_eq!(
            read(world, frozen, ids[1]),
            ["lost", "s"],
            "the batch in transit has arrived, and was not read"
        );
        assert_eq!((reader.publications_received, reader.publications_unread), (9, 6));
        assert_eq!((publisher.publications_sent, publisher.publications_unsent), (9, 4));
        assert_eq!((publisher.subscribers, reader.subscriptions), (2, 1));
        assert!(publisher.publish_waits > 0 && reader.publications_lost_events == 2);
    });
}

/// Each publisher begins 60 publications of 130 KiB at once. The first subscriber reads one after each `pause`, and the
/// others read at once. None may lose anything.
fn flood(world: &mut World, publishers: &[HostId], subscribers: &[HostId], pause: Duration) {
    let ids: Vec<_> = subscribers.iter().map(|host| subscribe(world, *host, ALL)).collect();
    for publisher in publishers {
        for _ in 0..60 {
            world.publish(*publisher, "s", &vec![0; 130 << 10], 200 * SECOND).unwrap();
        }
    }
    let (mut counts, end) = (vec![0; ids.len()], world.now() + 100 * SECOND);
    while counts.iter().any(|count| *count < 60 * publishers.len()) {
        assert!(world.now() < end, "{counts:?}");
        for (index, (host, id)) in subscribers.iter().zip(&ids).enumerate() {
            let most = if index == 0 { 1 } else { usize::MAX };
            for received in std::iter::from_fn(|| world.next_publication(*host, *id)).take(most) {
                assert!(matches!(received, Received::Publication(_)), "a loss after {counts:?}");
                counts[index] += 1;
            }
        }
        world.run_for(pause);
    }
}

pub fn uncompressed<const N: usize>(world: &mut World) -> [HostId; N] {
    let hosts = world.spawn(N, &PoolConfig { enable_compression: false, ..PoolConfig::wan(1) });
    world.acquaint(&hosts);
    hosts.try_into().unwrap()
}

#[test]
fn a_distant_subscriber_slows_concurrent_calls_down_and_loses_nothing() {
    for latency in [100, 200] {
        for_each_seed(1, |world| {
            let [a, b] = uncompressed(world);
            world.set_quality(Quality::lan().with_latency(Latency::Fixed(Duration::from_millis(latency))));

            flood(world, &[a], &[b], Duration::from_millis(5));
        });
    }
}

#[test]
fn a_reader_that_takes_5_mib_a_second_loses_nothing_of_several_bursts_beside_a_faster_one() {
    for_each_seed(1, |world| {
        let [a, b, c, d, steady, fast] = uncompressed(world);

        flood(world, &[a, b, c, d], &[steady, fast], Duration::from_millis(25));
    });
}

#[test]
fn the_only_subscriber_loses_nothing_on_a_link_of_300_kib_a_second() {
    for_each_seed(1, |world| {
        world.set_send_buffer(6 << 10);
        world.set_quality(Quality::lan().with_latency(Latency::Fixed(Duration::from_millis(10))));
        let [a, b] = uncompressed(world);

        flood(world, &[a], &[b], Duration::from_millis(5));
    });
}

#[test]
fn a_distant_subscriber_delays_the_others_only_once_if_it_is_slow_or_frozen() {
    for (is_frozen, most) in [(false, SECOND * 15 / 2), (true, SECOND * 5 / 2)] {
        for_each_seed(1, |world| {
            // At most 850 KiB a second reach the distant one.
            world.set_send_buffer(256 << 10);
            let [a, near, far] = uncompressed(world);
            let distant = Quality::lan().with_latency(Latency::Fixed(Duration::from_millis(150)));
            world.set_quality_between(a, far, distant.clone());
            world.set_quality_between(far, a, distant);
            let readers = [near, far].map(|host| (host, subscribe(world, host, ALL)));
            publish(world, a, "first", b"");
            if is_frozen {
                world.pause(far);
            }

            let mut took = Duration::ZERO;
            for _ in 0..120 {
                took += publish(world, a, "s", &vec![0; 250 << 10]);
                for (host, id) in readers {
                    while world.next_publication(host, id).is_some() {}
                }
            }

            assert!(took < most, "{took:?}");
        });
    }
}
