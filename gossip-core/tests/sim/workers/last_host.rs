//! With `min_hosts`, the last running host may end all its workers for a moment.

use gossip_core::sim::Disk;

use super::*;

fn saving() -> PoolConfig {
    PoolConfig { min_hosts: 2, map_file: "map".into(), ..seeded(2) }
}

/// Host 2 has stopped, and host 1 has written "new" since. Returns the workers of host 1.
fn last_host(world: &mut World) -> Vec<HostId> {
    let [a, b] = two_hosts(world, &saving());
    stop(world, &b);
    put(world, a[0], "new");
    a
}

fn assert_reloads(world: &mut World, count: usize) -> Vec<HostId> {
    let new = world.spawn_workers(ip(1), count, &saving());
    world.run_until(SECOND * 3, |world| are_ready(world, &new));
    assert!(new.iter().all(|&node| has(world, node, "new") && is_complete(world, node)));
    new
}

fn assert_waits(world: &mut World) {
    let new = world.spawn_workers(ip(1), 1, &saving())[0];
    assert_eq!(wait(world, new, SECOND * 15), Readiness::Incomplete);
    assert!(why(world, new).starts_with("min_hosts needs 1 more"));
}

#[test]
fn it_reloads_again_and_again_whether_its_workers_leave_or_are_killed() {
    for_each_seed(5, |world| {
        let mut workers = last_host(world);
        for (count, is_killed) in [(1, false), (4, true), (2, false), (1, true)] {
            world.run_for(SECOND * 70);
            if is_killed {
                workers.iter().for_each(|&node| world.kill(node));
            } else {
                stop(world, &workers);
            }
            world.run_for(SECOND * 40);
            capture::begin();
            workers = assert_reloads(world, count);
            assert_no_warning();
        }
    });
}

#[test]
fn it_reloads_while_the_other_host_is_silent_and_a_script_runs_elsewhere() {
    for_each_seed(5, |world| {
        let [a, b] = two_hosts(world, &saving());
        start(world, 9, 1, &seeded(2));
        put(world, b[0], "new");
        b.iter().for_each(|&node| world.power_off(node));
        world.run_for(SECOND * 45);
        stop(world, &a);

        assert_reloads(world, 2);
    });
}

/// Reloads host 1 as gunicorn does: the old workers begin to leave, and the new ones start after `boot`. Returns the new
/// ones once they are ready, and how long that took.
fn reload(world: &mut World, old: &[HostId], boot: Duration, config: &PoolConfig) -> (Vec<HostId>, Duration) {
    let mut leaves: Vec<_> =
        old.iter().map(|&node| (node, world.leave_within(node, SECOND * 7 / 2))).collect();
    let (mut new, started) = (Vec::new(), world.now() + boot);
    while (new.is_empty() || !are_ready(world, &new)) && world.now() < started + SECOND * 60 {
        if new.is_empty() && world.now() >= started {
            new = world.spawn_workers(ip(1), old.len(), config);
        }
        world.run_for(SECOND / 100);
        if let Some(place) = leaves.iter().position(|&(node, leave)| world.outcome(node, leave).is_some()) {
            world.shut_down(leaves.remove(place).0);
        }
    }
    (new, world.now().since(started))
}

#[test]
fn it_reloads_before_its_workers_have_noticed_the_death_of_the_other_host() {
    // Without a recent write, the old workers exit before the pings to the dead host have timed out.
    for (min_hosts, delay, writes) in [(1, 0, true), (2, 1, true), (2, 7, true), (1, 4, false), (2, 7, false)]
    {
        for_each_seed(5, |world| {
            let config = PoolConfig { min_hosts, ..saving() };
            let [a, b] = two_hosts(world, &config);
            put(world, b[0], "new");
            b.iter().for_each(|&node| world.power_off(node));
            world.run_for(SECOND * delay);
            if writes {
                world.put(a[0], "newer", b"on", Put::default()).unwrap();
            }

            let (new, took) = reload(world, &a, SECOND / 5, &config);

            assert!(took < SECOND * 2, "{took:?}");
            assert!(new.iter().all(|&node| has(world, node, "new") && has(world, node, "newer") == writes));
        });
    }
}

#[test]
fn a_host_that_dies_again_is_not_taken_for_a_firewall() {
    for_each_seed(10, |world| {
        let a = world.spawn_workers(ip(1), 2, &seeded(2));
        world.run_for(SECOND * 30);
        capture::begin();
        for _ in 0..2 {
            let b = start(world, 2, 2, &seeded(2));
            world.run_for(SECOND * 4);
            b.iter().for_each(|&node| world.power_off(node));
            world.send_reliable(a[0], b[0], "hello");
            world.run_for(SECOND * 60);
        }

        assert!(!capture::take("WARN").concat().contains("its port cannot be reached"));
    });
}

#[test]
fn it_waits_after_a_minute_or_a_reboot() {
    for has_rebooted in [false, true] {
        for_each_seed(3, |world| {
            let workers = last_host(world);
            if has_rebooted {
                workers.iter().for_each(|&node| world.power_off(node));
            } else {
                stop(world, &workers);
                world.run_for(SECOND * 60);
            }

            assert_waits(world);
        });
    }
}

#[test]
fn it_waits_if_another_host_has_returned_and_stopped_later() {
    for_each_seed(3, |world| {
        let a = last_host(world);
        let b = start(world, 2, 1, &saving());
        stop(world, &a);
        stop(world, &b);

        assert_waits(world);
    });
}

#[test]
fn it_waits_after_a_failed_save() {
    for_each_seed(3, |world| {
        let workers = last_host(world);
        workers.iter().for_each(|&node| world.set_disk(node, Disk::Full));
        put(world, workers[0], "unsaved");
        world.run_for(SECOND * 20);
        workers.iter().for_each(|&node| world.kill(node));

        assert_waits(world);
    });
}

#[test]
fn it_loads_the_map_of_hosts_that_have_returned_meanwhile() {
    for_each_seed(5, |world| {
        let config = PoolConfig { seeds: seeded(3).seeds, ..saving() };
        let [a, b] = [1, 2].map(|host| world.spawn_workers(ip(host), 1, &config));
        world.run_for(SECOND * 15);
        stop(world, &b);
        world.run_for(SECOND);
        stop(world, &a);
        let released = PoolConfig { min_hosts: 1, ..config.clone() };
        let others = [2, 3].map(|host| world.spawn_workers(ip(host), 1, &released)).concat();
        world.run_until(SECOND * 15, |world| are_ready(world, &others));
        put(world, others[0], "newer");
        // Their map takes longer than the moment that silent seeds get.
        let _slow = delay_all(world, SECOND / 10);

        let new = world.spawn_workers(ip(1), 1, &config);

        world.run_until(SECOND * 10, |world| are_ready(world, &new));
        assert!(has(world, new[0], "newer"));
    });
}
