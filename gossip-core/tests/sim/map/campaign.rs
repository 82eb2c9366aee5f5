//! Random writes under all faults at once, with clocks that are wrong and jump. `tests/seeds.sh` runs it with many seeds.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use gossip_core::CommandError;
use gossip_core::sim::Disk;
use gossip_core::sim::link::Quality;
use gossip_core::{Key, Keyring, State};

use super::*;
use crate::chaos::{pick, plan_any_fault};
use crate::for_each_seed;
use crate::outbox::Outbox;

/// Writes and faults begin within this time. Faults and times to live last for up to half of it.
const TROUBLE: Duration = Duration::from_secs(40);

/// The first two are never deleted and never expire.
const KEYS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

#[derive(Debug)]
struct Write {
    node: HostId,
    life: u32,
    key: &'static str,
    own: bool,
    /// What is left of it in the end.
    lasting: Option<Vec<u8>>,
    /// No entry with an earlier stamp may remain.
    beats: Option<SystemTime>,
    /// Its node has shut down with a working disk, and has kept that file.
    is_saved: bool,
}

type Writes = Arc<Mutex<Vec<Write>>>;

fn write(world: &mut World, node: HostId) -> Option<Write> {
    if !world.is_up(node) || world.is_paused(node) || world.machine(node).has_left() {
        return None;
    }
    let (number, own) = (world.rng().below(KEYS.len()), world.rng().chance(0.3));
    let (key, kind) = (KEYS[number], if number < 2 { 0 } else { world.rng().below(4) });
    let mut written = format!("{:?}", world.now()).into_bytes();
    written.resize(if world.rng().chance(0.1) { 3000 } else { 20 }, 0);
    let seen = map(world, node).get(key).filter(|entry| entry.expires().is_none());
    let above_seen = seen.map(|entry| entry.written_at() + Duration::from_micros(1));
    let (lasting, beats) = match kind {
        2 => {
            accepted(world.remove(node, key, own))?;
            // A restart with a clock that has jumped ahead drops the deletion of a key that wasn't there.
            let has_file = !world.machine(node).config().map_file.is_empty();
            (None, above_seen.max((!has_file).then(|| world.clock(node))))
        }
        3 => {
            let ttl = Some(world.rng().up_to(TROUBLE / 2));
            accepted(world.put(node, key, &written, Put { own, ttl }))?;
            (None, above_seen)
        }
        _ => {
            accepted(world.put(node, key, &written, Put { own, ttl: None }))?;
            (Some(written), map(world, node).get(key).map(MapEntry::written_at))
        }
    };
    Some(Write { node, life: world.life(node), key, own, lasting, beats, is_saved: false })
}

/// An isolated node with a full disk refuses shared writes.
fn accepted<T>(result: Result<T, CommandError>) -> Option<T> {
    match result {
        Err(CommandError::CannotSave { .. }) => None,
        result => Some(result.unwrap()),
    }
}

fn check(world: &World, result: &MapView, writes: &[Write]) {
    // A process that has crashed may have taken its writes with it.
    let has_lasted = |write: &&Write| write.life == world.life(write.node) || write.is_saved && !write.own;
    let (own, shared): (Vec<_>, Vec<_>) = writes.iter().filter(has_lasted).partition(|write| write.own);
    for write in shared {
        match result.get(write.key) {
            Some(entry) => assert!(Some(entry.written_at()) >= write.beats, "{entry:?} has beaten {write:?}"),
            None => assert!(!KEYS[..2].contains(&write.key), "{write:?} is lost"),
        }
    }
    for entry in result.entries("") {
        let is_it =
            |write: &Write| write.key == entry.key() && write.lasting.as_deref() == Some(entry.value());
        assert!(writes.iter().any(is_it), "{entry:?} was never written, or should have expired");
    }
    let latest: BTreeMap<_, _> = own.iter().map(|write| ((write.key, write.node), &write.lasting)).collect();
    let expected: Vec<_> = latest.into_values().flatten().collect();
    let found: Vec<_> = result.entries("").filter(|entry| entry.is_own()).map(MapEntry::value).collect();
    assert_eq!(found, expected, "the own entries are the latest ones of the running processes");
}

