//! The shared map. `peers/chitchat` does the same work; both write own entries, the only kind that chitchat has.

mod workload;

use std::hint::black_box;
use std::slice;
use std::thread;
use std::time::Duration;

use gossip_core::{Pool, PoolConfig, Put};

use crate::cluster::{Cluster, name};
use crate::measure::{Since, resident, tell};
use crate::node;
use crate::serve::serve;
use workload::{ENTRIES_EACH, LIMIT, PAUSE, READER, key, poll_after, read_at, value, writer};

const OWN: Put = Put { own: true, ttl: None };

fn config() -> PoolConfig {
    PoolConfig { map_size: 512 << 20, allow_unencrypted: true, ..PoolConfig::lan(1) }
}

fn put(pool: &Pool, number: usize) {
    pool.put(&key(number), value(number).as_bytes(), OWN).expect("the map has room");
}

fn has(pool: &Pool, writer: &str, number: usize) -> bool {
    let map = pool.map().expect("the pool has a map");
    map.get_own(&key(number), writer.as_bytes())
        .is_some_and(|entry| entry.value() == value(number).as_bytes())
}

fn wait_for_all(pools: &[Pool], what: &str, is_done: impl Fn(&Pool) -> bool) {
    let begun = Since::now();
    for pool in pools {
        while !is_done(pool) {
            assert!(begun.wall() < LIMIT.as_secs_f64(), "{what} did not finish within {LIMIT:?}");
            thread::sleep(poll_after(Duration::from_secs_f64(begun.wall())));
        }
    }
}

/// Measures `count` idle members in `periods` of `span`, then how long each of `changes` takes to reach all of them.
pub(crate) fn cluster(count: usize, span: Duration, periods: usize, changes: usize) {
    let cluster = Cluster::start(count, &config());
    cluster.settle();
    let (pools, entries) = (&cluster.pools, count * ENTRIES_EACH);
    for number in 0..entries {
        put(&pools[number / ENTRIES_EACH], number);
    }
    wait_for_all(pools, "filling the map", |pool| pool.map().is_ok_and(|map| map.len() == entries));
    // The checksum of the map is gossiped for some rounds after a change.
    thread::sleep(Duration::from_secs(3));

    let sent = || -> u64 {
        let stats = pools.iter().map(|pool| pool.stats().expect("it runs").machine);
        stats.map(|stats| stats.bytes_sent + stats.stream_bytes_sent).sum()
    };
    for _ in 0..periods {
        let (before, begun) = (sent(), Since::now());
        thread::sleep(span);
        let (cpu, node_seconds) = (begun.cpu(), begun.wall() * count as f64);
        tell(
            "idle",
            &[("cpu_ms", cpu * 1e3 / node_seconds), ("bytes", (sent() - before) as f64 / node_seconds)],
        );
    }

    for change in 0..=changes {
        thread::sleep(PAUSE);
        let (writer, begun) = (writer(change, count), Since::now());
        put(&pools[writer], entries + change);
        wait_for_all(pools, "a change", |pool| has(pool, &name(writer), entries + change));
        // The first change is a warm-up.
        if change > 0 {
            tell("change", &[("seconds", begun.wall())]);
        }
    }
    cluster.end();
}

/// The first `writers` of `count` members write `entries` together, as fast as they can, and `batch` in each call.
pub(crate) fn write(count: usize, writers: usize, entries: usize, batch: usize) {
    let cluster = Cluster::start(count, &config());
    cluster.settle();
    let pools = &cluster.pools;
    let data: Vec<_> = (0..entries).map(|number| (key(number), value(number))).collect();

    let begun = Since::now();
    thread::scope(|scope| {
        for (writer, pool) in pools[..writers].iter().enumerate() {
            let own = data.iter().skip(writer).step_by(writers);
            scope.spawn(move || {
                let own: Vec<_> = own.map(|(key, value)| (key.as_str(), value.as_bytes(), OWN)).collect();
                for part in own.chunks(batch) {
                    match *part {
                        [(key, value, put)] => pool.put(key, value, put).expect("the map has room"),
                        _ => pool.put_many(part).expect("the map has room"),
                    }
                }
            });
        }
    });
    wait_for_all(pools, "the writes", |pool| pool.map().is_ok_and(|map| map.len() == entries));
    let (writes, cpu_us) = (entries as f64 / begun.wall(), begun.cpu() * 1e6 / entries as f64);
    tell("write", &[("writes", writes), ("cpu_us", cpu_us)]);
    cluster.end();
}

/// A lone member writes `entries`, reads each of them once, and then measures `reads`.
pub(crate) fn read(entries: usize, reads: usize) {
    let (_node, pool) = node::start(READER, config());
    let keys: Vec<_> = (0..entries).map(key).collect();
    (0..entries).for_each(|number| put(&pool, number));
    wait_for_all(slice::from_ref(&pool), "the writes", |pool| {
        pool.map().is_ok_and(|map| map.len() == entries)
    });
    let seconds_of = |steps: usize| {
        let begun = Since::now();
        for step in 0..steps {
            let map = pool.map().expect("the pool has a map");
            let entry = map.get_own(&keys[read_at(step, entries)], READER.as_bytes());
            black_box(entry.expect("the entry is there").value());
        }
        begun.wall()
    };
    seconds_of(entries);
    tell("read", &[("reads", reads as f64 / seconds_of(reads))]);
}

/// Writes `entries`, prints its address, and serves until standard input ends.
pub(crate) fn seed(entries: usize) {
    let (node, pool) = node::start("seed", config());
    for number in 0..entries {
        put(&pool, number);
    }
    serve(node.local_addr(), |_| Vec::new());
}

/// Joins that seed, and checks afterwards that every entry has arrived.
pub(crate) fn join(seed: &str, entries: usize) {
    let (_node, pool) = node::start("newcomer", config());
    let (before, begun) = (resident(), Since::now());
    pool.join(&[seed], 2 * LIMIT).expect("the join succeeds");
    let (seconds, cpu) = (begun.wall(), begun.cpu());
    assert!((0..entries).all(|number| has(&pool, "seed", number)), "entries are missing after the join");
    tell("join", &[("seconds", seconds), ("cpu", cpu), ("memory", (resident() - before) / entries as f64)]);
}
