//! Joining; updates and messages between members.

mod silent_seeds;
mod successors;

use std::sync::Mutex;
use std::time::Duration;

use gossip_core::internal::mux::prefix::Framing;
use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::{BroadcastMode, PoolConfig};
use gossip_core::internal::pool::exchange::ExchangeError;
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::keyring::{Key, Keyring};
use gossip_core::sim::app::{Habit, Script};
use gossip_core::sim::world::World;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

fn keyring(byte: u8, length: usize) -> Keyring {
    let key = Key::new(&vec![byte; length]).unwrap();
    Keyring::new([], Some(key)).unwrap()
}

#[test]
#[ignore = "slow: make test-release"]
fn two_hundred_nodes_join_through_one() {
    for_each_seed(2, |world| {
        let nodes = world.spawn(200, &PoolConfig::lan(1));
        let tasks: Vec<_> = nodes[1..].iter().map(|&node| (node, world.join(node, nodes[0]))).collect();

        world.run_until(2 * SECOND, |world| world.converged());
        world.run_until(MINUTE, |world| world.agreed());

        for (node, task) in tasks {
            let Some(Outcome::Join(report)) = world.outcome(node, task) else {
                panic!("{node:?} did not join")
            };
            assert_eq!((report.reached.len(), report.failed.len()), (1, 0), "{report:?}");
        }
    });
}

/// The seed takes part in some 128 push/pulls at a time, and refuses the others at first.
#[test]
#[ignore = "slow: make test-release"]
fn a_crowd_joins_through_one_member_whose_application_is_slow() {
    for_each_seed(3, |world| {
        let slow = Some(Habit::Grants { least: SECOND / 20, most: SECOND / 5 });
        let script = Script { local_state: slow, ..Script::default() };
        let seed = world.spawn_with(1, &PoolConfig::lan(1), &script)[0];
        let newcomers = world.spawn(250, &PoolConfig::lan(1));

        let tasks: Vec<_> = newcomers.iter().map(|&node| (node, world.join(node, seed))).collect();
        world.run_for(5 * SECOND);

        assert!(world.machine(seed).stats().push_pulls_refused > 50);
        for (node, task) in tasks {
            let Some(Outcome::Join(report)) = world.outcome(node, task) else {
                panic!("{node:?} did not join")
            };
            assert_eq!((report.reached.len(), report.failed.len()), (1, 0), "{report:?}");
        }
    });
}

#[test]
#[ignore = "slow"]
fn a_node_that_is_among_its_own_seeds_still_retries_a_busy_one() {
    for_each_seed(1, |world| {
        let slow = Some(Habit::Grants { least: SECOND / 20, most: SECOND / 5 });
        let script = Script { local_state: slow, ..Script::default() };
        let busy = world.spawn_with(1, &PoolConfig::lan(1), &script)[0];
        let newcomers = world.spawn(150, &PoolConfig::lan(1));

        let mut tasks = Vec::new();
        for &node in &newcomers {
            let seeds = vec![world.target(node), world.target(busy)];
            tasks.push((node, world.task(node, |machine, now| machine.join(now, seeds, None))));
        }
        world.run_until(5 * SECOND, |world| {
            tasks.iter().all(|&(node, task)| world.outcome(node, task).is_some())
        });

        assert!(world.machine(busy).stats().push_pulls_refused > 0);
        for (node, task) in tasks {
            let Some(Outcome::Join(report)) = world.outcome(node, task) else {
                panic!("{node:?} did not join")
            };
            assert!(report.reached.contains(&world.addr(busy)), "{report:?}");
        }
    });
}

/// Gossip alone leaves a member out now and then; the periodic push/pulls, which mend that, are
/// half a minute away.
#[test]
fn nodes_that_join_at_once_know_each_other_soon() {
    for_each_seed(40, |world| {
        let nodes = world.spawn(50, &PoolConfig::lan(1));
        for &node in &nodes[1..] {
            world.join(node, nodes[0]);
        }

        world.run_until(2 * SECOND, |world| world.agreed());
    });
}

/// The first of them find no updates for a while, long before the last have come.
#[test]
#[ignore = "slow: make test-release"]
fn nodes_that_join_within_a_second_know_each_other_soon() {
    let took = Mutex::new(Vec::new());
    for_each_seed(7, |world| {
        let nodes = world.spawn(200, &PoolConfig::lan(1));
        for &node in &nodes[1..] {
            world.join(node, nodes[0]);
            world.run_for(Duration::from_millis(5));
        }

        let begun = world.now();
        world.run_until(10 * SECOND, |world| world.agreed());
        took.lock().unwrap().push(world.now().since(begun));
    });

    let mut took = took.into_inner().unwrap();
    took.sort();
    assert!(took[took.len() / 2] < Duration::from_millis(1200), "{took:?}");
}

