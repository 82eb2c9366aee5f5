//! Nodes that leave and join again.

use std::time::Duration;

use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::app::News;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

#[test]
fn a_node_that_leaves_is_left_not_dead() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 40, &PoolConfig::lan(1));
        let leaver = nodes[11];

        let task = world.leave(leaver);
        // Each node gossips it eight times. In about one run of 75, one of 40 members only gets it by a push/pull.
        world.run_until(MINUTE, |world| world.all_see(leaver, State::Left));
        world.run_until(10 * SECOND, |world| matches!(world.outcome(leaver, task), Some(Outcome::Left)));
        world.crash(leaver);
        world.run_until(3 * MINUTE, |world| world.all_forgot(leaver));

        for &node in nodes.iter().filter(|&&node| node != leaver) {
            let told = world.app(node).news_of(&world.name(leaver));
            assert_eq!(told, [News::Joined, News::Left(State::Left)]);
        }
        assert_eq!(world.report().suspicions, 0);
    });
}

#[test]
fn a_node_that_left_may_come_back() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let leaver = nodes[11];
        world.leave(leaver);
        world.run_until(10 * SECOND, |world| world.all_see(leaver, State::Left));

        world.join(leaver, nodes[0]);
        world.run_until_agreed();

        let told = world.app(nodes[5]).news_of(&world.name(leaver));
        assert_eq!(told, [News::Joined, News::Left(State::Left), News::Joined]);
    });
}

#[test]
fn all_leaving_at_once_is_left_by_all() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));

        let tasks: Vec<_> = nodes.iter().map(|&node| (node, world.leave(node))).collect();

        world.run_until(30 * SECOND, |world| {
            tasks.iter().all(|&(node, task)| matches!(world.outcome(node, task), Some(Outcome::Left)))
        });
    });
}

#[test]
#[ignore = "slow"]
fn new_metadata_reaches_all() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 100, &PoolConfig::lan(1));

        let task = world.update(nodes[3], "role=storage");
        let spread = gossip_core::sim::bounds::spread(world.tuning(nodes[0]), nodes.len());
        world.run_until(spread, |world| world.agreed());
        world.run_until(10 * SECOND, |world| matches!(world.outcome(nodes[3], task), Some(Outcome::Updated)));

        for &node in &nodes {
            assert_eq!(world.belief(node, nodes[3]).unwrap().meta(), b"role=storage");
            let told = world.app(node).news_of(&world.name(nodes[3]));
            assert_eq!(told, [News::Joined, News::Updated(b"role=storage".as_slice().into())]);
        }
    });
}

#[test]
fn a_restarted_node_takes_its_place_again() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));
        let restarted = nodes[11];
        let before = world.belief(nodes[0], restarted).unwrap().incarnation;

        world.restart(restarted);
        world.join(restarted, nodes[0]);
        world.run_until_agreed();

        assert!(world.belief(nodes[0], restarted).unwrap().incarnation >= before);
        assert_eq!(world.false_alarms(), 0);
    });
}

#[test]
fn the_new_metadata_of_a_restarted_node_is_accepted() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));
        let restarted = nodes[11];

        world.restart(restarted);
        world.update(restarted, "second life");
        world.join(restarted, nodes[0]);
        world.run_until_agreed();

        assert_eq!(world.belief(nodes[20], restarted).unwrap().meta(), b"second life");
    });
}

#[test]
fn a_node_declared_dead_takes_its_place_again() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));
        let restarted = nodes[11];
        world.crash(restarted);
        world.run_until(2 * MINUTE, |world| world.all_see(restarted, State::Dead));

        world.restart(restarted);
        world.join(restarted, nodes[0]);
        world.run_until_agreed();
    });
}

#[test]
fn a_name_that_left_may_move_to_another_address() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let moving = nodes[11];
        world.leave(moving);
        world.run_until(10 * SECOND, |world| world.all_see(moving, State::Left));
        world.run_for(5 * SECOND);

        world.restart_elsewhere(moving);
        world.join(moving, nodes[0]);
        world.run_until_agreed();
    });
}
