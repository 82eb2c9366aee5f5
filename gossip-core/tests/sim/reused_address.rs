//! Two clusters without keys or labels stay apart when an address passes from one to the other.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);

/// A member ends, a node of another cluster gets its address after `pause`, and both clusters go on changing.
fn stay_apart(config: &PoolConfig, end: fn(&mut World, HostId), pause: Duration) {
    for_each_seed(5, |world| {
        let mut ours = cluster(world, 3, config);
        let theirs = world.spawn(3, config);
        world.join_all(&theirs);
        world.run_for(10 * SECOND);

        let gone = ours.remove(2);
        let addr = world.addr(gone);
        end(world, gone);
        world.run_for(pause);
        world.restart_at(theirs[2], addr);
        world.join(theirs[2], theirs[0]);
        for _ in 0..4 {
            let replacement = world.spawn(1, config)[0];
            world.join(replacement, ours[0]);
            ours.push(replacement);
            world.run_for(2 * SECOND);
        }
        world.run_for(90 * SECOND);

        for &one in &ours {
            assert!(ours.iter().all(|&other| world.state(one, other) == Some(State::Alive)));
            for &other in &theirs {
                assert!(world.app(one).news_of(&world.name(other)).is_empty(), "{}", world.describe());
                assert!(world.app(other).news_of(&world.name(one)).is_empty(), "{}", world.describe());
            }
        }
    });
}

#[test]
fn gossip_to_a_dead_member_is_ignored_by_the_node_that_has_its_address() {
    stay_apart(&PoolConfig::lan(1), World::kill, 5 * SECOND);
}

#[test]
fn gossip_and_probes_are_ignored_while_the_member_is_still_listed() {
    stay_apart(&PoolConfig::lan(1), World::crash, Duration::ZERO);
    stay_apart(&PoolConfig::lan(1), World::kill, Duration::ZERO);
}

#[test]
fn a_periodic_push_pull_is_refused_while_the_member_is_still_listed() {
    let config = PoolConfig { push_pull_interval: SECOND, ..PoolConfig::lan(1) };
    stay_apart(&config, World::crash, Duration::ZERO);
}

#[test]
fn gossip_alone_still_notifies_a_member_that_it_was_declared_dead() {
    for_each_seed(10, |world| {
        let config = PoolConfig {
            push_pull_interval: Duration::ZERO,
            reconnect_interval: Duration::ZERO,
            ..PoolConfig::lan(1)
        };
        let nodes = cluster(world, 4, &config);
        world.run_for(20 * SECOND);
        world.pause(nodes[3]);
        world.run_until(30 * SECOND, |world| world.all_see(nodes[3], State::Dead));

        world.resume(nodes[3]);

        world.run_until(5 * SECOND, |world| {
            world.converged() && !world.app(nodes[3]).declared_dead.is_empty()
        });
    });
}

#[test]
fn a_node_that_returns_after_a_leave_does_not_announce_itself_to_another_cluster() {
    for_each_seed(5, |world| {
        let ours = cluster(world, 3, &PoolConfig::lan(1));
        let stranger = world.spawn(1, &PoolConfig::lan(1))[0];
        let leave = world.leave(ours[0]);
        world.run_until(SECOND, |world| world.outcome(ours[0], leave).is_some());
        let addr = world.addr(ours[2]);
        world.crash(ours[2]);
        world.restart_at(stranger, addr);

        world.join(ours[0], ours[1]);
        world.run_for(60 * SECOND);

        assert_eq!(world.state(ours[1], ours[0]), Some(State::Alive));
        assert!(world.app(stranger).news_of(&world.name(ours[0])).is_empty(), "{}", world.describe());
    });
}