#[test]
fn a_node_that_joins_an_idle_pool_exchanges_states_a_few_times() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 10, &PoolConfig::lan(1));
        world.run_for(5 * SECOND);
        let newcomer = world.spawn(1, &PoolConfig::lan(1))[0];

        world.join(newcomer, nodes[0]);
        world.run_for(5 * SECOND);

        let done = world.machine(newcomer).stats().push_pulls;
        // The join's, and two that brought nothing new; others may exchange theirs with it.
        assert!((3..=6).contains(&done), "{done}");
    });
}

/// With 100 members, the period is three intervals.
#[test]
fn the_first_periodic_push_pulls_are_spread_over_the_period() {
    for_each_seed(2, |world| {
        let config = PoolConfig { probe_interval: Duration::ZERO, ..PoolConfig::lan(1) };
        let nodes = world.spawn(100, &config);
        world.acquaint(&nodes);
        let begun = |world: &World| -> u64 {
            nodes.iter().map(|&node| world.machine(node).stats().streams_connected).sum()
        };

        world.run_for(config.push_pull_interval);
        assert!((15..55).contains(&begun(world)), "{}", begun(world));
        world.run_for(config.push_pull_interval * 2);
        assert!((99..=101).contains(&begun(world)), "{}", begun(world));
    });
}

#[test]
fn a_pool_of_one_waits_for_nothing_and_probes_as_soon_as_there_is_another() {
    for_each_seed(3, |world| {
        let config = PoolConfig { queue_check_interval: Duration::ZERO, ..PoolConfig::lan(1) };
        let alone = world.spawn(1, &config)[0];
        world.run_for(MINUTE);
        assert_eq!(world.machine(alone).poll_timeout(), None);

        let other = world.spawn(1, &config)[0];
        world.join(other, alone);
        world.run_for(4 * SECOND);

        let exchanged = |world: &World| [alone, other].map(|node| world.machine(node).stats().push_pulls);
        for node in [alone, other] {
            let probes = world.machine(node).stats().swim.probes;
            assert!((3..=4).contains(&probes), "{probes} in four seconds");
        }
        // Those of the join are over by now; each node begins one in half a minute, in which both count.
        world.run_for(6 * SECOND);
        let before = exchanged(world);
        world.run_for(MINUTE);
        assert_eq!(exchanged(world), before.map(|count| count + 4));
    });
}

#[test]
fn an_update_crosses_an_idle_pool_without_waiting_for_rounds() {
    for_each_seed(5, |world| {
        let config = PoolConfig { broadcast_mode: BroadcastMode::Plain, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 30, &config);
        world.run_for(30 * SECOND);

        world.broadcast(nodes[0], b"news").unwrap();
        // Three receive it at once, and pass nothing on: the message is the application's.
        world.run_until(config.gossip_interval / 2, |world| {
            nodes.iter().filter(|node| world.app(**node).got(b"news")).count() == 3
        });
    });
}

#[test]
fn member_updates_are_passed_on_at_once() {
    for_each_seed(5, |world| {
        let nodes = cluster(world, 30, &PoolConfig::lan(1));
        world.run_for(30 * SECOND);

        world.update(nodes[0], &b"news"[..]);

        let knows = |world: &World, node| {
            world.machine(node).member(world.name(nodes[0]).as_bytes()).is_some_and(|it| it.meta() == b"news")
        };
        // Without a wait at each hop; the rest receive it in the rounds that follow.
        world.run_until(PoolConfig::lan(1).gossip_interval / 2, |world| {
            nodes.iter().filter(|node| knows(world, **node)).count() > 20
        });
    });
}

#[test]
fn a_join_reports_reached_and_failed_seeds() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 6, &PoolConfig::lan(1));
        let (crashed, lost) = (nodes[1], nodes[2]);
        world.crash(crashed);
        let _lost = world.isolate(lost);
        let newcomer = world.spawn(1, &PoolConfig::lan(1))[0];

        let seeds = [crashed, nodes[3], lost, nodes[4]].map(|node| world.target(node)).to_vec();
        let task = world.task(newcomer, |machine, now| machine.join(now, seeds, None));
        world.run_for(30 * SECOND);

        let Some(Outcome::Join(report)) = world.outcome(newcomer, task) else { panic!("no outcome") };
        let mut reached = report.reached.clone();
        reached.sort();
        assert_eq!(reached, [world.addr(nodes[3]), world.addr(nodes[4])]);
        assert!(
            matches!(&report.failed[..], [(first, ExchangeError::Connect(_)), (second, ExchangeError::Timeout)]
            if *first == world.addr(crashed) && *second == world.addr(lost))
        );
    });
}

