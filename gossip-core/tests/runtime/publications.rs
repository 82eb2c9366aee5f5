//! Publish and subscribe with real threads and queues. `tests/publications` checks the rules.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use std::thread;
use std::time::Duration;

use gossip_core::{
    CommandError, Error, Event, Events, Gossip, Key, Keyring, MAX_HEADERS_LEN, MAX_PUBLICATION_LEN, Pool,
    PoolConfig, Publication, Subjects,
};

use crate::support::{PATIENCE, eventually, join, node, started_with};

const ALL: Subjects<'_> = Subjects::Prefix("");

/// Two members, of which neither declares the other dead on a busy machine.
fn pair() -> ([Gossip; 2], Pool, Pool) {
    let [(a, ada, _), (b, bob, _)] = ["ada", "bob"].map(|name| started_with(name, PoolConfig::wan(1)));
    join(&bob, &a);
    ([a, b], ada, bob)
}

#[track_caller]
fn next(events: &Events) -> Publication {
    match events.take_one(Some(PATIENCE)) {
        Ok(Event::Published { publication, .. }) => publication,
        other => panic!("{other:?}"),
    }
}

fn number(publication: &Publication) -> u32 {
    u32::from_be_bytes(*publication.data().first_chunk().unwrap())
}

#[test]
fn the_longest_publication_arrives_with_its_headers_here_and_there() {
    let (_nodes, ada, bob) = pair();
    let queues = [Events::new(1), Events::new(1)];
    let _kept =
        [ada.subscribe_to(ALL, &queues[0], 0).unwrap(), bob.subscribe_to(ALL, &queues[1], 0).unwrap()];
    let (subject, value) = ("s".repeat(255), "v".repeat(MAX_HEADERS_LEN - 1));
    let data: Vec<_> = (0..MAX_PUBLICATION_LEN).map(|index| (index % 251) as u8).collect();

    for _ in 0..2 {
        ada.with_headers([("H", &value)]).unwrap().publish(&subject, &data, PATIENCE).unwrap();
    }

    for publication in queues.iter().flat_map(|events| [next(events), next(events)]) {
        assert!(publication.subject() == subject && publication.data() == data);
        assert!(*publication.sender() == "ada" && publication.headers().get("h") == Some(&value));
    }
}

#[test]
fn each_thread_keeps_its_order_and_a_leave_delivers_all_that_has_succeeded() {
    let (_nodes, ada, bob) = pair();
    let (events, made) = (Events::new(1), [0, 0, 0].map(AtomicU32::new));
    let _kept = bob.subscribe_to(ALL, &events, 0).unwrap();
    let publish = |index: usize| {
        for number in 0_u32.. {
            let mut data = vec![0; if number % 500 == 7 { 300_000 } else { 100 }];
            data[..4].copy_from_slice(&number.to_be_bytes());
            match ada.publish(&index.to_string(), &data, PATIENCE) {
                Ok(()) => made[index].store(number + 1, SeqCst),
                Err(error) => {
                    return assert!(matches!(error, Error::Command(CommandError::HasLeft)), "{error}");
                }
            }
        }
    };

    let read = thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let mut read = [0; 3];
            while let Ok(event) = events.take_one(None) {
                let Event::Published { publication, .. } = event else { panic!("{event:?}") };
                let count = &mut read[publication.subject().parse::<usize>().unwrap()];
                assert_eq!(number(&publication), *count);
                *count += 1;
            }
            read
        });
        for index in 0..made.len() {
            scope.spawn(move || publish(index));
        }
        eventually("the log was full", || made.iter().all(|count| count.load(SeqCst) > 4000));
        let left = ada.leave(PATIENCE);
        events.close();
        left.unwrap();
        reader.join().unwrap()
    });

    assert_eq!(read, made.map(AtomicU32::into_inner));
}

