//! A node that has evidence of other members is never alone, and a ready member is believed.

use std::net::SocketAddr;

use super::*;

#[test]
fn a_refusal_counts_until_the_seed_is_known_to_be_gone() {
    for map_size in [0, 1 << 20] {
        for_each_seed(2, |world| {
            let old = old_pod(world);
            let new = world.spawn(1, &PoolConfig { map_size, ..keyed(2) })[0];
            assert_eq!(wait(world, new, SECOND), Readiness::Incomplete);

            world.kill(old);
            assert_eq!(wait(world, new, SECOND * 5), Readiness::Incomplete);
            world.restart(old);

            let silence = world.isolate(old);
            assert_eq!(wait(world, new, DEADLINE), Readiness::Incomplete);
            world.set_dns("service", &[]);
            assert_eq!(wait(world, new, DEADLINE), Readiness::Incomplete);

            drop(silence);
            world.kill(old);
            assert_eq!(wait(world, new, DEADLINE), Readiness::Alone);
        });
    }
}

#[test]
fn a_refused_call_of_join_counts_too() {
    for_each_seed(1, |world| {
        let old = old_pod(world);
        let new = world.spawn(1, &PoolConfig { seeds: Vec::new(), ..keyed(2) })[0];
        world.join(new, old);
        world.run_for(SECOND * 5);

        assert_eq!(wait(world, new, SECOND), Readiness::Incomplete);

        // Nothing would show the end of this refusal, so it doesn't hold up other nodes.
        world.set_dns("service", &[new]);
        let next = world.spawn(1, &keyed(2))[0];
        assert_eq!(wait(world, next, SECOND * 3), Readiness::Joined);
    });
}

#[test]
fn a_rollback_is_ready_although_the_halted_copy_refuses_it() {
    for_each_seed(5, |world| {
        let old = old_pod(world);
        let bad = world.spawn(1, &keyed(2))[0];
        world.set_dns("service", &[old, bad]);
        assert_eq!(wait(world, bad, DEADLINE), Readiness::Incomplete);

        let good = world.spawn(1, &pod())[0];
        world.set_dns("service", &[old, bad, good]);

        assert_eq!(wait(world, good, SECOND), Readiness::Joined);
        assert!(has_flag(world, good));
    });
}

#[test]
fn doubts_reach_nodes_with_other_seeds_and_end_with_their_cause() {
    for_each_seed(5, |world| {
        let old = old_pod(world);
        let mut chain = vec![old];
        for place in 0..3 {
            let seeds = vec![world.addr(chain[place]).to_string()];
            chain.extend(world.spawn(1, &PoolConfig { seeds, ..keyed(2) }));
            world.run_for(SECOND);
        }
        for &new in &chain[1..] {
            assert_eq!(wait(world, new, SECOND * 15), Readiness::Incomplete);
            assert!(!world.machine(new).map().unwrap().is_complete());
        }

        world.kill(old);

        for &new in &chain[1..] {
            assert_eq!(wait(world, new, SECOND * 15), Readiness::Joined);
        }
    });
}

#[test]
fn a_ready_member_with_an_empty_map_is_believed_while_another_seed_is_silent() {
    for count in [1, 3] {
        for_each_seed(5, |world| {
            let seeds = world.spawn(1 + count, &PoolConfig { min_hosts: 1, ..pod() });
            let _off = world.isolate(seeds[0]);
            world.set_dns("service", &seeds);
            assert_ne!(wait(world, seeds[1], DEADLINE), Readiness::Incomplete);
            world.run_for(SECOND * 2);

            let new = world.spawn(1, &pod())[0];

            assert_eq!(wait(world, new, SECOND), Readiness::Joined);
        });
    }
}

#[test]
fn entries_that_new_nodes_write_do_not_make_them_ready() {
    for_each_seed(3, |world| {
        let old = old_pod(world);
        let _silence = world.isolate(old);
        let new = world.spawn(2, &pod());
        world.set_dns("service", &[old, new[0], new[1]]);
        world.put(new[0], "default", b"1", Put::default()).unwrap();

        assert_eq!(wait(world, new[1], SECOND * 8), Readiness::Incomplete);
        assert!(!world.machine(new[1]).map().unwrap().is_complete());
    });
}

