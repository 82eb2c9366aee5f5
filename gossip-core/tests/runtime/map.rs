//! The shared map over real sockets. Its rules are tested in the simulator.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use futures_util::FutureExt;
use gossip_core::{
    CommandError, Error, Event, EventKind, EventKinds, Events, Framing, Key, Keyring, MAP_VALUE_MAX,
    MapChange, MapEntry, Notice, Pool, PoolConfig, Put, SubscribeOptions,
};

use crate::support::{PATIENCE, eventually, join, member, node, started, started_with};

const SHARED: Put = Put { own: false, ttl: None };

fn config() -> PoolConfig {
    PoolConfig { map_size: 64 << 20, ..PoolConfig::lan(1) }
}

fn value(pool: &Pool, key: &str) -> Option<Vec<u8>> {
    pool.get(key).unwrap().map(|entry| entry.value().to_vec())
}

#[test]
fn a_join_brings_the_whole_map_and_changes_follow_with_any_framing_and_key() {
    let key = |byte| Key::new(&[byte; 32]).unwrap();
    let encrypted = PoolConfig { keyring: Keyring::new([], Some(key(1))).unwrap(), ..config() };
    let labelled = PoolConfig { framing: Framing::Label("blue".into()), ..encrypted };
    for config in [config(), PoolConfig { framing: Framing::Bare, ..config() }, labelled] {
        let (seed, ada, _) = started_with("ada", config.clone());
        let (_node, bob, _) = started_with("bob", config.clone());
        let large: Vec<_> = (0..MAP_VALUE_MAX).map(|at| (at % 251) as u8).collect();
        ["a", "b", "c"].iter().for_each(|key| ada.put(key, &large, SHARED).unwrap());
        ada.put("web", b"up", Put { own: true, ttl: None }).unwrap();

        join(&bob, &seed);
        let snapshot = bob.map().unwrap();
        assert_eq!((snapshot.len(), snapshot.each("web").count()), (4, 1));

        if !config.keyring.is_empty() {
            bob.rotate_key(key(2), PATIENCE).unwrap();
        }
        assert!(bob.remove("a", false).unwrap());
        bob.put("d", &large, SHARED).unwrap();
        assert_eq!(value(&bob, "a"), None, "a writer sees its write at once");
        eventually("ada has both changes", || {
            value(&ada, "a").is_none() && value(&ada, "d").as_ref() == Some(&large)
        });
        assert!(snapshot.get("a").unwrap().value() == large, "a snapshot doesn't change");
    }
}

#[test]
fn a_reader_that_falls_behind_is_asked_to_read_the_map_and_loses_no_message() {
    let (seed, ada, _) = started_with("ada", config());
    let (_node, bob, _) = started_with("bob", config());
    join(&bob, &seed);
    let events = Events::new(4);
    let kinds = EventKinds::from_iter([EventKind::Entry, EventKind::Message]);
    bob.subscribe(&events, SubscribeOptions { kinds, ..SubscribeOptions::default() }).unwrap();

    (0..100).for_each(|number| bob.put(&(number % 7).to_string(), &[number], SHARED).unwrap());
    eventually("ada knows bob", || ada.members().len() == 2);
    ada.send_reliable(&member(&ada, "bob"), b"hello", PATIENCE).unwrap();

    let read =
        || bob.entries("").unwrap().iter().map(|entry| (entry.key().to_owned(), entry.value()[0])).collect();
    let (mut mirror, mut order) = (BTreeMap::new(), String::new());
    for event in events.take(100, Some(Duration::ZERO)).unwrap() {
        let Event::Told { notice, .. } = event else { panic!("no message was dropped") };
        order.push(match notice {
            Notice::Entry(MapChange::Reload) => {
                mirror = read();
                'R'
            }
            Notice::Entry(MapChange::Written(entry)) => {
                mirror.insert(entry.key().to_owned(), entry.value()[0]);
                'w'
            }
            _ => 'm',
        });
    }
    assert_eq!((&*order, mirror), ("RwwwwRm", read()));
}