#[test]
fn calls_that_do_not_wait_keep_their_order_from_the_first_on() {
    let (_nodes, ada, bob) = pair();
    let (events, results) = (Events::new(1), Events::new(2000));
    events.subscribe(&bob, "s", 7).unwrap();
    assert!(
        matches!(events.take_one(Some(PATIENCE)), Ok(Event::Result(it)) if it.tag == 7 && it.result.is_ok())
    );

    for number in 0..2000_u32 {
        results.publish(&ada, "s", &number.to_be_bytes().repeat(250), PATIENCE, 0).unwrap();
    }

    for expected in 0..2000 {
        assert_eq!(number(&next(&events)), expected);
        assert!(matches!(results.take_one(Some(PATIENCE)), Ok(Event::Result(it)) if it.result.is_ok()));
    }
}

#[test]
fn a_full_subscription_loses_only_its_own_part_of_a_shared_queue() {
    let (_nodes, ada, bob) = pair();
    let events = Events::new(1);
    let _kept =
        [bob.subscribe_to("flood", &events, 1).unwrap(), bob.subscribe_to("calm", &events, 2).unwrap()];

    ada.publish("calm", b"", PATIENCE).unwrap();
    for _ in 0..4 {
        ada.publish("flood", &vec![0; MAX_PUBLICATION_LEN], PATIENCE).unwrap();
    }
    ada.leave(PATIENCE).unwrap();

    let describe = |event| match event {
        Event::Published { source, .. } => format!("{} published", source.tag),
        Event::PublicationsLost { source } => format!("{} lost", source.tag),
        other => format!("{other:?}"),
    };
    let read: Vec<_> = events.take(99, Some(Duration::ZERO)).unwrap().into_iter().map(describe).collect();
    assert_eq!(read, ["2 published", "1 lost", "1 published"]);
    assert_eq!((events.stats().dropped, bob.stats().unwrap().machine.publications_unread), (3, 3));
}

#[test]
fn each_way_to_end_a_subscription_frees_it() {
    let (_node, pool, _) = started_with("ada", PoolConfig::wan(1));
    let [shared, closed, dropped] = [(); 3].map(|()| Events::new(1));
    let subscribe = |events: &Arc<Events>, tag| pool.subscribe_to("s", events, tag).unwrap();
    let (first, _kept) = (subscribe(&shared, 1), subscribe(&shared, 2));
    for (events, tag) in [(&shared, 3), (&shared, 3), (&closed, 3), (&dropped, 3)] {
        subscribe(events, tag).detach();
    }
    pool.publish("s", b"", PATIENCE).unwrap();
    eventually("all have it", || shared.stats().pending == 4);

    drop((first, dropped));
    closed.close();

    assert_eq!([3, 3].map(|tag| pool.unsubscribe(&shared, tag).unwrap()), [2, 0]);
    let left = shared.take(9, Some(Duration::ZERO)).unwrap();
    assert!(matches!(&left[..], [Event::Published { source, .. }] if source.tag == 2), "{left:?}");
    eventually("one is left", || pool.stats().unwrap().machine.subscriptions == 1);
    assert!(matches!(pool.subscribe_to("s", &closed, 0), Err(Error::Closed)));
}

#[test]
fn errors_name_the_refusing_seed_and_the_state_of_the_node() {
    let keyring = |byte| Keyring::new([], Some(Key::new(&[byte; 16]).unwrap())).unwrap();
    let (seed, at_seed, _) = started_with("seed", PoolConfig { keyring: keyring(1), ..PoolConfig::wan(1) });
    let (client, address) = (node("client"), seed.local_addr().to_string());
    let config = PoolConfig { keyring: keyring(2), seeds: vec![address.clone()], ..PoolConfig::wan(1) };
    let pool = client.register_pool(config, None).unwrap();
    assert!(matches!(pool.publish("s", b"", PATIENCE), Err(Error::NotStarted)));
    client.start().unwrap();
    // The first call waits only 2 s for the join, which a busy machine may exceed. `tests/publications` checks that wait.
    eventually("the seed has refused the client", || {
        pool.why_not_ready().unwrap().is_some_and(|why| why.contains(&address))
    });

    let error = pool.publish("s", b"", PATIENCE).unwrap_err();

    assert!(matches!(&error, Error::Join(seeds) if seeds[0].seed == address), "{error}");
    at_seed.publish("s", b"", Duration::ZERO).unwrap();
    seed.shutdown(PATIENCE).unwrap();
    assert!(matches!(at_seed.publish("s", b"", PATIENCE), Err(Error::Closed)));
}