/// Cold starts, nodes that return with an outdated file or none, and disks in trouble.
fn plan_stops(world: &mut World, nodes: &[HostId], writes: &Writes) {
    let disks = Arc::new(Mutex::new(BTreeMap::new()));
    for _ in 0..3 {
        let (node, begin, length) =
            (pick(world, nodes), world.rng().up_to(TROUBLE), world.rng().up_to(TROUBLE / 2));
        let trouble = [Disk::Full, Disk::Hanging][world.rng().below(2)];
        for (at, disk) in [(begin, trouble), (begin + length, Disk::Working)] {
            let disks = Arc::clone(&disks);
            world.after(at, move |world| {
                disks.lock().unwrap().insert(node, disk);
                world.set_disk(node, disk);
            });
        }
    }
    for _ in 0..2 {
        let stop = world.rng().up_to(TROUBLE * 5 / 4);
        for &node in nodes {
            let (writes, disks) = (Arc::clone(writes), Arc::clone(&disks));
            world.after(stop, move |world| {
                let works = disks.lock().unwrap().get(&node).is_none_or(|disk| *disk == Disk::Working);
                let is_saved = works && world.is_up(node);
                for write in writes.lock().unwrap().iter_mut() {
                    write.is_saved |= is_saved && (write.node, write.life) == (node, world.life(node));
                }
                world.shut_down(node);
            });
            let (start, seed) = (stop + SECOND + world.rng().up_to(TROUBLE / 5), pick(world, nodes));
            world.after(start, move |world| {
                world.restart(node);
                world.join(node, seed);
            });
        }
    }
    let (node, backup, age) =
        (pick(world, nodes), world.rng().up_to(TROUBLE), world.rng().up_to(TROUBLE / 2));
    let writes = Arc::clone(writes);
    world.after(backup, move |world| {
        let outdated = world.map_file(node).map(<[u8]>::to_vec);
        world.after(age, move |world| {
            writes.lock().unwrap().iter_mut().for_each(|write| write.is_saved &= write.node != node);
            world.set_map_file(node, outdated);
            world.restart(node);
        });
    });
}

#[test]
fn the_map_survives_everything_at_once() {
    for_each_seed(30, |world| play(world, config()));
}

#[test]
#[ignore = "slow"]
fn the_map_survives_cold_starts_and_outdated_files_too() {
    for_each_seed(30, |world| play(world, with_file()));
}

fn play(world: &mut World, config: PoolConfig) {
    let [old, new] = [7, 8].map(|byte| Key::new(&[byte; 32]).unwrap());
    let config = PoolConfig {
        keyring: Keyring::new([new], Some(old)).unwrap(),
        next_label: Some("new".into()),
        broadcast_queue_depth: 8,
        enable_compression: world.rng().chance(0.1),
        ..config
    };
    let most = if world.rng().chance(0.02) { 30 } else { 7 };
    let count = 2 + world.rng().below(most);
    let nodes = world.spawn(count, &config);
    world.join_all(&nodes);
    let (writes, outbox) = (Writes::default(), Outbox::default());
    if !config.map_file.is_empty() {
        plan_stops(world, &nodes, &writes);
    }
    for _ in 0..15 {
        let (begin, length) = (world.rng().up_to(TROUBLE), world.rng().up_to(TROUBLE / 2));
        plan_any_fault(world, &nodes, begin, begin + length, &outbox);
        let (node, at) = (pick(world, &nodes), world.rng().up_to(TROUBLE));
        let error = [-10 * YEAR, -5_000_000, 0, 300_000, 5_000_000, 10 * YEAR][world.rng().below(6)];
        world.after(at, move |world| world.set_clock_error(node, error));
    }
    for _ in 0..60 {
        let (node, at, writes) = (pick(world, &nodes), world.rng().up_to(TROUBLE), Arc::clone(&writes));
        world.after(at, move |world| writes.lock().unwrap().extend(write(world, node)));
    }
    world.run_for(TROUBLE * 3 / 2 + SECOND);

    world.set_quality(Quality::lan());
    for &node in &nodes {
        if !world.is_up(node) {
            world.restart(node);
        }
        world.resume(node);
    }
    // Only those that need it join again: a join compares maps, which would hide a fault of the repair.
    let is_apart = |world: &World, node| {
        world.machine(node).has_left()
            || world
                .belief(node, nodes[0])
                .is_none_or(|first| first.state != State::Alive || first.addr() != world.addr(nodes[0]))
    };
    for &node in &nodes {
        if is_apart(world, node) {
            world.join(node, nodes[0]);
        }
    }
    world.run_until_agreed();
    // An entry that waited in the socket of a paused process lives that much longer there.
    let is_lasting =
        |world: &World, node| map(world, node).entries("").all(|entry| entry.expires().is_none());
    world.run_until(TROUBLE, |world| nodes.iter().all(|&node| is_lasting(world, node)));

    world.run_for(SECOND * 2);
    assert!(are_equal(world, &nodes) && nodes.iter().all(|&node| map(world, node).is_complete()));
    check(world, map(world, nodes[0]), &writes.lock().unwrap());
}
