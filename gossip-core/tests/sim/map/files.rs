//! When a map with a file is saved, and what a restored node does. [`histories`](super::histories) has whole clusters.

use gossip_core::sim::Disk;
use gossip_core::{CommandError, Readiness, State};

use super::*;
use crate::for_each_seed;

const MINUTE: Duration = Duration::from_secs(60);

/// Its saves, its failed saves, and the age of its oldest unsaved change.
fn saves(world: &mut World, node: HostId) -> (u64, u64, u64) {
    world.command(node, |machine, now| machine.note_time(now));
    let stats = world.machine(node).stats();
    (stats.map_saves, stats.map_saves_failed, stats.map_unsaved_seconds)
}

fn has_saved(world: &World, node: HostId, key: &str) -> bool {
    world.map_file(node).is_some_and(|file| file.windows(key.len()).any(|bytes| bytes == key.as_bytes()))
}

fn leave(world: &mut World, node: HostId, timeout: Duration) -> (bool, Duration) {
    let task = world.leave_within(node, timeout);
    let took = world.run_until(timeout + SECOND, |world| world.outcome(node, task).is_some());
    (matches!(world.outcome(node, task), Some(Outcome::Left)), took)
}

#[test]
fn a_single_node_restores_its_shared_entries_and_is_complete() {
    for_each_seed(1, |world| {
        let node = world.spawn(1, &with_file())[0];
        world.put(node, "flag", b"on", SHARED).unwrap();
        world.put(node, "web", b"up", OWN).unwrap();
        for (key, minutes) in [("brief", 1), ("long", 90)] {
            world.put(node, key, b"", Put { own: false, ttl: Some(MINUTE * minutes) }).unwrap();
        }
        let written = map(world, node).get("flag").unwrap().written_at();
        let expires = map(world, node).get("long").unwrap().expires().unwrap();
        world.run_for(SECOND * 2);
        world.power_off(node);
        world.run_for(MINUTE * 60);

        world.restart(node);

        let restored = map(world, node);
        assert_eq!(restored.entries("").map(MapEntry::key).collect::<Vec<_>>(), ["flag", "long"]);
        assert!(restored.is_complete() && restored.get("flag").unwrap().written_at() == written);
        let restored = restored.get("long").unwrap().expires().unwrap();
        assert!(restored.since(expires).max(expires.since(restored)) < SECOND / 1000);
    });
}

#[test]
fn with_min_hosts_1_a_node_whose_seeds_are_down_serves_its_file_but_is_not_complete() {
    for_each_seed(1, |world| {
        let config =
            PoolConfig { min_hosts: 1, seeds: vec!["10.0.0.1".into(), "10.0.0.2".into()], ..with_file() };
        let nodes = world.spawn(2, &config);
        world.put(nodes[0], "flag", b"on", SHARED).unwrap();
        world.run_for(SECOND * 3);
        nodes.iter().for_each(|&node| world.kill(node));

        world.restart(nodes[1]);
        let wait = world.task(nodes[1], |machine, now| machine.wait_ready(now, Some(SECOND * 15)));
        world.run_for(SECOND * 16);

        assert_eq!(Readiness::of(world.outcome(nodes[1], wait).unwrap()), Some(Readiness::Alone));
        assert!(value(world, nodes[1], "flag") == Some(b"on") && !map(world, nodes[1]).is_complete());
    });
}

#[test]
fn saves_follow_changes_once_a_second_and_an_idle_node_saves_nothing() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 2, &with_file());
        for number in 0..100 {
            world.put(nodes[0], &format!("key{number}"), b"", SHARED).unwrap();
            world.run_for(SECOND / 10);
        }
        world.run_for(SECOND * 2);
        world.remove(nodes[0], "key0", false).unwrap();
        world.run_for(SECOND);
        assert!(
            nodes.iter().all(|&node| saves(world, node) == (12, 0, 0) && has_saved(world, node, "key99"))
        );

        // Neither own entries nor the retirement of a deletion change the file.
        world.put(nodes[0], "heartbeat", b"", Put { own: true, ttl: Some(MINUTE) }).unwrap();
        world.run_for(MINUTE * 5);

        assert!(nodes.iter().all(|&node| saves(world, node) == (12, 0, 0)));
    });
}

