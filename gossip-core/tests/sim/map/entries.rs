//! Writes, deletions, times to live, own entries and limits.

use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::{BroadcastMode, CommandError, MAP_VALUE_MAX, State};

use super::*;
use crate::for_each_seed;

fn living(seconds: u32) -> Put {
    Put { own: false, ttl: Some(SECOND * seconds) }
}

fn owners(world: &World, node: HostId, key: &str) -> usize {
    map(world, node).each(key).count()
}

#[test]
fn values_of_any_size_reach_everyone_in_milliseconds_without_a_comparison() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 12, &config());

        for size in [0, 100].into_iter().chain(1330..1400).chain([MAP_VALUE_MAX]) {
            let written = vec![size as u8; size];
            world.put(nodes[size % 12], "key", &written, SHARED).unwrap();

            assert_eq!(value(world, nodes[size % 12], "key"), Some(&*written));
            world.run_until(SECOND / 25, |world| all_have(world, &nodes, "key", Some(&written)));
            world.run_for(SECOND);
        }
        assert!(nodes.iter().all(|&node| world.machine(node).stats().map_comparisons == 0));
    });
}

#[test]
fn a_write_replaces_what_its_writer_saw_however_wrong_the_clocks_are() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 3, &config());
        for error in [8 * YEAR, i64::MAX] {
            world.set_clock_error(nodes[0], error);
            world.set_clock_error(nodes[1], -error);
            for (node, written) in [(0, b"future"), (1, b"1970 !"), (2, b"actual")] {
                world.put(nodes[node], "key", written, SHARED).unwrap();
                world.run_until(SECOND, |world| all_have(world, &nodes, "key", Some(written)));
            }
        }
    });
}

#[test]
fn after_a_partition_the_later_write_wins_and_nothing_that_was_replaced_returns() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 4, &config());
        let gone = ["deleted", "expired", "deleted, then expired"];
        gone.iter().for_each(|key| world.put(nodes[0], key, b"old", SHARED).unwrap());
        world.run_until(SECOND, |world| are_equal(world, &nodes));

        let partition = world.partition(&[&nodes[..2], &nodes[2..]]);
        world.put(nodes[0], "both", b"earlier", SHARED).unwrap();
        world.run_for(SECOND);
        world.put(nodes[2], "both", b"later", SHARED).unwrap();
        assert!([gone[0], gone[2]].iter().all(|key| world.remove(nodes[1], key, false).unwrap()));
        gone[1..].iter().for_each(|key| world.put(nodes[1], key, b"brief", living(1)).unwrap());
        world.run_for(SECOND * 600);
        assert!(all_have(world, &nodes[..2], "both", Some(b"earlier")));
        drop(partition);

        world.run_until(SECOND * 120, World::converged);
        world.run_until(SECOND * 2, |world| are_equal(world, &nodes));
        assert!(all_have(world, &nodes, "both", Some(b"later")));
        assert!(gone.iter().all(|key| all_have(world, &nodes, key, None)));
    });
}

#[test]
fn entries_expire_on_time_and_tombstones_are_forgotten_everywhere() {
    for_each_seed(3, |world| {
        let config = PoolConfig { reconnect_timeout: SECOND * 300, ..config() };
        let mut nodes = pool(world, 3, &config);
        world.set_clock_error(nodes[1], YEAR);
        world.put(nodes[0], "brief", b"1", living(10)).unwrap();
        world.remove(nodes[0], "deleted", false).unwrap();
        let all_use = |world: &World, nodes: &[HostId], bytes| {
            let mut stats = nodes.iter().map(|&node| world.machine(node).stats());
            stats.all(|it| it.map_bytes + it.map_recent_deletion_bytes + it.map_old_deletion_bytes == bytes)
        };

        world.run_for(SECOND * 5);
        nodes.extend(world.spawn(1, &config));
        world.join(nodes[3], nodes[1]);
        world.run_for(SECOND * 49 / 10);
        assert!(all_have(world, &nodes, "brief", Some(b"1")));
        world.run_for(SECOND / 5);
        assert!(all_have(world, &nodes, "brief", None));

        world.run_for(SECOND * 121);
        assert!(all_use(world, &nodes, 207));
        world.run_for(SECOND * 290);
        assert!(all_use(world, &nodes, 0));
    });
}

#[test]
fn own_entries_follow_their_member() {
    for_each_seed(10, |world| {
        let nodes = pool(world, 5, &config());
        nodes.iter().for_each(|&node| world.put(node, "web", b"up", OWN).unwrap());
        world.put(nodes[0], "web", b"shared", SHARED).unwrap();
        world.put(nodes[0], "web2", b"up", OWN).unwrap();
        let all_count =
            |world: &World, count| nodes[..2].iter().all(|&node| owners(world, node, "web") == count);
        world.run_until(SECOND, |world| all_count(world, 5));

        let isolation = world.isolate(nodes[4]);
        world.run_until(SECOND * 60, |world| world.all_see(nodes[4], State::Dead));
        assert!(all_count(world, 4));
        drop(isolation);
        world.run_until_agreed();
        assert!(all_count(world, 5));

        world.leave(nodes[4]);
        world.run_until(SECOND, |world| all_count(world, 4));
        assert_eq!(world.put(nodes[4], "web", b"up", OWN), Err(CommandError::HasLeft));

        // The new process has an earlier time of day, and writes before it knows of the old entry.
        world.set_clock_error(nodes[3], -YEAR);
        [2, 3].into_iter().for_each(|node| world.restart(nodes[node]));
        world.put(nodes[3], "web", b"again", OWN).unwrap();
        world.join_all(&nodes[..4]);
        world.run_until(SECOND * 3, |world| all_count(world, 3) && are_equal(world, &nodes[..4]));
        assert_eq!(map(world, nodes[0]).get_own("web", b"n003").unwrap().value(), b"again");
        assert!(all_have(world, &nodes[..4], "web", Some(b"shared")));
    });
}

