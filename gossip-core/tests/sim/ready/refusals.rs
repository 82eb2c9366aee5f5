//! A refusal says why, and whether its sender is ready. Only a ready node halts a majority.

use super::*;

/// The ways in which a node can differ from `keyed(1)`.
fn mistakes(map_size: usize) -> [PoolConfig; 4] {
    [
        keyed(2),
        pod(),
        PoolConfig { label: "prdo".into(), ..keyed(1) },
        PoolConfig { id: PoolId(2), ..keyed(1) },
    ]
    .map(|config| PoolConfig { map_size, ..config })
}

fn right(map_size: usize) -> PoolConfig {
    PoolConfig { map_size, ..keyed(1) }
}

/// Waits at all these nodes at once, and returns which of them are ready.
fn are_ready(world: &mut World, hosts: &[HostId]) -> Vec<bool> {
    let waits: Vec<_> = hosts.iter().map(|&host| begin(world, host, DEADLINE)).collect();
    waits.into_iter().map(|wait| finish(world, wait, DEADLINE + SECOND) != Readiness::Incomplete).collect()
}

#[test]
fn a_host_that_is_not_ready_does_not_keep_a_majority_from_starting() {
    for map_size in [0, 1 << 20] {
        for mistaken in mistakes(map_size) {
            for (count, is_seed) in [(2, true), (3, true), (3, false)] {
                for_each_seed(2, |world| {
                    let mut hosts = world.spawn(count, &right(map_size));
                    hosts.extend(world.spawn(1, &mistaken));
                    world.set_dns("service", &hosts[..count + usize::from(is_seed)]);

                    let ready = are_ready(world, &hosts);

                    assert_eq!(ready, [vec![true; count], vec![false]].concat(), "{mistaken:?}");
                });
            }
        }
    }
}

#[test]
fn neither_of_two_equal_sides_starts() {
    for (count, map_size) in [(1, 0), (1, 1 << 20), (2, 1 << 20)] {
        for mistaken in mistakes(map_size) {
            for_each_seed(2, |world| {
                let sides =
                    [right(map_size), mistaken.clone()].map(|config| PoolConfig { min_hosts: 1, ..config });
                let hosts = sides.map(|config| world.spawn(count, &config)).concat();
                world.set_dns("service", &hosts);

                assert_eq!(are_ready(world, &hosts), vec![false; 2 * count], "{mistaken:?}");
            });
        }
    }
}

#[test]
fn one_ready_seed_halts_any_number_of_new_copies_until_it_has_ended() {
    for map_size in [0, 1 << 20] {
        for mistaken in mistakes(map_size) {
            for_each_seed(3, |world| {
                let old = world.spawn(1, &right(map_size))[0];
                world.set_dns("service", &[old]);
                assert_eq!(are_ready(world, &[old]), [true]);

                let new = world.spawn(3, &mistaken);
                world.set_dns("service", &[&[old], &new[..]].concat());
                assert_eq!(are_ready(world, &new), [false; 3], "{mistaken:?}");

                world.kill(old);
                assert_eq!(are_ready(world, &new), [true; 3], "{mistaken:?}");
            });
        }
    }
}

#[test]
fn a_new_node_beside_a_ready_member_is_ready_at_once_although_a_ready_seed_refuses_it() {
    for map_size in [0, 1 << 20] {
        for mistaken in mistakes(map_size) {
            for_each_seed(2, |world| {
                let seeds = [right(map_size), mistaken.clone()]
                    .map(|config| world.spawn(1, &PoolConfig { seeds: Vec::new(), ..config })[0]);
                world.set_dns("service", &seeds);
                let new = world.spawn(1, &PoolConfig { min_hosts: 1, ..right(map_size) })[0];

                assert_eq!(wait(world, new, SECOND / 5), Readiness::Joined, "{mistaken:?}");
            });
        }
    }
}

#[test]
fn a_source_that_is_not_allowed_learns_nothing() {
    for mistaken in &mistakes(0)[2..] {
        for_each_seed(1, |world| {
            let cidrs_allowed = vec!["10.0.0.1/32".parse().unwrap()];
            let seed = world.spawn(1, &PoolConfig { seeds: Vec::new(), cidrs_allowed, ..right(0) })[0];
            world.set_dns("service", &[seed]);
            let new = world.spawn(1, mistaken)[0];

            assert_eq!(wait(world, new, DEADLINE), Readiness::Alone);
        });
    }
}
