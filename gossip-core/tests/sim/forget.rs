//! An operator ends the attempts to reconnect to a member that will not return.

use std::time::Duration;

use gossip_core::CommandError;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::swim::node::State;
use gossip_core::sim::HostId;
use gossip_core::sim::app::News;
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const MINUTE: Duration = Duration::from_secs(60);

fn forget(world: &mut World, host: HostId, name: HostId) -> Result<(), CommandError> {
    let name = world.name(name);
    world.command(host, |machine, now| machine.forget(now, &name))
}

fn lost(world: &World, nodes: &[HostId]) -> u64 {
    nodes.iter().map(|&node| world.machine(node).stats().members_lost).sum()
}

#[test]
fn no_member_tries_to_reconnect_to_a_member_that_one_has_forgotten() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let (gone, others) = nodes.split_last().unwrap();

        // While it is listed as dead, and long after that.
        for wait in [Duration::ZERO, 10 * MINUTE] {
            world.crash(*gone);
            world.run_until(MINUTE, |world| lost(world, others) == 19);
            world.run_for(wait);
            forget(world, others[3], *gone).unwrap();
            world.run_until(MINUTE, |world| lost(world, others) == 0);
            let explained = world.machine(others[0]).explain(world.now(), &world.name(*gone)).unwrap();
            assert_eq!(explained.member.state, State::Left);

            world.run_for(MINUTE);
            assert!(matches!(forget(world, others[3], *gone), Err(CommandError::UnknownMember(_))));
            world.restart(*gone);
            world.join(*gone, others[0]);
            world.run_until_agreed();
        }
    });
}

#[test]
fn a_member_can_be_forgotten_at_any_time_after_its_crash() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let (gone, others) = nodes.split_last().unwrap();
        world.crash(*gone);
        let later = world.rng().up_to(MINUTE);
        world.run_for(later);

        forget(world, others[0], *gone).unwrap();

        world.run_for(MINUTE / 2);
        assert_eq!(lost(world, others), 0);
        assert!(others.iter().all(|&node| world.state(node, *gone).is_none_or(|state| state == State::Left)));
    });
}

#[test]
fn a_member_that_misses_the_gossip_forgets_too() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 6, &PoolConfig::lan(1));
        let (gone, others) = nodes.split_last().unwrap();
        world.crash(*gone);
        forget(world, others[0], *gone).unwrap();

        let outage = world.isolate(others[1]);
        world.run_for(Duration::from_secs(2));
        drop(outage);

        world.run_for(Duration::from_secs(10));
        assert_eq!(lost(world, others), 0);
        assert!(others.iter().all(|&node| world.state(node, *gone).is_none_or(|state| state == State::Left)));
    });
}

#[test]
fn a_member_can_be_forgotten_just_after_its_crash() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let (gone, others) = nodes.split_last().unwrap();

        world.crash(*gone);
        forget(world, others[3], *gone).unwrap();
        let is_gone = |world: &World, node| world.state(node, *gone).is_none_or(|state| !state.is_live());
        world.run_until(MINUTE, |world| others.iter().all(|&node| is_gone(world, node)));

        world.run_for(MINUTE);
        assert_eq!(lost(world, others), 0);
    });
}

#[test]
fn a_live_member_that_is_forgotten_by_mistake_stays() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 20, &PoolConfig::lan(1));
        let named = nodes[7];

        forget(world, nodes[3], named).unwrap();
        forget(world, named, named).unwrap();
        world.run_for(MINUTE);

        assert!(nodes.iter().all(|&node| world.state(node, named) == Some(State::Alive)));
        for &node in &nodes {
            assert_eq!(world.app(node).news_of(&world.name(named)), [News::Joined]);
        }
        assert!(world.machine(named).stats().swim.refutations > 0);
    });
}

#[test]
fn a_member_can_be_forgotten_on_a_node_that_has_stopped_reconnecting_to_it() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 3, &PoolConfig::lan(1));
        let impatient =
            world.spawn(1, &PoolConfig { reconnect_timeout: Duration::ZERO, ..PoolConfig::lan(1) })[0];
        world.join(impatient, nodes[0]);
        world.run_until_agreed();
        world.crash(nodes[2]);
        world.run_for(2 * MINUTE);
        assert_eq!((world.state(impatient, nodes[2]), lost(world, &nodes[..2])), (None, 2));

        forget(world, impatient, nodes[2]).unwrap();

        world.run_until(MINUTE, |world| lost(world, &nodes[..2]) == 0);
    });
}

#[test]
#[ignore = "slow"]
fn old_members_learn_of_it_among_many_that_never_knew_the_node() {
    for loss in [0.0, 0.2] {
        for_each_seed(4, |world| {
            let old = cluster(world, 5, &PoolConfig::lan(1));
            world.crash(old[3]);
            world.crash(old[4]);
            world.run_for(2 * MINUTE);
            for node in world.spawn(70, &PoolConfig::lan(1)) {
                world.join(node, old[0]);
            }
            world.run_for(MINUTE / 12);
            assert_eq!(lost(world, &old[..3]), 6);
            world.set_quality(Quality::lan().with_loss(loss));

            forget(world, old[0], old[3]).unwrap();
            forget(world, old[0], old[4]).unwrap();

            world.run_until(MINUTE / 6, |world| lost(world, &old[..3]) == 0);
        });
    }
}

#[test]
fn silent_members_and_many_forgotten_ones_delay_no_notification() {
    for_each_seed(2, |world| {
        // Only notifications reach all members in time.
        let config = PoolConfig { gossip_nodes: 0, ..PoolConfig::lan(1) };
        let nodes = world.spawn(40, &config);
        world.acquaint(&nodes);
        world.run_for(Duration::from_secs(2));
        let (gone, others) = nodes.split_at(15);
        for &node in gone {
            world.kill(node);
            world.run_until(MINUTE, |world| world.all_see(node, State::Dead));
            world.run_for(Duration::from_secs(1));
        }
        let (near, far) = others.split_at(10);
        let _cut = world.partition(&[near, far]);

        gone.iter().for_each(|&node| forget(world, near[0], node).unwrap());
        world.update(near[0], "new");

        let has_change = |world: &World, node| world.belief(node, near[0]).unwrap().meta() == b"new";
        world.run_until(Duration::from_millis(25), |world| near.iter().all(|&node| has_change(world, node)));
        world.run_until(Duration::from_millis(100), |world| lost(world, near) == 0);
        assert_eq!(world.machine(near[0]).stats().swim.datagrams_overflowed, 0);
    });
}
