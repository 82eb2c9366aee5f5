//! Deleted entries need little memory, and don't return.

use gossip_core::{CommandError, State};

use super::*;
use crate::for_each_seed;

const SIZE: usize = 200_000;
const MINUTE: Duration = Duration::from_secs(60);

fn small() -> PoolConfig {
    PoolConfig { map_size: SIZE, ..config() }
}

/// Writes and deletes a new key every second, of each kind in turn, and deletes keys that never existed.
fn churn(world: &mut World, nodes: &[HostId], seconds: usize) {
    for second in 0..seconds {
        let node = nodes[second % nodes.len()];
        let key = format!("session/{:?}", world.now());
        let put = Put { own: second % 5 < 2, ttl: (second % 5 % 2 == 1).then_some(MINUTE * 600) };
        if second % 5 < 4 {
            world.put(node, &key, b"online", put).unwrap();
        }
        world.run_for(SECOND);
        world.remove(node, &key, put.own).unwrap();
    }
}

#[test]
#[ignore = "slow"]
fn deletions_never_fill_the_map_and_those_that_an_absent_member_has_missed_outlast_the_others() {
    for has_left in [false, true] {
        for_each_seed(1, |world| {
            let mut nodes = pool(world, 3, &small());
            let absent = nodes.remove(2);
            world.put(nodes[0], "flag", b"on", SHARED).unwrap();
            world.put(nodes[0], "brief", b"on", Put { own: false, ttl: Some(MINUTE * 600) }).unwrap();
            world.run_for(SECOND);
            let isolation = (!has_left).then(|| world.isolate(absent));
            if has_left {
                world.leave(absent);
                world.run_for(SECOND);
            }
            world.remove(nodes[1], "flag", false).unwrap();
            world.remove(nodes[1], "brief", false).unwrap();

            churn(world, &nodes, 2000);
            // The nodes that saw the deletions are replaced.
            for node in &mut nodes {
                let new = world.spawn(1, &small())[0];
                let join = world.join(new, *node);
                finish_joins(world, vec![(new, join)], |_, _| {});
                let leave = world.leave(*node);
                exit_after(world, vec![(*node, leave)]);
                *node = new;
            }
            let stats = world.machine(nodes[0]).stats();
            assert!(stats.map_recent_deletion_bytes + stats.map_old_deletion_bytes < SIZE as u64 * 6 / 10);
            drop(isolation);

            let join = world.join(absent, nodes[0]);
            let end = world.now() + SECOND * 10;
            while !world.run_some(end, 1) {
                assert!(nodes.iter().all(|&node| map(world, node).is_empty()));
            }
            assert!(world.outcome(absent, join).is_some() && map(world, absent).is_empty());
        });
    }
}

#[test]
fn own_entries_that_were_deleted_while_a_member_was_suspended_do_not_return() {
    for_each_seed(2, |world| {
        let [writer, other, suspended] = pool(world, 3, &small())[..] else { unreachable!() };
        world.put(writer, "web", b"up", OWN).unwrap();
        world.run_for(SECOND);
        let isolation = world.isolate(suspended);
        world.pause(suspended);
        world.remove(writer, "web", true).unwrap();
        world.run_for(MINUTE * 30);

        drop(isolation);
        world.resume(suspended);

        let end = world.now() + MINUTE;
        while !world.run_some(end, 1) {
            assert!(map(world, writer).is_empty() && map(world, other).is_empty());
        }
        assert!(map(world, suspended).is_empty());
    });
}

#[test]
fn a_writer_deletes_its_own_entry_again_if_it_has_forgotten_the_deletion() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 2, &PoolConfig { reconnect_timeout: MINUTE, ..small() });
        world.put(nodes[0], "web", b"up", OWN).unwrap();
        world.run_for(SECOND);
        let isolation = world.isolate(nodes[1]);
        world.pause(nodes[1]);
        world.remove(nodes[0], "web", true).unwrap();
        world.run_for(MINUTE * 10);

        drop(isolation);
        world.resume(nodes[1]);
        world.join(nodes[1], nodes[0]);
        world.run_for(SECOND * 10);

        assert!(nodes.iter().all(|&node| map(world, node).is_empty()));
    });
}

