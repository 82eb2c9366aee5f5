//! One of two hosts stops before it has noticed that the other has failed. Only such a host may start again alone.

use super::*;

fn saving() -> PoolConfig {
    PoolConfig { min_hosts: 2, map_file: "map".into(), ..seeded(2) }
}

/// The workers leave together, and each exits when its leave has ended.
fn stop_together(world: &mut World, workers: &[HostId], timeout: Duration) {
    let mut leaves: Vec<_> = workers.iter().map(|&node| (node, world.leave_within(node, timeout))).collect();
    while !leaves.is_empty() {
        let has_ended = |world: &World, &(node, task): &(HostId, _)| world.outcome(node, task).is_some();
        world.run_until(timeout + SECOND, |world| leaves.iter().any(|leave| has_ended(world, leave)));
        let place = leaves.iter().position(|leave| has_ended(world, leave)).unwrap();
        world.shut_down(leaves.remove(place).0);
    }
}

fn assert_waits(world: &mut World, host: u8) {
    let new = world.spawn_workers(ip(host), 1, &saving())[0];
    assert_eq!(wait(world, new, SECOND * 15), Readiness::Incomplete);
    assert!(why(world, new).starts_with("min_hosts needs 1 more"));
    world.kill(new);
}

#[test]
fn it_restarts_at_once_however_soon_after_the_failure() {
    for (delay, writes) in (0..16).flat_map(|delay| [(delay, false), (delay, true)]) {
        for_each_seed(3, |world| {
            let [a, b] = two_hosts(world, &saving());
            put(world, b[0], "last");
            b.iter().for_each(|&node| world.power_off(node));
            let delay = SECOND * delay + world.rng().up_to(SECOND);
            world.run_for(delay);
            if writes {
                world.put(a[0], "later", b"on", Put::default()).unwrap();
            }
            stop_together(world, &a, SECOND * 7 / 2);

            let new = world.spawn_workers(ip(1), 2, &saving());

            world.run_until(SECOND * 3, |world| are_ready(world, &new));
            assert!(new.iter().all(|&node| has(world, node, "last") && has(world, node, "later") == writes));
        });
    }
}

#[test]
fn a_host_that_merely_stops_first_gets_no_mark() {
    type Trouble = fn(&mut World, &[HostId]) -> Option<RuleGuard>;
    let troubles: [Trouble; 4] = [
        |_, _| None,
        |world, other| Some(world.block_datagrams(other)),
        |world, _| Some(delay_all(world, SECOND * 3 / 10)),
        |world, other| {
            let other = other.to_vec();
            other.iter().for_each(|&node| world.pause(node));
            world.after(SECOND * 8 / 10, move |world| other.iter().for_each(|&node| world.resume(node)));
            None
        },
    ];
    for trouble in troubles {
        for_each_seed(5, |world| {
            let [a, b] = two_hosts(world, &saving());
            let rule = trouble(world, &b);
            stop_together(world, &a, SECOND * 5);
            drop(rule);
            put(world, b[0], "newer");
            b.iter().for_each(|&node| world.power_off(node));

            assert_waits(world, 1);
        });
    }
}

#[test]
fn a_leave_without_time_for_an_answer_gets_no_mark() {
    for_each_seed(3, |world| {
        let [a, b] = two_hosts(world, &saving());
        let _slow = delay_all(world, SECOND / 10);
        stop_together(world, &a, SECOND / 20);
        b.iter().for_each(|&node| world.power_off(node));

        assert_waits(world, 1);
    });
}

#[test]
fn hosts_that_stop_together_get_no_mark() {
    for_each_seed(10, |world| {
        let [a, b] = two_hosts(world, &saving());
        put(world, a[0], "flag");

        stop_together(world, &[a, b].concat(), SECOND * 5);

        assert_waits(world, 1);
        assert_waits(world, 2);
    });
}

/// The neighbour wouldn't end that mark when the other host continues.
#[test]
fn a_worker_whose_neighbour_stays_writes_no_mark() {
    for_each_seed(5, |world| {
        let [a, b] = two_hosts(world, &saving());
        b.iter().for_each(|&node| world.pause(node));
        stop_together(world, &a[..1], SECOND * 5);
        b.iter().for_each(|&node| world.resume(node));
        world.run_for(SECOND * 3);
        world.kill(a[1]);
        put(world, b[0], "newer");
        b.iter().for_each(|&node| world.power_off(node));

        assert_waits(world, 1);
    });
}

#[test]
fn a_worker_that_was_never_ready_writes_no_mark() {
    for_each_seed(3, |world| {
        let config = PoolConfig { min_hosts: 3, seeds: seeded(3).seeds, ..saving() };
        let [a, b] = [1, 2].map(|host| world.spawn_workers(ip(host), 1, &config));
        world.run_for(SECOND * 5);
        world.power_off(b[0]);
        stop_together(world, &a, SECOND * 5);

        let new = world.spawn_workers(ip(1), 1, &config)[0];

        assert_eq!(wait(world, new, SECOND * 15), Readiness::Incomplete);
    });
}