#[test]
fn every_dress_of_the_wire_carries_a_cluster() {
    let plain = PoolConfig { enable_compression: false, ..PoolConfig::lan(1) };
    let label = || b"production".as_slice().into();
    let dresses = [
        ("neither compressed nor encrypted", plain.clone()),
        ("encrypted", PoolConfig { keyring: keyring(1, 16), ..plain.clone() }),
        ("compressed and encrypted", PoolConfig { keyring: keyring(2, 32), ..PoolConfig::lan(1) }),
        ("old encryption", PoolConfig { keyring: keyring(3, 24), protocol_version: 1, ..PoolConfig::lan(1) }),
        ("labelled", PoolConfig { label: label(), ..plain.clone() }),
        ("all of it", PoolConfig { label: label(), keyring: keyring(4, 16), ..PoolConfig::lan(1) }),
        ("label pool", PoolConfig { framing: Framing::Label(label()), ..PoolConfig::lan(1) }),
        ("bare pool", PoolConfig { framing: Framing::Bare, ..PoolConfig::lan(1) }),
    ];
    for (name, config) in dresses {
        for_each_seed(1, |world| {
            println!("{name}");
            let nodes = cluster(world, 20, &config);
            world.crash(nodes[3]);
            world.run_until(MINUTE, |world| world.all_see(nodes[3], State::Dead));
            assert_eq!(world.false_alarms(), 0);
            let refused: u64 = nodes
                .iter()
                .filter(|&&node| world.is_up(node))
                .map(|&node| world.machine(node).stats().refused.total())
                .sum();
            assert_eq!(refused, 0);
        });
    }
}

#[test]
fn nodes_with_different_labels_or_keys_never_join() {
    let home = PoolConfig { label: b"home".as_slice().into(), keyring: keyring(1, 16), ..PoolConfig::lan(1) };
    let strangers = [
        PoolConfig { label: b"away".as_slice().into(), ..home.clone() },
        PoolConfig { keyring: keyring(2, 16), ..home.clone() },
        PoolConfig { keyring: Keyring::default(), ..home.clone() },
        PoolConfig { id: gossip_core::internal::base::ids::PoolId(2), ..home.clone() },
    ];
    for stranger in strangers {
        for_each_seed(1, |world| {
            let nodes = cluster(world, 5, &home);
            let stranger = world.spawn(1, &stranger)[0];

            let task = world.join(stranger, nodes[0]);
            world.run_for(MINUTE);

            let Some(Outcome::Join(report)) = world.outcome(stranger, task) else { panic!("no outcome") };
            assert_eq!((report.reached.len(), report.failed.len()), (0, 1), "{report:?}");
            assert!(nodes.iter().all(|&node| world.state(node, stranger).is_none()));
            assert!(nodes.iter().all(|&node| world.state(stranger, node).is_none()));
        });
    }
}

#[test]
fn keys_are_changed_under_way_without_losing_anybody() {
    for_each_seed(1, |world| {
        let (old, new) = (Key::new(&[1; 16]).unwrap(), Key::new(&[2; 32]).unwrap());
        let config = PoolConfig { keyring: keyring(1, 16), ..PoolConfig::lan(1) };
        let nodes = cluster(world, 15, &config);

        for &node in &nodes {
            world.command(node, |machine, _| machine.add_key(new.clone()).unwrap());
            world.run_for(SECOND);
        }
        for &node in &nodes {
            world.command(node, |machine, _| machine.use_key(&new)).unwrap();
            world.run_for(SECOND);
        }
        for &node in &nodes {
            world.command(node, |machine, _| machine.remove_key(&old)).unwrap();
            world.run_for(SECOND);
        }
        world.run_for(MINUTE);

        assert_eq!(world.report().suspicions, 0, "{}", world.report());
        assert!(world.agreed());
    });
}

#[test]
fn broadcasts_reach_all_of_a_small_cluster() {
    for_each_seed(3, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));

        for number in 0..20 {
            world.broadcast(nodes[1], format!("news {number}").as_bytes()).unwrap();
        }
        world.run_for(5 * SECOND);

        for &node in nodes.iter().filter(|&&node| node != nodes[1]) {
            for number in 0..20 {
                let message = format!("news {number}");
                assert!(world.app(node).got(message.as_bytes()), "{node:?} missed {message}");
            }
        }
    });
}

#[test]
fn the_broadcast_queue_is_bounded_and_drains() {
    for_each_seed(1, |world| {
        let broadcast_mode = BroadcastMode::Plain;
        let config = PoolConfig { broadcast_queue_depth: 50, broadcast_mode, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 4, &config);

        let taken = (0..100).filter(|_| world.broadcast(nodes[0], &[7; 500]).is_ok()).count();
        world.run_until(MINUTE, |world| world.machine(nodes[0]).stats().broadcasts_queued == 0);

        assert_eq!(taken, 50);
        assert!(world.broadcast(nodes[0], b"room again").is_ok());
    });
}

