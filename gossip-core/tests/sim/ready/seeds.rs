//! Each address has its own attempts.

use std::net::SocketAddr;

use super::*;

#[test]
fn silent_seeds_do_not_delay_one_that_starts_late() {
    for silent in [1, 40] {
        for_each_seed(2, |world| {
            let seeds = world.spawn(1 + silent, &PoolConfig::lan(1));
            let _off: Vec<_> = seeds[1..].iter().map(|&seed| world.isolate(seed)).collect();
            world.set_dns("service", &seeds);
            world.kill(seeds[0]);
            let new = world.spawn(1, &PoolConfig { map_size: 0, ..pod() })[0];
            world.run_for(SECOND * 5);

            world.restart(seeds[0]);

            assert_eq!(wait(world, new, SECOND * 3 / 2), Readiness::Joined);
        });
    }
}

#[test]
fn a_lone_node_soon_finds_a_seed_whose_host_was_off() {
    for_each_seed(10, |world| {
        let old = old_pod(world);
        let off = world.isolate(old);
        let new = world.spawn(1, &pod())[0];
        let outage = DEADLINE + world.rng().up_to(DEADLINE);
        world.run_for(outage);

        drop(off);

        world.run_until(SECOND * 3, |world| has_flag(world, new));
    });
}

#[test]
fn lone_copies_unite_soon_after_their_name_resolves() {
    for_each_seed(5, |world| {
        let copies = world.spawn(3, &pod());
        let delay = DEADLINE + world.rng().up_to(DEADLINE * 20);
        world.run_for(delay);

        world.set_dns("service", &copies);

        world.run_until(SECOND * 2, |world| world.converged());
    });
}

#[test]
fn the_other_family_is_tried_only_if_the_first_fails() {
    for (is_up, expected) in [(true, 1), (false, 2)] {
        for_each_seed(1, |world| {
            let seed = world.spawn(1, &PoolConfig::lan(1))[0];
            let _off = (!is_up).then(|| world.isolate(seed));
            let both: [SocketAddr; 2] = [world.addr(seed), "[fd00::1]:7946".parse().unwrap()];
            let seeds = both.map(|addr| addr.to_string()).into();
            let new = world.spawn(1, &PoolConfig { seeds, reconnect_interval: Duration::ZERO, ..pod() })[0];
            world.command(new, |machine, _| machine.note_dual_stack(both.into()));

            world.run_for(SECOND);

            assert_eq!(world.machine(new).stats().rejoins, expected);
        });
    }
}

#[test]
fn the_first_event_waits_for_the_first_attempt_at_a_slow_seed() {
    for_each_seed(2, |world| {
        let old = old_pod(world);
        world.pause(old);
        world.after(SECOND * 7, move |world| world.resume(old));
        let new = world.spawn(1, &pod())[0];

        world.run_until(DEADLINE, |world| world.machine(new).map().unwrap().is_first_event_sent());

        assert!(has_flag(world, new));
    });
}