#[test]
fn a_shared_queue_keeps_the_order_while_it_is_read() {
    let (_nodes, ada, bob) = pair();
    let (events, subjects) = (Events::new(1), ["user:online", "user:offline", "user:away"]);
    let _kept = subjects.map(|subject| bob.subscribe_to(subject, &events, 0).unwrap());

    thread::scope(|scope| {
        scope.spawn(|| (0..10_000).for_each(|expected| assert_eq!(number(&next(&events)), expected)));
        for number in 0..10_000_u32 {
            ada.publish(subjects[number as usize % 3], &number.to_be_bytes(), PATIENCE).unwrap();
        }
    });
}

#[test]
fn nodes_that_share_a_queue_fill_it_in_the_order_of_arrival() {
    let (events, nodes) = (Events::new(1), ["ada", "bob"].map(|name| started_with(name, PoolConfig::wan(1))));
    let _kept = nodes.each_ref().map(|(_, pool, _)| pool.subscribe_to("s", &events, 0).unwrap());

    // In strict turns, a counter for each node would give the same order.
    for (number, node) in (0_u32..).zip([1, 1, 1, 1, 0, 1, 0, 0, 0, 1]) {
        nodes[node].1.publish("s", &number.to_be_bytes(), PATIENCE).unwrap();
        eventually("it is queued", || events.stats().pending == number as usize + 1);
    }

    assert!((0..10).all(|expected| number(&next(&events)) == expected));
}

#[test]
fn a_reader_earns_time_for_all_subscriptions_of_its_queue() {
    let (_node, pool, _) =
        started_with("ada", PoolConfig { subscription_queue_size: 1 << 20, ..PoolConfig::wan(1) });
    let (events, data) = (Events::new(1), vec![0; MAX_PUBLICATION_LEN]);
    for subject in (0..40).map(|number| number.to_string()) {
        pool.subscribe_to(&*subject, &events, 0).unwrap().detach();
        pool.publish(&subject, &data, PATIENCE).unwrap();
    }
    eventually("all are queued", || events.stats().pending == 40);
    assert_eq!(events.take(99, None).unwrap().len(), 40);

    // A reader that has earned nothing is given up after a quarter of a second.
    let stuck = Events::new(1);
    let _kept = pool.subscribe_to("s", &events, 0).unwrap();
    let _other = pool.subscribe_to(Subjects::Prefix("s"), &stuck, 0).unwrap();
    for _ in 0..2 {
        pool.publish("s", &data, PATIENCE).unwrap();
    }
    eventually("the stuck reader has lost one", || stuck.stats().dropped > 0);

    assert!((0..2).all(|_| next(&events).subject() == "s"));
}

#[test]
fn more_subscriptions_than_one_step_serves_fill_overflow_and_end() {
    const COUNT: usize = 2200;
    let (_node, pool, _) =
        started_with("ada", PoolConfig { subscription_queue_size: 1 << 20, ..PoolConfig::wan(1) });
    let (shared, own) = (Events::new(1), [(); COUNT].map(|()| Events::new(1)));
    let queues = || own.iter().chain([&shared; COUNT]);
    for events in queues() {
        pool.subscribe_to("s", events, 0).unwrap().detach();
    }

    for number in 0..2_u32 {
        pool.publish("s", &number.to_be_bytes().repeat(200_000), PATIENCE).unwrap();
    }

    eventually("the first is dropped", || shared.stats().dropped == COUNT as u64);
    assert!(queues().all(|it| matches!(it.take_one(Some(PATIENCE)), Ok(Event::PublicationsLost { .. }))));
    assert!(own.iter().all(|events| number(&next(events)) == 1));
    assert_eq!((pool.unsubscribe(&shared, 0).unwrap(), shared.stats().pending), (COUNT, 0));
    drop(own);
    eventually("all have ended", || pool.stats().unwrap().machine.subscriptions == 0);
}