#[test]
fn a_batch_of_deletions_reaches_the_others_and_stops_at_the_key_that_fails() {
    let (seed, ada, _) = started_with("ada", config());
    let (_node, bob, _) = started_with("bob", config());
    let names: Vec<_> = (0..700).map(|number| number.to_string()).collect();
    let mut keys: Vec<_> = names.iter().map(String::as_str).collect();
    ada.put_many(&keys.iter().map(|key| (*key, &b"tea"[..], SHARED)).collect::<Vec<_>>()).unwrap();
    ada.put("1", b"own", Put { own: true, ttl: None }).unwrap();
    join(&bob, &seed);
    keys.splice(600..600, ["missing", ""]);

    let stopped = ada.remove_many(&keys, false).unwrap_err();

    assert!(matches!(stopped.error, Error::Command(CommandError::InvalidMapKey)), "{stopped}");
    assert_eq!((stopped.written, ada.map().unwrap().len()), (601, 101));
    ada.remove_many(&["1", "699"], true).unwrap();
    eventually("bob has the deletions", || {
        bob.map().unwrap().entries("").map(MapEntry::key).eq(keys[602..].iter().copied())
    });
    ada.leave(PATIENCE).unwrap();
    let refused = ada.remove_many(&["699"], false).unwrap_err();
    assert!(matches!(refused.error, Error::Command(CommandError::HasLeft)), "{refused}");
}

#[test]
fn a_seed_name_without_an_address_makes_the_map_incomplete() {
    let (own, pool, _) = started_with("ada", config());
    let own = own.local_addr().to_string();
    pool.join(&[&own], PATIENCE).unwrap();
    assert!(pool.map().unwrap().is_complete());

    // The port is invalid, so no name server is asked.
    pool.join(&[own.as_str(), "seed:99999"], PATIENCE).unwrap();

    assert!(!pool.map().unwrap().is_complete());
}

#[test]
fn a_pool_without_a_map_says_so() {
    let (_node, pool, _) = started("ada");

    for result in [pool.put("a", b"", SHARED), pool.get("a").map(drop)] {
        assert!(matches!(result, Err(Error::Command(CommandError::NoMap))), "{result:?}");
    }
}

#[test]
fn threads_that_write_at_once_read_their_own_writes_and_all_of_them_arrive() {
    let (seed, ada, _) = started_with("ada", config());
    let (_node, bob, _) = started_with("bob", config());
    join(&bob, &seed);

    thread::scope(|scope| {
        for (number, pool) in [&ada, &ada, &ada, &bob].into_iter().enumerate() {
            scope.spawn(move || {
                for step in 0..1000_u32 {
                    let key = format!("{number}/{}", step % 500);
                    pool.put(&key, &step.to_be_bytes(), SHARED).unwrap();
                    assert_eq!(value(pool, &key), Some(step.to_be_bytes().to_vec()));
                }
            });
        }
    });

    let is_final = |entry: &MapEntry| entry.value() >= &500_u32.to_be_bytes()[..];
    for pool in [&ada, &bob] {
        eventually("the last values arrive", || {
            pool.map().unwrap().entries("").filter(|entry| is_final(entry)).count() == 2000
        });
    }
}

#[test]
fn a_write_whose_future_was_dropped_does_not_replace_a_later_one() {
    let (_node, pool, _) = started_with("ada", config());
    let is_done = AtomicBool::new(false);

    thread::scope(|scope| {
        // While the pool's task is busy, writes are queued.
        scope.spawn(|| {
            while !is_done.load(Relaxed) {
                pool.stats().unwrap();
            }
        });
        let replaced = (0..2000).find(|_| {
            pool.to_async().put("key", b"earlier", SHARED).now_or_never();
            pool.put("key", b"later", SHARED).unwrap();
            pool.stats().unwrap();
            value(&pool, "key").as_deref() != Some(b"later")
        });
        is_done.store(true, Relaxed);

        assert_eq!(replaced, None);
    });
}

#[test]
fn writes_fail_before_the_start_and_after_the_end() {
    let node = node("ada");
    let pool = node.register_pool(config(), None).unwrap();
    assert!(matches!(pool.put("a", b"1", SHARED), Err(Error::NotStarted)));

    node.start().unwrap();
    pool.put("a", b"2", SHARED).unwrap();
    pool.shutdown(PATIENCE).unwrap();

    assert!(matches!(pool.put("a", b"3", SHARED), Err(Error::Closed)));
    assert_eq!(value(&pool, "a"), Some(b"2".to_vec()));
}