#[test]
fn a_full_queue_accepts_a_broadcast_that_replaces_a_queued_one() {
    for mode in [BroadcastMode::Plain, BroadcastMode::Relay] {
        for_each_seed(1, |world| {
            let config = PoolConfig { broadcast_queue_depth: 3, broadcast_mode: mode, ..PoolConfig::lan(1) };
            let nodes = cluster(world, 4, &config);
            // In the mode relay a large one uses up the pace, and the next ones wait.
            let large = vec![7; world.machine(nodes[0]).broadcast_limit()];
            while world.machine(nodes[0]).broadcasts_waiting() == 0 {
                world.broadcast(nodes[0], &large).unwrap();
            }
            world.broadcast_named(nodes[0], b"cfg", b"old").unwrap();
            while world.broadcast(nodes[0], &large).is_ok() {}

            world.broadcast_named(nodes[0], b"cfg", b"new").unwrap();

            world.run_until(MINUTE, |world| world.app(nodes[1]).got(b"new"));
            assert!(!world.app(nodes[1]).got(b"old"));
        });
    }
}

#[test]
fn a_plain_broadcast_that_a_new_key_leaves_no_room_for_is_dropped() {
    for_each_seed(1, |world| {
        let config = PoolConfig { broadcast_mode: BroadcastMode::Plain, ..PoolConfig::lan(1) };
        let nodes = cluster(world, 3, &config);
        let message = vec![7; world.machine(nodes[0]).broadcast_limit()];
        world.broadcast(nodes[0], &message).unwrap();

        let key = keyring(1, 16).keys()[0].clone();
        world.command(nodes[0], |machine, _| machine.add_key(key)).unwrap();

        world.run_until(MINUTE, |world| world.machine(nodes[0]).broadcasts_waiting() == 0);
        assert_eq!(world.machine(nodes[0]).stats().swim.broadcasts_too_long, 1);
    });
}

#[test]
fn reliable_messages_arrive_or_say_why_not() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 4, &PoolConfig { keyring: keyring(1, 16), ..PoolConfig::lan(1) });
        world.set_quality(gossip_core::sim::link::Quality::lan().with_loss(0.1));
        let long: Vec<u8> = (0..300_000_u32).map(|n| n as u8).collect();

        let sent = world.send_reliable(nodes[0], nodes[1], long.clone());
        world.crash(nodes[3]);
        let refused = world.send_reliable(nodes[0], nodes[3], "anybody there?");
        let lost = world.isolate(nodes[2]);
        let silent = world.send_reliable(nodes[0], nodes[2], "anybody there?");
        world.run_for(MINUTE);
        drop(lost);

        assert!(matches!(world.outcome(nodes[0], sent), Some(Outcome::Sent(_))));
        let failed = |task| match world.outcome(nodes[0], task) {
            Some(Outcome::Failed(error)) => error.clone(),
            other => panic!("{other:?}"),
        };
        assert!(matches!(failed(refused), ExchangeError::Connect(_)));
        assert_eq!(failed(silent), ExchangeError::ConnectTimeout);
        assert!(world.app(nodes[1]).got(&long));
    });
}

#[test]
fn datagrams_and_pings_reach_whom_they_are_for() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 5, &PoolConfig::lan(1));

        world.send(nodes[0], nodes[1], b"hello").unwrap();
        let ping = world.ping(nodes[2], nodes[3]);
        world.crash(nodes[4]);
        let vain = world.ping(nodes[2], nodes[4]);
        world.run_for(SECOND);

        assert!(world.app(nodes[1]).got(b"hello"));
        assert!(matches!(world.outcome(nodes[2], ping), Some(Outcome::Pinged(rtt)) if *rtt < SECOND / 100));
        assert!(matches!(world.outcome(nodes[2], vain), Some(Outcome::TimedOut)));
    });
}

#[test]
fn a_join_between_nodes_of_one_user_outlasts_a_provisional_key() {
    for joiner in 0..2 {
        for_each_seed(3, |world| {
            let (config, ip) = (PoolConfig::lan(1), [10, 9, 0, 1].into());
            world.set_user(Some(1000));
            let busy = world.spawn_workers(ip, 1, &config)[0];
            world.pause(busy);
            let provisional = world.spawn_workers(ip, 1, &config)[0];
            world.resume(busy);
            let pair = [provisional, world.spawn_workers(ip, 1, &config)[0]];

            let join = world.join(pair[joiner], pair[1 - joiner]);

            world.run_until(5 * SECOND, |world| world.outcome(pair[joiner], join).is_some());
            let Some(Outcome::Join(report)) = world.outcome(pair[joiner], join) else { panic!("no report") };
            assert_eq!((report.reached.len(), report.failed.len()), (1, 0), "{report:?}");
        });
    }
}
