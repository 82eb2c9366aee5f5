//! Every member soon has a change of a node's own record, at a bounded cost.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::sim::HostId;
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);

fn pool(world: &mut World, count: usize, config: &PoolConfig) -> Vec<HostId> {
    let nodes = world.spawn(count, config);
    world.acquaint(&nodes);
    world.run_for(SECOND);
    nodes
}

/// Gossip is sent so rarely that it misses most members, and no push/pull makes up for that.
fn with_little_gossip() -> PoolConfig {
    let mut config = PoolConfig::lan(1);
    config.retransmit_mult = 1;
    config.push_pull_interval = Duration::ZERO;
    config
}

fn all_have(world: &World, nodes: &[HostId], author: HostId, meta: &str) -> bool {
    nodes.iter().all(|&node| world.belief(node, author).is_some_and(|it| *it.meta() == *meta.as_bytes()))
}

fn packets_sent(world: &World, nodes: &[HostId]) -> u64 {
    nodes.iter().map(|&node| world.machine(node).stats().packets_sent).sum()
}

#[test]
fn all_members_have_new_metadata_within_a_second_or_two_if_packets_are_lost() {
    for (loss, limit) in [(0.0, SECOND), (0.05, 2 * SECOND)] {
        for_each_seed(10, |world| {
            let nodes = pool(world, 8, &PoolConfig::lan(1));
            world.set_quality(Quality::lan().with_loss(loss));

            for number in 0..200 {
                let (author, meta) = (nodes[world.rng().below(8)], format!("role {number}"));
                world.update(author, meta.clone());
                world.run_until(limit, |world| all_have(world, &nodes, author, &meta));
                let pause = world.rng().up_to(2 * SECOND);
                world.run_for(pause);
            }
        });
    }
}

#[test]
fn rapid_changes_share_their_packets_and_the_last_one_arrives() {
    for_each_seed(5, |world| {
        let nodes = pool(world, 30, &with_little_gossip());
        let before = packets_sent(world, &nodes[..1]);

        for number in 1..=500 {
            world.run_for(SECOND / 500);
            world.update(nodes[0], format!("load {number}"));
        }

        world.run_until(SECOND / 4, |world| all_have(world, &nodes, nodes[0], "load 500"));
        // Six rounds, and the gossip and probes of that time.
        let sent = packets_sent(world, &nodes[..1]) - before;
        assert!(sent <= 6 * 29 + 30, "{sent}");
    });
}

#[test]
fn silent_members_delay_no_other_and_get_the_change_when_they_are_back() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 150, &with_little_gossip());
        let (near, far) = nodes.split_at(10);
        let cut = world.partition(&[near, far]);

        world.update(near[0], "new");

        world.run_until(SECOND / 10, |world| all_have(world, near, near[0], "new"));
        world.run_for(SECOND / 2);
        drop(cut);
        world.run_until(SECOND, |world| all_have(world, far, near[0], "new"));
        assert_eq!(world.machine(near[0]).stats().swim.datagrams_overflowed, 0);
    });
}

#[test]
fn a_pool_is_idle_again_after_a_change_even_if_a_member_has_no_udp() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 8, &PoolConfig::lan(1));
        let _firewall = world.block_datagrams(&nodes[7..]);
        let minute = |world: &mut World| {
            let before = packets_sent(world, &nodes[..1]);
            world.run_for(60 * SECOND);
            packets_sent(world, &nodes[..1]) - before
        };
        minute(world);
        let idle = minute(world);

        world.update(nodes[0], "new");
        world.run_for(10 * SECOND);

        let after = minute(world);
        assert!(after < idle * 5 / 4, "{idle} before, {after} after");
    });
}

#[test]
fn an_update_that_changes_nothing_is_only_gossiped() {
    for_each_seed(3, |world| {
        let nodes = pool(world, 30, &PoolConfig::lan(1));
        world.update(nodes[0], "same");
        world.run_for(5 * SECOND);
        let before = packets_sent(world, &nodes[..1]);

        world.update(nodes[0], "same");
        world.run_for(SECOND);

        assert!(packets_sent(world, &nodes[..1]) - before < 20);
    });
}