#[test]
fn a_node_whose_only_source_crashes_during_the_load_is_not_alone() {
    for_each_seed(3, |world| {
        let old = old_pod(world);
        world.set_quality(Quality::wan().with_loss(0.0));
        let new = world.spawn(1, &pod())[0];
        world.run_until(SECOND, |world| world.state(new, old).is_some());

        world.kill(old);

        assert_eq!(wait(world, new, DEADLINE * 2), Readiness::Incomplete);
    });
}

#[test]
fn a_node_becomes_ready_once_the_last_member_with_a_map_is_declared_dead() {
    for_each_seed(3, |world| {
        let old = old_pod(world);
        let without_map = world.spawn(1, &PoolConfig { map_size: 0, ..pod() })[0];
        world.run_for(SECOND * 3);
        world.set_dns("service", &[without_map]);
        let _off = world.isolate(old);

        let new = world.spawn(1, &pod())[0];

        assert_eq!(wait(world, new, DEADLINE), Readiness::Joined);
    });
}

#[test]
fn a_first_node_starts_although_the_only_node_that_it_has_met_crashes() {
    for_each_seed(3, |world| {
        let nodes = world.spawn(3, &pod());
        world.kill(nodes[2]);
        world.set_dns("service", &nodes);
        let sibling = nodes[1];
        world.after(SECOND * 3, move |world| world.kill(sibling));

        assert_eq!(wait(world, nodes[0], DEADLINE), Readiness::Joined);
    });
}

#[test]
fn a_node_that_begins_to_wait_late_does_not_count_as_ready() {
    for_each_seed(2, |world| {
        let old = old_pod(world);
        let silence = world.isolate(old);
        let first = world.spawn(1, &keyed(2))[0];
        world.run_for(SECOND * 15);
        drop(silence);
        assert_eq!(wait(world, first, SECOND * 5), Readiness::Incomplete);

        let second = world.spawn(1, &keyed(2))[0];
        world.set_dns("service", &[old, first]);

        assert_eq!(wait(world, second, SECOND * 15), Readiness::Incomplete);
    });
}

#[test]
fn a_node_that_starts_while_the_only_seed_restarts_gets_the_map() {
    for_each_seed(5, |world| {
        let seed = old_pod(world);
        world.spawn(2, &pod());
        world.run_for(SECOND * 5);
        world.kill(seed);
        world.run_for(SECOND * 5);

        world.restart(seed);
        begin(world, seed, DEADLINE);
        let new = world.spawn(1, &pod())[0];

        assert_eq!(wait(world, new, DEADLINE), Readiness::Joined);
        assert!(has_flag(world, new));
    });
}

/// A new pod whose only seed is a load balancer. Returns the pod and the balancer's address.
fn behind_a_balancer(world: &mut World, config: PoolConfig) -> (HostId, SocketAddr) {
    let balancer = SocketAddr::from(([10, 9, 9, 9], 7946));
    (world.spawn(1, &PoolConfig { seeds: vec![balancer.to_string()], ..config })[0], balancer)
}

#[test]
fn a_refusal_counts_although_a_load_balancer_also_chooses_the_new_node() {
    for map_size in [0, 1 << 20] {
        for_each_seed(2, |world| {
            let old = old_pod(world);
            let (new, balancer) = behind_a_balancer(world, PoolConfig { map_size, ..keyed(2) });

            for backend in [old, new].repeat(20) {
                world.also_reach_at(backend, balancer);
                assert_eq!(wait(world, new, SECOND * 3), Readiness::Incomplete);
            }

            // The operator starts afresh, so the balancer has only the new node.
            world.kill(old);
            assert_eq!(wait(world, new, SECOND * 90), Readiness::Alone);
        });
    }
}

#[test]
fn a_rollback_behind_a_load_balancer_is_ready_once_it_reaches_a_member() {
    for_each_seed(3, |world| {
        let old = old_pod(world);
        let (bad, balancer) = behind_a_balancer(world, keyed(2));
        let (good, _) = behind_a_balancer(world, pod());
        for backend in [bad, good] {
            world.also_reach_at(backend, balancer);
            assert_eq!(wait(world, good, SECOND * 3), Readiness::Incomplete);
        }

        world.also_reach_at(old, balancer);

        assert_eq!(wait(world, good, SECOND * 3), Readiness::Joined);
        assert!(has_flag(world, good));
    });
}

#[test]
fn a_first_node_behind_a_load_balancer_is_alone() {
    for_each_seed(1, |world| {
        let (first, balancer) = behind_a_balancer(world, pod());
        world.also_reach_at(first, balancer);

        assert_eq!(wait(world, first, SECOND * 3), Readiness::Alone);
    });
}
