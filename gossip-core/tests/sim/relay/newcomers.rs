//! A member gets the broadcasts from its join on, and no older ones.

use super::*;

#[test]
fn a_newcomer_gets_nothing_from_before_its_time_and_all_from_then_on() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 5, 0.0, &PoolConfig::lan(1));
        for number in 0..20 {
            world.broadcast(nodes[number % 5], b"before").unwrap();
        }
        world.run_for(3 * SECOND);
        let late = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(late, nodes[2]);
        world.run_until_agreed();
        world.run_for(5 * SECOND);
        assert!(!world.app(late).got(b"before"));

        let all: Vec<_> = nodes.iter().copied().chain([late]).collect();
        world.broadcast(nodes[0], b"after").unwrap();
        world.broadcast(late, b"hello").unwrap();

        world.run_until(5 * SECOND, |world| {
            all_got(world, &all, nodes[0], b"after") && all_got(world, &all, late, b"hello")
        });
    });
}

#[test]
fn a_newcomer_gets_a_repair_although_its_request_was_read_late() {
    for_each_seed(4, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        let guard = world.isolate(nodes[1]);
        world.broadcast(nodes[0], b"after").unwrap();
        world.run_for(SECOND / 100);
        drop(guard);
        // In small steps, because the request follows the digest within 50 ms.
        let has_heard = (0..3000).any(|_| {
            world.run_for(SECOND / 1000);
            stats(world, nodes[1]).relay_wanted > 0 || world.app(nodes[1]).got(b"after")
        });
        assert!(has_heard);

        world.pause(nodes[0]);
        world.run_for(2 * SECOND);
        world.resume(nodes[0]);

        world.run_until(MINUTE, |world| world.app(nodes[1]).got(b"after"));
    });
}

#[test]
fn after_a_join_of_its_own_address_a_newcomer_gets_nothing_from_before_its_time_either() {
    for_each_seed(2, |world| {
        let nodes = pool(world, 2, 0.0, &PoolConfig::lan(1));
        let late = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(late, late);
        world.run_for(SECOND);
        world.broadcast(nodes[0], b"before").unwrap();
        world.run_for(SECOND);

        world.join(late, nodes[0]);

        expect_only_what_comes_after(world, &nodes, late, late);
    });
}

#[test]
fn through_a_node_that_relays_nothing_a_newcomer_gets_nothing_from_before_its_time_either() {
    for_each_seed(4, |world| {
        let nodes = pool(world, 4, 0.0, &PoolConfig::lan(1));
        for from in &nodes {
            world.broadcast(*from, b"before").unwrap();
        }
        world.run_for(SECOND);
        let plain = PoolConfig { broadcast_mode: BroadcastMode::Plain, ..PoolConfig::lan(1) };
        let deaf = world.spawn(1, &plain)[0];
        world.join(deaf, nodes[0]);
        world.run_until_agreed();
        let late = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(late, deaf);
        world.run_until_agreed();
        world.leave(deaf);

        // Long enough for digests on pings, and for push/pulls.
        world.run_for(50 * SECOND);

        assert!(!world.app(late).got(b"before"));
        let all: Vec<_> = nodes.iter().copied().chain([late]).collect();
        world.broadcast(nodes[0], b"after").unwrap();
        world.run_until(5 * SECOND, |world| all_got(world, &all, nodes[0], b"after"));
    });
}

#[test]
fn spoken_to_while_it_joins_a_newcomer_gets_nothing_from_before_its_time_either() {
    for_each_seed(8, |world| {
        // Another member exchanges states with the newcomer before the answer is there.
        let config = PoolConfig { push_pull_interval: SECOND, ..PoolConfig::lan(1) };
        let nodes = pool(world, 4, 0.0, &config);
        for from in &nodes {
            world.broadcast(*from, b"before").unwrap();
        }
        world.run_for(SECOND);
        let plain = PoolConfig { broadcast_mode: BroadcastMode::Plain, ..config.clone() };
        let deaf = world.spawn(1, &plain)[0];
        world.join(deaf, nodes[0]);
        world.run_until_agreed();
        let late = world.spawn(1, &config)[0];
        let slow = Latency::Fixed(3 * SECOND);
        world.set_quality_between(deaf, late, Quality::lan().with_latency(slow));
        world.join(late, deaf);

        world.run_for(50 * SECOND);

        assert!(!world.app(late).got(b"before"));
    });
}

