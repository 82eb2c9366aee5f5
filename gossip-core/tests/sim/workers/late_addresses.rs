//! A host counts once for `min_hosts`, whichever addresses it has had.

use std::net::Ipv4Addr;

use super::*;

#[test]
fn workers_that_start_before_their_network_are_one_host_without_conflicts() {
    for_each_seed(10, |world| {
        let config = PoolConfig { min_hosts: 2, ..seeded(2) };
        let early = world.spawn_early_workers(Ipv4Addr::new(10, 5, 0, 1), 4, &config);
        world.run_for(SECOND * 3);
        let workers = [early.clone(), world.spawn_workers(ip(1), 1, &config)].concat();
        for node in early {
            world.run_for(AT_ONCE);
            world.give_address(node);
        }
        world.run_for(SECOND * 20);

        for &node in &workers {
            assert!(why(world, node).starts_with("min_hosts needs 1 more"));
            assert_eq!(world.machine(node).stats().swim.conflicts, 0);
            assert!(world.app(node).declared_dead.is_empty());
            assert!(world.machine(node).members().all(|it| it.addr().ip() == ip(1) && it.state.is_live()));
        }
        world.spawn_workers(ip(2), 1, &config);
        world.run_until(SECOND * 4, |world| are_ready(world, &workers) && world.converged());
    });
}

#[test]
fn a_host_that_returns_with_another_address_counts_once() {
    for keeps_name in [false, true] {
        for_each_seed(3, |world| {
            let config = PoolConfig { seeds: vec!["all".into()], min_hosts: 3, ..seeded(0) };
            let mut nodes = world.spawn(2, &config);
            world.set_dns("all", &nodes);
            world.run_for(SECOND * 5);

            world.kill(nodes[1]);
            world.run_for(SECOND);
            if keeps_name {
                world.restart_elsewhere(nodes[1]);
            } else {
                nodes[1] = world.spawn(1, &config)[0];
            }
            world.set_dns("all", &nodes);

            world.run_for(SECOND * 20);
            assert!(why(world, nodes[0]).starts_with("min_hosts needs 1 more"));
            nodes.extend(world.spawn(1, &config));
            world.set_dns("all", &nodes);
            world.run_until(SECOND * 10, |world| are_ready(world, &nodes));
        });
    }
}