#[test]
fn a_slow_save_is_followed_by_a_longer_rest_but_not_by_hours() {
    for (took, rest) in [(SECOND * 2, SECOND * 20), (MINUTE * 10, MINUTE)] {
        for_each_seed(1, |world| {
            let node = world.spawn(1, &with_file())[0];
            world.set_disk(node, Disk::Hanging);
            world.put(node, "first", b"", SHARED).unwrap();
            world.run_for(took);
            world.put(node, "second", b"", SHARED).unwrap();

            world.set_disk(node, Disk::Working);

            let waited = world.run_until(MINUTE * 2, |world| has_saved(world, node, "second"));
            assert!(waited.abs_diff(rest) < SECOND / 2, "{waited:?}");
        });
    }
}

#[test]
fn a_disk_in_trouble_harms_only_the_saving() {
    for disk in [Disk::Full, Disk::Hanging] {
        for_each_seed(1, |world| {
            let [node, other] = pool(world, 2, &with_file())[..] else { unreachable!() };
            world.put(node, "before", b"", SHARED).unwrap();
            world.run_for(SECOND * 2);
            world.set_disk(node, disk);

            world.put(node, "during", b"", SHARED).unwrap();
            world.run_for(SECOND * 20);
            world.put(other, "later", b"", SHARED).unwrap();
            world.run_for(SECOND * 10);

            assert_eq!(saves(world, node), (1, if disk == Disk::Full { 30 } else { 0 }, 30));
            assert!(are_equal(world, &[node, other]) && world.agreed() && has_saved(world, other, "during"));
            assert!(has_saved(world, node, "before") && !has_saved(world, node, "during"));

            world.set_disk(node, Disk::Working);
            world.run_until(MINUTE * 2, |world| has_saved(world, node, "later"));
            assert_eq!(saves(world, node).2, 0);
        });
    }
}

#[test]
fn a_leave_saves_at_once_whatever_the_other_members_do() {
    for fate in [World::resume, World::pause, World::power_off, World::kill] {
        for_each_seed(1, |world| {
            let nodes = pool(world, 3, &with_file());
            fate(world, nodes[2]);
            // The first save is still running.
            world.put(nodes[0], "first", b"", SHARED).unwrap();
            world.put(nodes[0], "second", b"", SHARED).unwrap();

            let task = world.leave_within(nodes[0], SECOND * 5);
            while world.outcome(nodes[0], task).is_none() {
                assert!(!world.run_some(world.now() + SECOND * 6, 1));
            }

            assert!(matches!(world.outcome(nodes[0], task), Some(Outcome::Left)));
            assert!(has_saved(world, nodes[0], "second"));
        });
    }
}

#[test]
fn the_leave_of_the_last_member_waits_for_the_save_and_not_for_the_rest() {
    for_each_seed(1, |world| {
        let node = world.spawn(1, &with_file())[0];
        world.put(node, "first", b"", SHARED).unwrap();
        world.put(node, "second", b"", SHARED).unwrap();

        let (has_left, took) = leave(world, node, SECOND * 5);

        assert!(has_left && took < SECOND / 10 && has_saved(world, node, "second"));
    });
}

#[test]
fn a_leave_fails_without_its_save_but_the_members_are_notified_at_once() {
    for (disk, count) in [(Disk::Full, 1), (Disk::Hanging, 1), (Disk::Full, 3), (Disk::Hanging, 3)] {
        for_each_seed(1, |world| {
            let node = pool(world, count, &with_file())[0];
            world.set_disk(node, disk);
            world.put(node, "flag", b"on", SHARED).unwrap();

            let task = world.leave_within(node, SECOND * 5);
            world.run_until(SECOND / 2, |world| world.all_see(node, State::Left));
            world.run_for(SECOND * 6);
            assert!(
                matches!(world.outcome(node, task), Some(Outcome::TimedOut)) && !world.leave_confirmed(node)
            );

            world.set_disk(node, Disk::Working);
            assert!(leave(world, node, SECOND * 5).0 && has_saved(world, node, "flag"));
        });
    }
}