#[test]
#[ignore = "slow"]
fn deleting_needs_no_room_and_a_flood_of_deletions_holds_up_writes_only_for_minutes() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 2, &small());
        world.put(nodes[0], "large", &[0; SIZE - 205], SHARED).unwrap();
        for number in 0..3000 {
            assert_eq!(world.remove(nodes[0], &number.to_string(), false), Ok(false));
        }
        assert_eq!(world.remove(nodes[0], "large", false), Ok(true));

        let mut written = 0;
        while world.put(nodes[0], &format!("job/{written}"), b"", SHARED).is_ok() {
            world.remove(nodes[0], &format!("job/{written}"), false).unwrap();
            written += 1;
        }
        assert!(written > 900);
        assert_eq!(world.put(nodes[0], "job/more", b"", SHARED), Err(CommandError::MapFull { limit: SIZE }));

        world.run_for(MINUTE * 3 + SECOND * 2);
        assert!(nodes.iter().all(|&node| map(world, node).is_empty()));
        world.put(nodes[1], "large", &[0; SIZE - 205], SHARED).unwrap();
    });
}

#[test]
fn the_deletion_of_an_expiring_entry_outlasts_an_earlier_write_beyond_a_partition() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 2, &small());
        let partition = world.partition(&[&nodes[..1], &nodes[1..]]);
        world.put(nodes[0], "key", b"lasting", SHARED).unwrap();
        world.run_for(SECOND);
        world.put(nodes[1], "key", b"brief", Put { own: false, ttl: Some(SECOND * 5) }).unwrap();
        world.remove(nodes[1], "key", false).unwrap();
        world.run_for(MINUTE * 10);

        drop(partition);

        world.run_until(MINUTE * 2, |world| are_equal(world, &nodes));
        assert!(all_have(world, &nodes, "key", None));
    });
}

#[test]
fn a_node_remembers_received_deletions_for_its_own_reconnect_timeout() {
    for_each_seed(1, |world| {
        let old = pool(world, 1, &small())[0];
        let new = world.spawn(1, &PoolConfig { reconnect_timeout: MINUTE * 5, ..small() })[0];
        world.remove(old, "key", false).unwrap();
        world.run_for(MINUTE * 4);
        let remembered =
            |world: &World| [old, new].map(|node| world.machine(node).stats().map_old_deletion_bytes);

        world.join(new, old);
        world.run_for(SECOND);
        assert_eq!(remembered(world), [203, 203]);

        world.run_for(MINUTE * 8);
        assert_eq!(remembered(world), [203, 0]);
        assert!(world.machine(new).stats().map_comparisons < 4);
    });
}

#[test]
fn the_own_entries_of_a_failed_member_are_counted_until_they_are_freed() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 3, &small());
        for &node in &nodes[1..] {
            world.put(node, "web", b"up", OWN).unwrap();
            world.run_for(SECOND);
            world.crash(node);
        }
        let departed = |world: &World| world.machine(nodes[0]).stats().map_departed_bytes;
        world.run_until(MINUTE, |world| nodes[1..].iter().all(|&node| world.all_see(node, State::Dead)));
        assert_eq!(departed(world), 2 * 205);

        world.restart(nodes[1]);
        world.join(nodes[1], nodes[0]);

        world.run_until(SECOND * 5, |world| departed(world) == 205);
        world.run_until(MINUTE * 4, |world| departed(world) == 0);
    });
}

