//! A node that writes and leaves before its first join has ended.

use gossip_core::{Key, Keyring};

use super::confirmed_leaves::leave;
use super::*;
use crate::for_each_seed;

/// A node that has just started and written a flag.
fn script(world: &mut World, seed: HostId, config: PoolConfig) -> HostId {
    let script = world.spawn(1, &PoolConfig { seeds: vec![world.addr(seed).to_string()], ..config })[0];
    world.put(script, "flag", b"on", SHARED).unwrap();
    script
}

#[test]
fn its_write_arrives_also_through_an_added_seed_and_one_without_a_map() {
    for (is_added, seed_config) in [(false, config()), (true, config()), (false, PoolConfig::lan(1))] {
        for_each_seed(5, |world| {
            let [member, seed] = [&config(), &seed_config].map(|config| world.spawn(1, config)[0]);
            world.join(member, seed);
            world.run_for(SECOND * 3);
            let seeds = vec![world.addr(seed).to_string()];
            let script = world.spawn(
                1,
                &PoolConfig { seeds: if is_added { Vec::new() } else { seeds.clone() }, ..config() },
            )[0];
            if is_added {
                world.add_seeds(script, &seeds).unwrap();
            }
            world.put(script, "flag", b"on", SHARED).unwrap();
            let begun = world.now();

            assert!(leave(world, script, SECOND * 5));

            assert!(all_have(world, &[member], "flag", Some(b"on")) && world.now().since(begun) < SECOND / 2);
        });
    }
}

#[test]
fn a_late_seed_gets_two_seconds_or_half_of_the_timeout() {
    for (delay, timeout, arrives) in [(10, 50, true), (30, 50, false), (10, 10, false), (1, 0, false)] {
        for_each_seed(3, |world| {
            let seed = pool(world, 1, &config())[0];
            world.pause(seed);
            world.after(SECOND * delay / 10, move |world| world.resume(seed));
            let script = script(world, seed, config());

            assert_eq!(leave(world, script, SECOND * timeout / 10), arrives);

            assert_eq!(value(world, seed, "flag").is_some(), arrives);
        });
    }
}

#[test]
fn a_refused_node_is_unconfirmed_even_with_a_file() {
    for (own, seconds) in [(config(), 0), (config(), 20), (with_file(), 0)] {
        for_each_seed(2, |world| {
            let keyring = |key| Keyring::new([], Key::new(&[key; 16]).ok()).unwrap();
            let seed = pool(world, 2, &PoolConfig { keyring: keyring(1), ..config() })[0];
            let script = script(world, seed, PoolConfig { keyring: keyring(2), ..own.clone() });
            world.run_for(SECOND * seconds);

            assert!(!leave(world, script, SECOND * 5));
            assert!(!leave(world, script, SECOND * 5), "a second call knows no more");
        });
    }
}

#[test]
fn a_seed_without_an_address_may_have_a_pool() {
    for_each_seed(1, |world| {
        let script = world.spawn(1, &PoolConfig { seeds: vec!["misspelt".into()], ..config() })[0];
        world.put(script, "flag", b"on", SHARED).unwrap();

        assert!(!leave(world, script, SECOND * 5));
    });
}

#[test]
fn a_first_node_is_confirmed_if_the_ports_of_its_seeds_are_closed_or_it_has_been_ready() {
    for (end, seconds) in [(World::kill as fn(&mut World, HostId), 0), (World::power_off, 4)] {
        for_each_seed(2, |world| {
            let seed = world.spawn(1, &config())[0];
            end(world, seed);
            let first =
                script(world, seed, PoolConfig { ready_timeout: SECOND * 3, min_hosts: 1, ..config() });
            world.run_for(SECOND * seconds);
            let begun = world.now();

            assert!(leave(world, first, SECOND * 5) && world.now().since(begun) < SECOND);
        });
    }
}

#[test]
fn a_second_leave_waits_too_and_a_join_cancels_both() {
    for joins in [false, true] {
        for_each_seed(2, |world| {
            let seed = pool(world, 1, &config())[0];
            let script = script(world, seed, config());

            let leaves = [world.leave(script), world.leave(script)];
            if joins {
                world.join(script, seed);
            }

            world.run_for(SECOND * 3);
            let have_left =
                leaves.map(|leave| matches!(world.outcome(script, leave).unwrap(), Outcome::Left));
            assert_eq!((have_left, world.machine(script).has_left()), ([!joins; 2], !joins));
            assert!(all_have(world, &[seed], "flag", Some(b"on")));
        });
    }
}

#[test]
fn a_seed_that_freezes_after_its_response_does_not_make_the_leave_fail() {
    for_each_seed(3, |world| {
        let seed = pool(world, 1, &config())[0];
        let script = script(world, seed, config());
        let task = world.leave_within(script, SECOND);
        while world.state(script, seed).is_none() {
            assert!(!world.run_some(world.now() + SECOND, 1));
        }

        world.pause(seed);

        world.run_for(SECOND * 2);
        assert!(matches!(world.outcome(script, task), Some(Outcome::Left)) && !world.leave_confirmed(script));
    });
}
