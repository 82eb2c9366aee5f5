//! The setting `min_members`.

use std::time::Duration;

use gossip_core::internal::pool::machine::Task;
use gossip_core::sim::link::Quality;
use gossip_core::sim::{HostId, World};
use gossip_core::{PoolConfig, Put, Readiness};

use super::{SECOND, TOPIC, all_list, lists, seeded};
use crate::for_each_seed;

fn wait_ready(world: &mut World, host: HostId) -> Readiness {
    let task = world.begin_task(host, Task::Ready, Some(15 * SECOND)).unwrap();
    world.run_until(16 * SECOND, |world| world.outcome(host, task).is_some());
    Readiness::of(world.outcome(host, task).unwrap()).unwrap()
}

#[test]
fn no_timeout_makes_a_node_ready_and_members_that_go_later_do_not_make_it_unready() {
    for first in [PoolConfig::lan(1), seeded("first"), seeded("never")] {
        for (ready_timeout, map_size) in [(SECOND, 1 << 20), (Duration::ZERO, 1 << 20), (Duration::ZERO, 0)] {
            for_each_seed(2, |world| {
                let mut nodes = Vec::new();
                for config in [first.clone(), seeded("first"), seeded("first")] {
                    for &node in &nodes {
                        assert_eq!(wait_ready(world, node), Readiness::Incomplete);
                    }
                    assert!(all_list(world, &nodes, &[]));
                    let node = world.spawn(
                        1,
                        &PoolConfig { min_members: 3, min_hosts: 1, ready_timeout, map_size, ..config },
                    )[0];
                    world.serve(node, TOPIC, 1).unwrap();
                    nodes.push(node);
                    world.set_dns("first", &nodes[..1]);
                }
                world.run_until(3 * SECOND, |world| all_list(world, &nodes, &nodes));

                world.kill(nodes[2]);
                world.run_until(30 * SECOND, |world| lists(world, nodes[0], TOPIC, &nodes[..2]));
                assert_eq!([0, 1].map(|index| wait_ready(world, nodes[index])), [Readiness::Joined; 2]);
            });
        }
    }
}

#[test]
fn one_member_is_the_node_itself() {
    for_each_seed(1, |world| {
        let host = world.spawn(1, &PoolConfig { min_members: 1, ..seeded("never") })[0];
        assert_eq!(wait_ready(world, host), Readiness::Alone);
    });
}

#[test]
fn a_number_that_the_member_list_cannot_hold_is_refused() {
    let error = PoolConfig { min_members: 4, max_members: 3, ..PoolConfig::lan(1) }.check().unwrap_err();
    assert!(error.to_string().contains("must be at most max_members (3)"), "{error}");
}

#[test]
fn a_member_that_has_gone_does_not_count() {
    for_each_seed(3, |world| {
        let node = world
            .spawn(1, &PoolConfig { min_members: 2, min_hosts: 1, map_size: 1 << 20, ..seeded("never") })[0];
        let script = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(script, node);
        world.run_for(SECOND);
        world.leave(script);
        world.run_for(SECOND);
        world.shut_down(script);

        assert_eq!(wait_ready(world, node), Readiness::Incomplete);
        assert_eq!(world.machine(node).why_not_ready().unwrap(), "min_members needs 1 more");
    });
}

#[test]
fn a_late_member_counts_only_with_its_entries_and_deletions() {
    for_each_seed(10, |world| {
        let saving = PoolConfig { map_size: 1 << 20, map_file: "map".into(), ..PoolConfig::lan(1) };
        let nodes = crate::cluster(world, 3, &saving);
        world.put(nodes[2], "old", b"on", Put::default()).unwrap();
        world.run_for(SECOND);
        nodes[..2].iter().for_each(|&node| world.shut_down(node));
        world.remove(nodes[2], "old", false).unwrap();
        world.put(nodes[2], "new", b"on", Put::default()).unwrap();
        world.run_for(600 * SECOND);
        world.shut_down(nodes[2]);

        world.set_quality(Quality::wan().with_loss(0.0));
        world.set_dns("all", &nodes);
        let config =
            PoolConfig { seeds: vec!["all".into()], min_members: 3, ready_timeout: SECOND, ..saving };
        nodes[..2].iter().for_each(|&node| world.restart_with(node, &config));
        world.run_for(15 * SECOND);
        world.restart_with(nodes[2], &config);

        world.run_until(10 * SECOND, |world| {
            let machines = nodes.iter().map(|&node| world.machine(node));
            let ready: Vec<_> =
                machines.filter(|it| it.why_not_ready().is_none()).map(|it| it.map().unwrap()).collect();
            assert!(ready.iter().all(|map| map.get("new").is_some() && map.get("old").is_none()));
            ready.len() == nodes.len()
        });
    });
}