#[test]
fn a_write_beyond_a_limit_fails_and_changes_nothing() {
    for_each_seed(1, |world| {
        let node = world.spawn(1, &PoolConfig { map_size: 1000, ..config() })[0];
        let without = world.spawn(1, &PoolConfig::lan(1))[0];
        world.put(node, "a", &[0; 799], SHARED).unwrap();

        let mut refusal = |key: &str, size| world.put(node, key, &vec![1; size], SHARED).unwrap_err();
        assert_eq!(refusal("a", 800), CommandError::MapFull { limit: 1000 });
        assert_eq!(refusal("b", 0), CommandError::MapFull { limit: 1000 });
        assert_eq!([refusal("", 0), refusal("a\0b", 0)], [const { CommandError::InvalidMapKey }; 2]);
        assert!(matches!(refusal(&"k".repeat(256), 0), CommandError::TooLarge { limit: 255, .. }));
        assert!(matches!(
            refusal("a", MAP_VALUE_MAX + 1),
            CommandError::TooLarge { limit: MAP_VALUE_MAX, .. }
        ));

        assert_eq!(value(world, node, "a"), Some(&[0; 799][..]));
        assert_eq!(world.remove(node, "a", false), Ok(true));
        world.put(node, &"k".repeat(255), b"", SHARED).unwrap();
        assert_eq!(world.put(without, "a", b"", SHARED), Err(CommandError::NoMap));
        assert!(world.broadcast(without, &[0; 5000]).unwrap_err().to_string().contains("shared map"));
        assert!(PoolConfig { broadcast_mode: BroadcastMode::Plain, ..config() }.check().is_err());
    });
}

#[test]
fn full_maps_merge_up_to_twice_their_size_and_recover_after_a_deletion() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 3, &PoolConfig { map_size: 100_000, ..config() });
        let partition = world.partition(&[&nodes[..1], &nodes[1..2], &nodes[2..]]);
        for (&node, key) in nodes.iter().zip(["a", "b", "c"]) {
            world.put(node, key, &[0; 90_000], SHARED).unwrap();
        }
        world.run_for(SECOND);
        drop(partition);

        world.run_for(SECOND * 60);
        assert!(nodes.iter().all(|&node| map(world, node).len() == 2));
        let stats: Vec<_> = nodes.iter().map(|&node| world.machine(node).stats()).collect();
        assert!(stats.iter().any(|stats| stats.map_dropped > 0));
        assert!(stats.iter().all(|stats| stats.map_comparisons < 20), "they don't try all the time");

        world.remove(nodes[0], "a", false).unwrap();
        world.run_until(SECOND * 10, |world| are_equal(world, &nodes) && map(world, nodes[0]).len() == 2);
    });
}

#[test]
fn members_that_only_tcp_connects_share_the_map() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 3, &config());
        let _firewall = world.rule(|packet: &Packet<'_>| match packet.carrier {
            Carrier::Datagram => PacketFate::Drop,
            Carrier::Stream => PacketFate::Pass,
        });

        world.put(nodes[0], "key", b"1", SHARED).unwrap();

        world.run_until(SECOND * 5, |world| all_have(world, &nodes, "key", Some(b"1")));
    });
}

#[test]
fn applications_receive_nothing_of_the_map() {
    for_each_seed(3, |world| {
        let with = world.spawn(3, &config());
        let mut all =
            world.spawn(1, &PoolConfig { broadcast_mode: BroadcastMode::Plain, ..PoolConfig::lan(1) });
        all.extend(world.spawn(2, &PoolConfig::lan(1)).iter().chain(&with));
        world.command(with[0], |machine, _| machine.set_local_state("mine".into())).unwrap();
        world.join_all(&all);
        world.run_until_agreed();

        fill(world, with[0], "small", 500);
        world.put(with[1], "large", &[1; 50_000], OWN).unwrap();
        world.run_for(SECOND * 60);

        assert!(are_equal(world, &with) && map(world, with[2]).len() == 501);
        for node in all {
            assert!(
                world.app(node).messages.is_empty()
                    && world.app(node).states.iter().all(|state| state == "mine")
            );
            assert_eq!(world.machine(node).stats().map_invalid, 0);
        }
    });
}

#[test]
fn a_node_of_another_cluster_at_a_members_address_gets_no_entries() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 3, &config());
        let other = world.spawn(1, &config())[0];
        world.crash(nodes[2]);
        world.restart_at(other, world.addr(nodes[2]));

        world.put(nodes[0], "small", b"1", SHARED).unwrap();
        world.put(nodes[0], "large", &[1; 5000], SHARED).unwrap();
        world.run_for(SECOND / 10);

        assert!(map(world, other).is_empty() && world.machine(other).stats().map_invalid >= 2);
    });
}

#[test]
fn own_entries_return_however_long_their_member_had_left() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 2, &PoolConfig { reconnect_timeout: SECOND * 60, ..config() });
        world.put(nodes[1], "web", b"up", OWN).unwrap();
        world.leave(nodes[1]);
        world.run_for(SECOND * 70);

        world.join(nodes[1], nodes[0]);

        world.run_until(SECOND * 3, |world| nodes.iter().all(|&node| owners(world, node, "web") == 1));
    });
}