#[test]
fn a_node_that_joins_during_a_change_gets_it_too() {
    for_each_seed(10, |world| {
        let mut nodes = pool(world, 8, &with_little_gossip());
        for number in 0..20 {
            let (new, meta) = (world.spawn(1, &with_little_gossip())[0], format!("role {number}"));
            nodes.push(new);
            world.join(new, nodes[1]);
            let delay = world.rng().up_to(SECOND / 250);
            world.run_for(delay);

            world.update(nodes[0], meta.clone());

            world.run_until(SECOND, |world| all_have(world, &nodes, nodes[0], &meta));
            world.run_for(3 * SECOND);
        }
    });
}

#[test]
fn metadata_that_fills_a_datagram_arrives_too() {
    for_each_seed(3, |world| {
        let mut config = with_little_gossip();
        config.udp_buffer_size = 512;
        let nodes = pool(world, 12, &config);
        let _small_mtu = world.limit_datagrams(&nodes, 512);
        let meta: String = (0..world.machine(nodes[0]).meta_limit())
            .map(|_| char::from(b'!' + world.rng().below(90) as u8))
            .collect();

        world.update(nodes[0], meta.clone());

        world.run_until(SECOND, |world| all_have(world, &nodes, nodes[0], &meta));
    });
}

#[test]
fn a_change_just_before_a_leave_does_not_bring_the_node_back() {
    for_each_seed(10, |world| {
        let nodes = pool(world, 8, &PoolConfig::lan(1));
        world.set_quality(Quality::lan().with_loss(0.2));
        world.update(nodes[0], "first");
        world.update(nodes[0], "second");

        world.leave(nodes[0]);

        world.run_until(5 * SECOND, |world| world.converged());
        for _ in 0..100 {
            world.run_for(SECOND / 10);
            assert!(
                nodes[1..].iter().all(|&node| !world.state(node, nodes[0]).is_some_and(|it| it.is_live()))
            );
        }
    });
}

/// It prints the figures of `bench/capacity.md`.
#[test]
#[ignore = "slow: make test-release"]
fn three_hundred_members_change_their_metadata_at_once() {
    for_each_seed(1, |world| {
        let nodes = pool(world, 300, &PoolConfig::lan(1));
        let totals = |world: &World| {
            let stats = nodes.iter().map(|&node| world.machine(node).stats());
            stats.fold((0, 0), |sum, it| (sum.0 + it.packets_sent, sum.1 + it.bytes_sent))
        };
        let (before, begun) = (totals(world), world.now());
        let meta = "the 32 bytes of another role....";

        for &node in &nodes {
            world.update(node, meta);
        }

        while !world.agreed() && world.now().since(begun) < 60 * SECOND {
            world.run_for(SECOND / 100);
        }
        let took = world.now().since(begun);
        world.run_for(60 * SECOND - took);
        let (packets, bytes) = ((totals(world).0 - before.0) / 300, (totals(world).1 - before.1) / 300);
        println!("all agree after {took:?}; each sends {packets} datagrams and {bytes} bytes in that minute");
        assert!(took <= SECOND && packets < 1000);
        assert!(nodes.iter().all(|&node| all_have(world, &nodes[..1], node, meta)));
        let troubles = |&node: &HostId| {
            let counters = world.machine(node).stats().swim;
            counters.suspicions + counters.overflows()
        };
        assert_eq!(nodes.iter().map(troubles).sum::<u64>(), 0);
    });
}

#[test]
fn a_node_is_notified_of_its_own_new_address() {
    for_each_seed(1, |world| {
        let worker = world.spawn_early_workers([10, 1, 0, 1].into(), 1, &PoolConfig::lan(1))[0];
        world.run_for(Duration::from_secs(1));
        let before = world.app(worker).news_of(&world.name(worker)).len();

        world.give_address(worker);
        world.run_for(Duration::from_secs(1));

        assert_eq!(
            world.app(worker).news_of(&world.name(worker))[before..],
            [gossip_core::sim::app::News::Updated(Default::default())]
        );
    });
}