/// Five broadcasts of members that stay, and a seed that restarts after them.
fn restarted_seed(world: &mut World, loss: f64) -> (Vec<HostId>, HostId) {
    let nodes = pool(world, 5, loss, &PoolConfig::lan(1));
    for from in &nodes {
        world.broadcast(*from, b"before").unwrap();
    }
    world.run_for(2 * SECOND);
    let seed = nodes[0];
    world.crash(seed);
    world.restart(seed);
    (nodes, seed)
}

/// Nothing from before reaches `late` and the restarted seed in a minute; what is sent after it does.
fn expect_only_what_comes_after(world: &mut World, nodes: &[HostId], seed: HostId, late: HostId) {
    world.run_until_agreed();
    let all: Vec<_> = nodes.iter().copied().chain([late]).collect();
    for from in &all {
        world.broadcast(*from, format!("after, of {}", from.index()).as_bytes()).unwrap();
    }
    world.run_until(MINUTE, |world| {
        all.iter().all(|from| all_got(world, &all, *from, format!("after, of {}", from.index()).as_bytes()))
    });
    world.run_for(MINUTE);
    for node in [seed, late] {
        assert!(!world.app(node).got(b"before"), "{}", node.index());
    }
}

#[test]
fn through_a_seed_that_joined_later_a_newcomer_gets_nothing_from_before_its_time_either() {
    for_each_seed(20, |world| {
        let (nodes, seed) = restarted_seed(world, 0.05);
        world.join(seed, nodes[1]);
        world.run_for(SECOND);
        let late = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(late, seed);

        expect_only_what_comes_after(world, &nodes, seed, late);
    });
}

#[test]
fn before_the_others_find_it_a_newcomer_gets_nothing_from_before_its_time_either() {
    for_each_seed(20, |world| {
        let (nodes, seed) = restarted_seed(world, 0.0);
        let late = world.spawn(1, &PoolConfig::lan(1))[0];
        world.join(late, seed);
        world.run_for(SECOND / 2);
        world.join(nodes[2], seed);

        expect_only_what_comes_after(world, &nodes, seed, late);
    });
}

#[test]
fn a_member_that_has_left_and_joins_again_gets_nothing_of_the_time_between() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 5, 0.0, &PoolConfig::lan(1));
        world.broadcast(nodes[1], b"first").unwrap();
        world.leave(nodes[4]);
        world.run_for(5 * SECOND);
        for from in &nodes[..4] {
            world.broadcast(*from, b"before").unwrap();
        }
        world.run_for(SECOND);
        world.join(nodes[4], nodes[0]);

        expect_only_what_comes_after(world, &nodes[..4], nodes[4], nodes[4]);
        assert!(world.app(nodes[4]).got(b"first"));
    });
}

/// The process goes on after the leave, and exchanges states with members.
#[test]
fn a_node_that_has_left_gets_no_broadcast_until_it_joins_again() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 5, 0.0, &PoolConfig::lan(1));
        world.broadcast(nodes[1], b"first").unwrap();
        world.leave(nodes[4]);
        world.run_for(5 * SECOND);
        world.broadcast(nodes[1], b"before").unwrap();
        world.run_for(MINUTE);
        world.broadcast(nodes[2], b"before").unwrap();
        world.run_for(SECOND);
        world.join(nodes[4], nodes[0]);

        expect_only_what_comes_after(world, &nodes[..4], nodes[4], nodes[4]);
        world.run_for(5 * SECOND);
        assert_eq!(world.app(nodes[4]).broadcasts_lost, []);
    });
}
