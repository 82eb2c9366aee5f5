//! The events that `MEMBERSHIP.md` predicts for restarted, moved and paused members.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::world::World;

use super::{SECOND, after_a_restart, pass_on, restarts};
use crate::{cluster, for_each_seed};

const DEAD: News = News::Left(State::Dead);

/// Plays a situation with an observer and a subject in a settled pool of five.
fn play(situation: fn(&mut World, HostId, HostId)) {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));
        world.run_for(10 * SECOND);
        situation(world, nodes[0], nodes[1]);
    });
}

/// The observer's events after the subject's first join, how often it got *restarted*, and how often the subject's
/// current process got *declared dead*.
fn events(world: &World, observer: HostId, subject: HostId) -> (Vec<News>, usize, usize) {
    let news = world.app(observer).news_of(&world.name(subject)).split_off(1);
    (news, restarts(world, observer, subject), world.app(subject).declared_dead.len())
}

#[test]
fn a_killed_member_returns_after_two_seconds() {
    play(|world, observer, subject| {
        world.kill(subject);
        world.run_until(SECOND / 10, |world| world.all_see(subject, State::Dead));
        world.run_for(2 * SECOND);
        world.restart(subject);
        world.join(subject, observer);
        world.run_for(10 * SECOND);

        assert_eq!(events(world, observer, subject), (vec![DEAD, News::Joined], 1, 0));
    });
}

#[test]
fn a_killed_member_returns_after_ten_seconds_without_seeds() {
    play(|world, observer, subject| {
        world.kill(subject);
        world.run_for(10 * SECOND);
        world.restart(subject);
        world.run_for(11 * SECOND);

        assert_eq!(events(world, observer, subject), (vec![DEAD, News::Joined], 0, 0));
    });
}

#[test]
fn a_member_is_replaced_unnoticed_and_has_no_seeds() {
    play(|world, observer, subject| {
        world.restart(subject);
        world.run_for(10 * SECOND);

        assert_eq!(events(world, observer, subject), (vec![], 1, 0));
        assert!(world.converged());
    });
}

#[test]
fn a_member_leaves_and_returns_at_another_address() {
    play(|world, observer, subject| {
        world.leave(subject);
        world.run_for(5 * SECOND);
        world.restart_elsewhere(subject);
        world.join(subject, observer);
        world.run_for(SECOND / 10);

        assert_eq!(events(world, observer, subject), (vec![News::Left(State::Left), News::Joined], 0, 0));
    });
}

#[test]
fn a_killed_member_returns_at_another_address() {
    play(|world, observer, subject| {
        world.kill(subject);
        world.run_for(SECOND);
        world.restart_elsewhere(subject);
        world.join(subject, observer);

        world.run_for(SECOND / 10);
        assert_eq!(events(world, observer, subject), (vec![DEAD, News::Joined], 0, 0));
    });
}

#[test]
fn a_second_node_claims_the_name_of_a_member_that_pauses_for_a_second() {
    play(|world, observer, subject| {
        world.pause(subject);
        let second = world.spawn_as(subject, &PoolConfig::lan(1));
        world.join(second, observer);
        world.run_for(SECOND);
        world.resume(subject);
        world.run_for(3 * SECOND);

        assert_eq!(events(world, observer, subject), (vec![News::Conflict], 0, 0));
        assert_eq!(world.belief(observer, subject).unwrap().addr(), world.addr(subject));
    });
}

#[test]
fn a_member_moves_before_it_is_missed() {
    play(|world, observer, subject| {
        world.restart_elsewhere(subject);
        world.join(subject, observer);
        world.run_for(SECOND * 19 / 10);
        assert_eq!(events(world, observer, subject), (vec![], 0, 0));

        world.run_for(SECOND / 5);
        assert_eq!(events(world, observer, subject), (vec![DEAD, News::Joined], 0, 0));
    });
}

