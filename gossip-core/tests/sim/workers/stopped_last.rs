//! Hosts whose files are new, or that stopped while another host kept running.

use gossip_core::sim::link::{Latency, Quality};

use super::*;

const LONG: Duration = Duration::from_secs(40);

/// Runs the test with the default, and with the same majority as an explicit value.
fn with_each_setting(test: impl Fn(&mut World, &PoolConfig)) {
    for min_hosts in [0, 2] {
        let config = PoolConfig { min_hosts, map_file: "map".into(), ..seeded(3) };
        for_each_seed(3, |world| test(world, &config));
    }
}

fn spawn(world: &mut World, hosts: &[u8], config: &PoolConfig) -> Vec<HostId> {
    hosts.iter().flat_map(|&host| world.spawn_workers(ip(host), 2, config)).collect()
}

/// The three hosts stop in order. Only the last has the entry "late".
fn stop_in_order(world: &mut World, config: &PoolConfig) {
    let all = spawn(world, &[1, 2, 3], config);
    world.run_until(SECOND * 3, |world| are_ready(world, &all));
    put(world, all[0], "early");
    stop(world, &all[..4]);
    put(world, all[4], "late");
    stop(world, &all[4..]);
    world.run_for(SECOND * 100);
}

fn assert_current(world: &mut World, nodes: &[HostId]) {
    world.run_until(READY_TIMEOUT + SECOND * 2, |world| {
        assert!(nodes.iter().all(|&node| has(world, node, "late") || !world.is_ready(node)));
        are_ready(world, nodes)
    });
}

#[test]
fn a_majority_waits_for_the_host_that_stopped_last() {
    with_each_setting(|world, config| {
        stop_in_order(world, config);
        let mut nodes = spawn(world, &[1, 2], config);
        world.run_for(SECOND);
        nodes.extend(world.spawn_workers(
            ip(1),
            1,
            &PoolConfig { map_file: String::new(), ..config.clone() },
        ));

        world.run_for(LONG);
        for &node in &nodes[..4] {
            let why = why(world, node);
            assert!(why.contains("(10.5.0.3), which kept running after this host had stopped"), "{why}");
        }
        assert!(!world.is_ready(nodes[4]));

        nodes.extend(spawn(world, &[3], config));
        assert_current(world, &nodes);
    });
}

/// The files of 0.2.0 have only the note that they are behind.
#[test]
fn without_rolls_the_notes_make_a_majority_wait_for_the_host_that_stopped_last() {
    with_each_setting(|world, config| {
        stop_in_order(world, config);
        for host in 1..=3 {
            world.restore_disk(ip(host), &world.disk_image(ip(host)).without_roll());
        }

        let mut nodes = spawn(world, &[1, 2], config);
        world.run_for(LONG);

        assert!(nodes.iter().all(|&node| why(world, node).contains("the host that stopped last")));
        nodes.extend(spawn(world, &[3], config));
        assert_current(world, &nodes);
        world.run_for(SECOND * 3);
        assert_eq!(world.disk_image(ip(1)).roll().unwrap().1.hosts.len(), 3);
    });
}

#[test]
fn the_host_that_stopped_last_needs_only_a_majority() {
    with_each_setting(|world, config| {
        stop_in_order(world, config);

        let nodes = spawn(world, &[1, 3], config);

        assert_current(world, &nodes);
    });
}

#[test]
fn a_new_disk_does_not_release_a_host_that_is_behind() {
    with_each_setting(|world, config| {
        stop_in_order(world, config);
        world.replace_disk(ip(2));
        let nodes = spawn(world, &[1, 2], config);

        world.run_for(LONG);

        assert!(nodes.iter().all(|&node| !world.is_ready(node)));
    });
}

#[test]
fn all_seed_hosts_begin_a_pool_even_if_each_is_behind() {
    with_each_setting(|world, config| {
        stop_in_order(world, config);
        world.replace_disk(ip(3));

        let nodes = spawn(world, &[1, 2, 3], config);

        world.run_until(SECOND * 3, |world| are_ready(world, &nodes));
        assert!(nodes.iter().all(|&node| has(world, node, "early")));
    });
}

