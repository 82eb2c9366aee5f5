//! A load balancer as the only seed.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use gossip_core::sim::Balancing;
use gossip_core::sim::fabric::{Packet, PacketFate};

use super::*;

const BALANCER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 9, 9, 9)), 7946);

fn replica() -> PoolConfig {
    PoolConfig {
        seeds: vec![BALANCER.to_string()],
        ready_timeout: DEADLINE,
        enable_compression: false,
        ..pod()
    }
}

fn holders(world: &mut World, count: usize) -> Vec<HostId> {
    let old = crate::cluster(world, count, &PoolConfig { seeds: Vec::new(), ..pod() });
    world.put(old[0], "flag", b"on", Put::default()).unwrap();
    world.run_for(SECOND);
    old
}

#[test]
fn replicas_that_start_together_are_one_pool_when_they_are_ready() {
    for balancing in [Balancing::RoundRobin, Balancing::Random] {
        for map_size in [0, 1 << 20] {
            for_each_seed(500, |world| {
                let nodes = world.spawn(4, &PoolConfig { map_size, ..replica() });
                world.set_balancer(BALANCER, balancing, &nodes);

                world.run_until(SECOND * 3, |world| nodes.iter().all(|&node| world.is_ready(node)));

                assert!(world.converged());
            });
        }
    }
}

#[test]
fn no_new_replica_is_ready_without_the_map() {
    for balancing in [Balancing::RoundRobin, Balancing::Random] {
        for count in [2, 3] {
            for_each_seed(500, |world| {
                let old = holders(world, 4 - count);
                let new = world.spawn(count, &replica());
                world.set_balancer(BALANCER, balancing, &[old, new.clone()].concat());

                world.run_until(SECOND * 3, |world| {
                    assert!(new.iter().all(|&node| has_flag(world, node) || !world.is_ready(node)));
                    new.iter().all(|&node| world.is_ready(node))
                });
            });
        }
    }
}

#[test]
fn a_split_heals_in_seconds_and_the_joins_then_end() {
    for_each_seed(10, |world| {
        let mut nodes = Vec::new();
        for _ in 0..2 {
            let pair = world.spawn(2, &PoolConfig { map_size: 0, ..replica() });
            world.set_balancer(BALANCER, Balancing::RoundRobin, &pair);
            world.run_until(SECOND, |world| pair.iter().all(|&node| world.is_ready(node)));
            nodes.extend(pair);
        }
        assert!(!world.converged());

        world.set_balancer(BALANCER, Balancing::RoundRobin, &nodes);

        world.run_until(SECOND * 12, World::converged);
        world.run_for(SECOND * 50);
        let joins = world.machine(nodes[0]).stats().rejoins;
        world.run_for(SECOND * 100);
        assert_eq!(world.machine(nodes[0]).stats().rejoins, joins);
    });
}

#[test]
fn a_frozen_or_dead_replica_delays_a_new_one_by_seconds() {
    for fail in [World::pause, World::kill, World::power_off] {
        for_each_seed(10, |world| {
            let old = holders(world, 3);
            world.set_balancer(BALANCER, Balancing::RoundRobin, &old);
            fail(world, old[0]);

            let new = world.spawn(1, &replica())[0];

            assert_eq!(wait(world, new, SECOND * 6), Readiness::Joined);
            assert!(has_flag(world, new));
        });
    }
}

#[test]
fn other_seeds_are_joined_once_even_on_another_port() {
    for port in [7946, 8000] {
        for_each_seed(2, |world| {
            let old = holders(world, 1)[0];
            let seed = SocketAddr::new(world.addr(old).ip(), port);
            world.also_reach_at(old, seed);

            let new = world.spawn(1, &PoolConfig { seeds: vec![seed.to_string()], ..replica() })[0];
            world.run_for(SECOND * 60);

            assert_eq!(world.machine(new).stats().rejoins, 1);
        });
    }
}

#[test]
fn a_short_wait_behind_nat_does_not_need_the_further_joins() {
    for (map_size, timeout) in [(0, SECOND), (1 << 20, SECOND * 3 / 2)] {
        for_each_seed(10, |world| {
            let old = holders(world, 1);
            world.set_balancer(BALANCER, Balancing::RoundRobin, &old);
            let _far = world.rule(|_: &Packet<'_>| PacketFate::Deliver(Duration::from_millis(75)));
            let script = world.spawn(1, &PoolConfig { map_size, ..replica() })[0];

            assert_eq!(wait(world, script, timeout), Readiness::Joined);
            assert!(map_size == 0 || has_flag(world, script));
        });
    }
}

#[test]
fn short_waits_do_not_make_a_replica_ready_without_the_map() {
    for_each_seed(100, |world| {
        let old = holders(world, 1);
        let new = world.spawn(3, &replica());
        world.set_balancer(BALANCER, Balancing::Random, &[old, new.clone()].concat());

        assert!((0..1000).any(|_| wait(world, new[0], SECOND / 200) == Readiness::Joined));
        assert!(has_flag(world, new[0]));
    });
}