#[test]
fn a_member_pauses_for_three_seconds_and_later_for_twenty() {
    play(|world, observer, subject| {
        for (seconds, expected) in [(3, (vec![], 0, 0)), (20, (vec![DEAD, News::Joined], 0, 1))] {
            world.pause(subject);
            world.run_for(seconds * SECOND);
            world.resume(subject);
            world.run_for(20 * SECOND);

            assert_eq!(events(world, observer, subject), expected);
        }
    });
}

#[test]
fn a_late_announcement_arrives_while_the_restarted_member_is_paused() {
    for_each_seed(20, |world| {
        let (nodes, late) = after_a_restart(world);
        let (subject, observer) = (nodes[0], nodes[1]);
        world.pause(subject);
        pass_on(world, observer, &late);
        world.run_for(SECOND * 4 / 10);
        assert_eq!(restarts(world, observer, subject), 1);
        world.run_for(SECOND * 2 / 10);
        assert_eq!(restarts(world, observer, subject), 2);

        world.resume(subject);
        world.run_for(3 * SECOND);
        assert_eq!(restarts(world, observer, subject), 3);
        assert!(world.agreed());
    });
}

#[test]
fn an_unnoticed_successor_leaves_without_udp() {
    play(|world, observer, subject| {
        let _firewall = world.block_datagrams(&[subject]);
        world.restart(subject);
        world.acquaint(&[observer, subject]);
        world.leave(subject);
        world.run_for(2 * SECOND);

        assert_eq!(events(world, observer, subject), (vec![News::Left(State::Left)], 0, 0));
    });
}

fn raise_incarnation(world: &mut World, host: HostId) {
    for meta in ["a", "b", "c"] {
        world.update(host, meta);
        world.run_for(3 * SECOND);
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Network {
    WithUdp,
    WithTunnels,
    OnlyTcp,
}

/// The members ignore the leave at first, because they list the predecessor with a higher incarnation. The successor
/// keeps running, and its acks would keep that record alive.
fn a_successor_leaves_while_it_is_cut_off(network: Network) {
    for (size, is_suspected) in [(2, false), (2, true), (5, false), (5, true)] {
        for_each_seed(5, |world| {
            let nodes = world.spawn(size, &PoolConfig::lan(1));
            let (observer, subject) = (nodes[0], nodes[1]);
            for &node in &nodes {
                world.set_tunnels(node, network != Network::OnlyTcp);
                world.restart(node);
            }
            world.acquaint(&nodes);
            raise_incarnation(world, subject);
            let _firewall = (network != Network::WithUdp).then(|| world.block_datagrams(&nodes));
            world.run_for(10 * SECOND);

            let outage = world.isolate(subject);
            world.restart(subject);
            world.leave(subject);
            world.run_for(SECOND / 10);
            if is_suspected {
                world.run_until(10 * SECOND, |world| world.state(observer, subject) == Some(State::Suspect));
            }
            drop(outage);

            let is_listed = |world: &World, node| world.state(node, subject).is_some_and(State::is_live);
            world.run_until(60 * SECOND, |world| {
                nodes.iter().all(|&node| node == subject || !is_listed(world, node))
            });
        });
    }
}

/// The successor knows the member, so its acks have no boot id that would cause a push/pull.
#[test]
fn a_successor_that_left_unheard_is_removed_without_periodic_push_pulls() {
    for_each_seed(5, |world| {
        let config = PoolConfig { push_pull_interval: Duration::ZERO, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 2, &config);
        let (observer, subject) = (nodes[0], nodes[1]);
        raise_incarnation(world, subject);

        world.restart(subject);
        world.acquaint(&nodes);
        world.leave(subject);

        world.run_until(2 * SECOND, |world| world.state(observer, subject) == Some(State::Left));
    });
}

#[test]
fn a_successor_that_left_during_an_outage_is_removed() {
    a_successor_leaves_while_it_is_cut_off(Network::WithUdp);
}

#[test]
fn a_successor_that_left_during_an_outage_is_removed_through_tunnels() {
    a_successor_leaves_while_it_is_cut_off(Network::WithTunnels);
}

#[test]
fn a_successor_that_left_during_an_outage_is_removed_without_udp_or_tunnels() {
    a_successor_leaves_while_it_is_cut_off(Network::OnlyTcp);
}