#[test]
fn a_broken_disk_does_not_fail_a_leave_that_has_nothing_to_save() {
    for_each_seed(1, |world| {
        let node = pool(world, 2, &with_file())[0];
        world.put(node, "flag", b"on", SHARED).unwrap();
        world.run_for(SECOND);
        world.set_disk(node, Disk::Hanging);
        world.put(node, "web", b"up", OWN).unwrap();

        assert!(leave(world, node, SECOND * 5).0);
    });
}

#[test]
fn a_member_that_keeps_writing_does_not_delay_a_leave() {
    for_each_seed(2, |world| {
        let [node, writer] = pool(world, 2, &with_file())[..] else { unreachable!() };
        for number in 0..500 {
            world.after(SECOND / 500 * number, move |world| {
                world.put(writer, "busy", &[number as u8], SHARED).unwrap()
            });
        }
        world.run_for(SECOND / 10);

        let (has_left, took) = leave(world, node, SECOND * 5);

        assert!(has_left && took < SECOND / 2, "{took:?}");
    });
}

#[test]
fn a_new_node_gets_the_old_deletions_of_every_seed() {
    for_each_seed(4, |world| {
        let config = PoolConfig { reconnect_timeout: MINUTE, ..with_file() };
        let seeds = world.spawn(3, &config);
        for (&seed, key) in seeds.iter().zip(["a", "b", "c"]) {
            world.put(seed, key, b"", SHARED).unwrap();
            world.remove(seed, key, false).unwrap();
        }
        world.run_for(MINUTE * 4);
        let new = world.spawn(1, &config)[0];

        let targets = seeds.iter().map(|&seed| world.target(seed)).collect();
        let join = world.task(new, |machine, now| machine.join(now, targets, None));

        finish_joins(world, vec![(new, join)], |world, new| {
            assert_eq!(world.machine(new).stats().map_old_deletion_bytes, 3 * 201);
        });
    });
}

#[test]
fn an_isolated_node_gets_the_old_deletions_of_the_member_that_joins_it() {
    for_each_seed(2, |world| {
        let [first, second] = world.spawn(2, &with_file())[..] else { unreachable!() };
        // Their checksums are equal, so nothing else makes the first node compare.
        for (node, key) in [(first, "other"), (second, "gone")] {
            world.put(node, key, b"", SHARED).unwrap();
            world.remove(node, key, false).unwrap();
        }
        world.run_for(MINUTE * 4);

        world.join(second, first);

        world.run_until(SECOND * 5, |world| has_saved(world, first, "gone"));
    });
}

#[test]
fn the_oldest_deletions_make_room_and_those_of_a_cache_displace_no_others() {
    for_each_seed(1, |world| {
        // A quarter holds four deletions.
        let node = world.spawn(1, &PoolConfig { map_size: 3400, ..with_file() })[0];
        let flags = ["flag-z", "flag-y", "flag-x", "flag-w", "flag-v"];
        let cached = (0..20).map(|number| (format!("cached{number}"), Some(MINUTE * 600)));
        for (key, ttl) in flags.map(|key| (key.to_owned(), None)).into_iter().chain(cached) {
            world.put(node, &key, b"", Put { own: false, ttl }).unwrap();
            world.remove(node, &key, false).unwrap();
            world.run_for(MINUTE * 4);
        }

        assert_eq!(flags.map(|key| has_saved(world, node, key)), [false, true, true, true, true]);
    });
}

#[test]
fn deletions_that_are_kept_for_ever_leave_room_for_those_of_a_partition() {
    for_each_seed(1, |world| {
        let config = PoolConfig { map_size: 3400, ..with_file() };
        let node = world.spawn(1, &config)[0];
        // After a restart, they count as missed, and may use all the room.
        for number in 0..20 {
            world.put(node, &format!("flag{number}"), b"", SHARED).unwrap();
            world.remove(node, &format!("flag{number}"), false).unwrap();
            world.shut_down(node);
            world.run_for(MINUTE * 4);
            world.restart(node);
        }
        world.put(node, "session", b"valid", Put { own: false, ttl: Some(MINUTE * 120) }).unwrap();
        let other = world.spawn(1, &config)[0];
        world.join(other, node);
        world.run_for(SECOND);
        assert!(world.machine(other).stats().map_old_deletion_bytes > 3200);

        let isolation = world.isolate(other);
        world.remove(node, "session", false).unwrap();
        world.run_for(MINUTE * 4);
        drop(isolation);

        world.run_until(MINUTE * 2, |world| are_equal(world, &[node, other]));
        assert!(all_have(world, &[node, other], "session", None));
    });
}