#[test]
fn fewer_seeds_or_min_hosts_1_end_the_wait() {
    with_each_setting(|world, config| {
        stop_in_order(world, config);
        let fewer_seeds = PoolConfig { seeds: seeded(2).seeds, ..config.clone() };
        let changed =
            if config.min_hosts == 0 { fewer_seeds } else { PoolConfig { min_hosts: 1, ..config.clone() } };

        let nodes = spawn(world, &[1, 2], &changed);

        world.run_until(READY_TIMEOUT + SECOND * 2, |world| are_ready(world, &nodes));
    });
}

#[test]
fn a_host_that_has_caught_up_is_no_longer_behind() {
    with_each_setting(|world, config| {
        stop_in_order(world, config);
        let nodes = spawn(world, &[1, 2, 3], config);
        assert_current(world, &nodes);
        world.run_for(SECOND * 3);
        nodes.iter().for_each(|&node| world.kill(node));

        let nodes = spawn(world, &[1, 2], config);

        assert_current(world, &nodes);
    });
}

#[test]
fn a_host_that_stops_while_the_others_are_still_starting_is_behind() {
    let config = PoolConfig { map_file: "map".into(), ..seeded(3) };
    for_each_seed(20, |world| {
        let mut hosts = [1, 2, 3].map(|host| (host, world.spawn_workers(ip(host), 1, &config)[0]));
        world.run_until(SECOND * 3, |world| hosts.iter().any(|&(_, node)| world.is_ready(node)));
        hosts.sort_by_key(|&(_, node)| !world.is_ready(node));
        let [(first_host, first), (second_host, second), (_, third)] = hosts;
        world.put(first, "early", b"", Put::default()).unwrap();
        stop(world, &[first]);
        world.run_for(READY_TIMEOUT + SECOND * 2);
        if !are_ready(world, &[second, third]) {
            // Neither has learnt that the entry comes from a ready node, so both wait for its host.
            assert!(why(world, second).contains(&ip(first_host).to_string()));
            spawn(world, &[first_host], &config);
            world.run_until(LONG, |world| are_ready(world, &[second, third]));
            assert!(has(world, second, "early"));
            return;
        }
        put(world, third, "late");
        stop(world, &[second, third]);
        world.run_for(SECOND * 100);
        world.replace_disk(ip(second_host));

        let nodes = spawn(world, &[first_host, second_host], &config);
        world.run_for(LONG);

        assert!(nodes.iter().all(|&node| !world.is_ready(node)));
    });
}

/// The second host's leave ends before the new workers of the first have asked it for anything.
#[test]
fn two_hosts_that_reload_together_beside_a_dead_one_serve_again() {
    let config = PoolConfig { map_file: "map".into(), ..seeded(3) };
    for_each_seed(20, |world| {
        let old = spawn(world, &[1, 2, 3], &config);
        world.run_until(SECOND * 3, |world| are_ready(world, &old));
        put(world, old[0], "late");
        old[4..].iter().for_each(|&node| world.power_off(node));
        world.run_for(SECOND * 30);
        let mean = Duration::from_millis(2);
        world.set_quality(Quality::lan().with_latency(Latency::Tail { least: Duration::ZERO, mean }));

        stop(world, &old[1..3]);
        stop(world, &old[..1]);
        let mut new = world.spawn_workers(ip(1), 1, &config);
        let deadline = world.now() + SECOND;
        while world.state(old[3], new[0]).is_none() {
            assert!(!world.run_some(deadline, 1));
        }
        let leave = world.leave(old[3]);
        while world.outcome(old[3], leave).is_none() {
            assert!(!world.run_some(deadline + SECOND * 10, 1));
        }
        world.shut_down(old[3]);
        new.extend(spawn(world, &[2], &config));

        assert_current(world, &new);
    });
}
