//! A lost member that returns is found soon, at a bounded cost, although it knows no member itself.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
const INTERVAL: Duration = Duration::from_secs(30);

fn inquiries(world: &World, nodes: &[HostId]) -> u64 {
    nodes.iter().map(|&node| world.machine(node).stats().swim.inquiries).sum()
}

#[test]
fn a_member_is_back_after_no_more_than_the_time_that_it_was_down() {
    for down in [SECOND / 10, SECOND * 11 / 10, 5 * SECOND, 17 * SECOND, 100 * SECOND] {
        for_each_seed(6, |world| {
            let count = [2, 5, 30][world.rng().below(3)];
            let nodes = cluster(world, count, &PoolConfig::lan(1));
            world.run_for(10 * SECOND);

            world.kill(nodes[0]);
            world.run_for(down);
            world.restart(nodes[0]);

            world.run_until((down + SECOND).min(INTERVAL), |world| world.converged());
        });
    }
}

#[test]
fn many_members_that_return_together_are_all_found() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 22, &PoolConfig::lan(1));
        world.run_for(10 * SECOND);
        for &node in &nodes[2..] {
            world.kill(node);
            world.run_for(SECOND / 5);
        }

        nodes[2..].iter().for_each(|&node| world.restart(node));

        world.run_until(5 * SECOND, |world| world.converged());
    });
}

#[test]
fn a_member_that_gossip_has_found_fetches_the_member_list() {
    for_each_seed(10, |world| {
        // No member reconnects, so no join brings the list.
        let config = PoolConfig { reconnect_timeout: Duration::ZERO, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 3, &config);
        world.run_for(MINUTE);
        world.kill(nodes[0]);
        world.run_for(SECOND);
        let newcomer = world.spawn(1, &config)[0];
        world.join(newcomer, nodes[1]);
        world.run_for(5 * SECOND);
        world.restart(nodes[0]);

        // The older members also gossip this to the dead one, but say nothing about themselves.
        world.update(newcomer, "new");

        world.run_until(SECOND, |world| world.state(nodes[0], newcomer) == Some(State::Alive));
        world.run_until(SECOND, |world| world.converged());
    });
}

#[test]
fn members_that_came_after_the_loss_are_not_relied_on() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 8, &PoolConfig::lan(1));
        world.run_for(SECOND);
        world.kill(nodes[0]);
        world.run_for(2 * MINUTE);
        for node in world.spawn(10, &PoolConfig::lan(1)) {
            world.join(node, nodes[1]);
        }
        // These are replaced without having been missed, and forget the lost member.
        for &node in &nodes[2..] {
            world.restart(node);
            world.join(node, nodes[1]);
            world.run_for(SECOND);
        }
        world.run_for(MINUTE);

        world.restart(nodes[0]);

        world.run_until(INTERVAL, |world| world.converged());
    });
}

#[test]
fn members_that_came_while_the_lost_one_was_silent_are_not_relied_on() {
    // The names decide which members are on duty, so each of the four is lost once.
    for lost in 0..4 {
        for_each_seed(3, |world| {
            let mut nodes = world.spawn(4, &PoolConfig::lan(1));
            let seed = nodes.remove(lost);
            let first = nodes.remove(world.rng().below(3));
            world.join(first, seed);
            world.run_for(MINUTE);
            world.crash(seed);
            for &node in &nodes {
                world.join(node, first);
            }
            world.run_for(2 * MINUTE);

            world.restart(seed);

            world.run_until(INTERVAL, |world| world.converged());
        });
    }
}

#[test]
fn members_that_never_return_do_not_delay_the_end_of_a_partition() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 34, &PoolConfig::lan(1));
        nodes[4..].iter().for_each(|&node| world.kill(node));
        world.run_for(20 * SECOND);

        let cut = world.partition(&[&nodes[..2], &nodes[2..4]]);
        world.run_for(2 * MINUTE);
        drop(cut);

        world.run_until(INTERVAL + 2 * SECOND, |world| world.converged());
    });
}

#[test]
#[ignore = "slow"]
fn a_lost_member_costs_a_large_pool_no_more_than_a_small_one() {
    for count in [5, 60] {
        for_each_seed(2, |world| {
            let nodes = cluster(world, count, &PoolConfig::lan(1));
            world.run_for(MINUTE);

            world.kill(nodes[0]);
            world.run_for(5 * MINUTE);

            // The schedule has 17 attempts in that time.
            let attempts = inquiries(world, &nodes[1..]);
            assert!((2 * 17..5 * 17).contains(&attempts), "{attempts}");
        });
    }
}

#[test]
#[ignore = "slow"]
fn the_survivors_of_a_thousand_try_each_address_in_every_interval_at_a_bounded_rate() {
    for_each_seed(1, |world| {
        let nodes = world.spawn_crowd(1002, &PoolConfig::lan(1));
        world.acquaint(&nodes);
        let (survivors, gone) = nodes.split_at(2);
        gone.iter().for_each(|&node| world.kill(node));
        let sent = |world: &World| {
            let stats = world.machine(survivors[0]).stats();
            (stats.swim.inquiries, stats.packets_sent, world.traffic(survivors[0]).streams)
        };

        for _ in 0..300 {
            let before = sent(world);
            world.run_for(SECOND);
            assert!(sent(world).0 - before.0 <= 50);
        }
        assert_eq!(world.machine(survivors[0]).stats().members_lost, 1000);
        let before = sent(world);
        world.run_for(MINUTE);
        let after = sent(world);
        assert!(after.1 - before.1 < 50 * 60 && after.2 - before.2 < 10 * 60, "{before:?}, {after:?}");

        world.restart(gone[500]);
        world.run_until(INTERVAL, |world| world.state(survivors[0], gone[500]) == Some(State::Alive));
    });
}