#[test]
fn deletions_that_a_killed_member_has_missed_outlast_the_others() {
    for_each_seed(1, |world| {
        let [node, killed] = pool(world, 2, &PoolConfig { map_size: 3400, ..with_file() })[..] else {
            unreachable!()
        };
        world.put(node, "flag", b"", SHARED).unwrap();
        world.run_for(SECOND);
        world.kill(killed);
        world.run_until(SECOND, |world| world.all_see(killed, State::Dead));
        world.remove(node, "flag", false).unwrap();
        for number in 0..6 {
            world.run_for(SECOND);
            world.put(node, &format!("job{number}"), b"", SHARED).unwrap();
            world.remove(node, &format!("job{number}"), false).unwrap();
        }
        world.run_for(MINUTE * 4);

        world.restart(killed);
        world.join(killed, node);
        world.run_for(SECOND * 5);

        assert!(all_have(world, &[node, killed], "flag", None));
    });
}

#[test]
fn a_longer_interval_delays_saves_but_neither_a_retry_nor_a_leave() {
    for_each_seed(1, |world| {
        let node = world.spawn(1, &PoolConfig { map_save_interval: MINUTE * 5, ..with_file() })[0];
        world.set_disk(node, Disk::Full);
        world.after(SECOND / 2, move |world| world.set_disk(node, Disk::Working));
        for second in 0..400 {
            // The retry comes just after the second write.
            assert!(world.put(node, "visits", b"1", SHARED).is_ok() || second == 1);
            world.run_for(SECOND);
        }
        assert_eq!(saves(world, node), (2, 1, 98));
        assert_eq!(
            world.machine(node).stats().map_saved_bytes,
            2 * world.map_file(node).unwrap().len() as u64
        );

        world.put(node, "last", b"", SHARED).unwrap();
        assert!(leave(world, node, SECOND).0 && has_saved(world, node, "last"));
    });
}

#[test]
fn expired_entries_do_not_count_against_a_lowered_map_size() {
    for_each_seed(1, |world| {
        let node = world.spawn(1, &with_file())[0];
        world.put(node, "flag", b"on", SHARED).unwrap();
        world.put(node, "page", &[0; 100_000], Put { own: false, ttl: Some(MINUTE) }).unwrap();
        world.shut_down(node);
        world.run_for(MINUTE * 2);

        world.restart_with(node, &PoolConfig { map_size: 1000, ..with_file() });

        assert_eq!(map(world, node).entries("").map(MapEntry::key).collect::<Vec<_>>(), ["flag"]);
    });
}

#[test]
fn shared_writes_are_refused_while_neither_the_disk_nor_another_host_can_keep_them() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 2, &with_file());
        world.set_disk(nodes[0], Disk::Full);
        world.put(nodes[0], "token", b"valid", SHARED).unwrap();
        world.run_for(SECOND * 3);
        world.put(nodes[0], "flag", b"on", SHARED).unwrap();

        world.leave(nodes[1]);
        world.run_for(SECOND * 3);

        let refusals =
            [world.put(nodes[0], "flag", b"off", SHARED).err(), world.remove(nodes[0], "token", false).err()];
        assert!(
            refusals.iter().all(|error| matches!(error, Some(CommandError::CannotSave { .. }))),
            "{refusals:?}"
        );
        assert!(value(world, nodes[0], "flag") == Some(b"on") && value(world, nodes[0], "token").is_some());
        world.put(nodes[0], "web", b"up", OWN).unwrap();
        world.set_disk(nodes[0], Disk::Working);
        world.run_for(SECOND * 3);
        world.put(nodes[0], "flag", b"off", SHARED).unwrap();
    });
}