#[test]
fn an_expired_entry_from_a_clock_that_was_ahead_undoes_no_write() {
    for writes_before_joining in [false, true] {
        for_each_seed(2, |world| {
            let mut nodes = pool(world, 2, &small());
            world.set_clock_error(nodes[0], YEAR);
            if !writes_before_joining {
                // The tombstone of the next entry is then kept for a day.
                world.put(nodes[0], "status", b"lasting", SHARED).unwrap();
            }
            world.put(nodes[0], "status", b"before", Put { own: false, ttl: Some(SECOND) }).unwrap();
            world.run_for(if writes_before_joining { SECOND * 5 } else { MINUTE * 10 });

            let new = world.spawn(1, &small())[0];
            nodes.push(new);
            let join = world.join(new, nodes[1]);
            if !writes_before_joining {
                finish_joins(world, vec![(new, join)], |_, _| {});
            }
            world.put(new, "status", b"after", Put { own: false, ttl: Some(MINUTE) }).unwrap();
            world.run_for(SECOND * 5);

            assert!(all_have(world, &nodes, "status", Some(b"after")));
        });
    }
}

/// Replaces the oldest node with one that has loaded the map.
fn recycle(world: &mut World, nodes: &mut Vec<HostId>) {
    let (old, new) = (nodes.remove(0), world.spawn(1, &small())[0]);
    let join = world.join(new, nodes[0]);
    finish_joins(world, vec![(new, join)], |_, _| {});
    let leave = world.leave(old);
    exit_after(world, vec![(old, leave)]);
    nodes.push(new);
}

#[test]
fn nodes_that_replace_each_other_pass_on_a_deletion_but_forget_expired_entries() {
    for_each_seed(2, |world| {
        let mut nodes = pool(world, 2, &small());
        let records = |world: &World, node| world.machine(node).stats().map_old_deletion_bytes;
        world.put(nodes[0], "shared", b"1", Put { own: false, ttl: Some(SECOND) }).unwrap();
        world.put(nodes[1], "own", b"1", Put { own: true, ttl: Some(SECOND) }).unwrap();
        world.put(nodes[0], "deleted", b"1", SHARED).unwrap();
        world.run_for(SECOND * 2);
        assert_eq!(records(world, nodes[0]), 206 + 203);
        world.remove(nodes[0], "deleted", false).unwrap();

        for _ in 0..5 {
            world.run_for(MINUTE);
            recycle(world, &mut nodes);
        }

        assert!(nodes.iter().all(|&node| records(world, node) == 207), "only the deletion is still needed");
    });
}

fn forgetful() -> PoolConfig {
    let seeds = vec!["10.0.0.1".into(), "10.0.0.2".into()];
    PoolConfig { reconnect_timeout: MINUTE, seeds, ..small() }
}

#[test]
fn a_deletion_that_a_member_has_missed_outlasts_reconnect_timeout() {
    // The pool may notice the absence before or after the deletion.
    for delay in [Duration::ZERO, SECOND * 30] {
        for_each_seed(1, |world| {
            let nodes = pool(world, 3, &forgetful());
            world.put(nodes[0], "token", b"valid", SHARED).unwrap();
            world.run_for(SECOND * 5);
            let cut = world.isolate(nodes[2]);
            world.run_for(delay);
            world.remove(nodes[0], "token", false).unwrap();
            world.run_for(MINUTE * 5);

            drop(cut);
            world.run_until(MINUTE * 5, |world| world.agreed() && are_equal(world, &nodes));

            assert!(all_have(world, &nodes, "token", None));
        });
    }
}

#[test]
fn a_pool_without_files_forgets_a_deletion_that_no_member_has_missed() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 3, &forgetful());
        world.put(nodes[0], "token", b"valid", SHARED).unwrap();
        world.run_for(SECOND * 5);
        world.remove(nodes[0], "token", false).unwrap();

        world.run_for(MINUTE * 5);

        assert!(nodes.iter().all(|&node| world.machine(node).stats().map_old_deletion_bytes == 0));
    });
}
