//! Random faults of all kinds at once. After they end, the pool must converge.

use std::time::Duration;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::api::error::CommandError;
use gossip_core::internal::pool::api::labels::Labels;
use gossip_core::internal::pool::api::migration::{Migration, MigrationOptions, Step};
use gossip_core::internal::wire::keyring::{Key, Keyring};
use gossip_core::sim::HostId;
use gossip_core::sim::app::{Habit, Script};
use gossip_core::sim::link::{Bursts, Quality};
use gossip_core::sim::world::World;
use gossip_core::{Framing, Time};

use crate::for_each_seed;
use crate::outbox::Outbox;

/// Two minutes of faults.
const FAULTS: u64 = 120_000;

fn chaos(world: &mut World, nodes: &[HostId]) {
    chaos_with(world, &[nodes.to_vec()], plan_fault);
}

/// Faults in pools that share hosts, or in a single one.
fn chaos_with(
    world: &mut World,
    pools: &[Vec<HostId>],
    plan: impl Fn(&mut World, &[HostId], Duration, Duration),
) {
    pools.iter().for_each(|nodes| world.join_all(nodes));
    world.run_until_agreed();
    for _ in 0..60 {
        let nodes = &pools[world.rng().below(pools.len())];
        let begin = Duration::from_millis(world.rng().below(FAULTS as usize) as u64);
        let length = Duration::from_millis(200 + world.rng().below(20_000) as u64);
        plan(world, nodes, begin, begin + length);
    }
    world.run_for(Duration::from_millis(FAULTS + 25_000));

    world.set_quality(Quality::lan());
    for &node in pools.iter().flatten() {
        if !world.is_up(node) {
            world.restart(node);
        }
        world.resume(node);
    }
    // Sides that have forgotten each other, and those that came back, need a join.
    pools.iter().for_each(|nodes| world.join_all(nodes));
    world.run_until_agreed();
}

/// One fault from `begin` to `end`, of a kind and at a place that the seed chooses.
fn plan_fault(world: &mut World, nodes: &[HostId], begin: Duration, end: Duration) {
    let (one, other) = (pick(world, nodes), pick(world, nodes));
    match world.rng().below(8) {
        0 => {
            world.after(begin, move |world| crash_if_up(world, one));
            world.after(end, move |world| world.restart(one));
        }
        1 => {
            world.after(begin, move |world| world.pause(one));
            world.after(end, move |world| world.resume(one));
        }
        2 => {
            let side = 1 + world.rng().below(nodes.len() - 1);
            let mut all = nodes.to_vec();
            world.rng().shuffle(&mut all);
            world.after(begin, move |world| {
                let cut = world.partition(&[&all[..side], &all[side..]]);
                world.after(end - begin, move |_| drop(cut));
            });
        }
        3 => world.after(begin, move |world| {
            let cut = world.cut(one, other);
            world.after(end - begin, move |_| drop(cut));
        }),
        4 => world.after(begin, move |world| {
            let lost = world.isolate(one);
            world.after(end - begin, move |_| drop(lost));
        }),
        5 => {
            let bursts = Bursts { begin: 0.02, end: 0.2, loss: 0.9 };
            let bad = Quality::wan().with_loss(0.1).with_bursts(bursts).with_duplication(0.1);
            world.after(begin, move |world| world.set_quality(bad));
            world.after(end, |world| world.set_quality(Quality::lan()));
        }
        6 => world.after(begin, move |world| {
            if world.is_up(one) {
                let meta = format!("{:?}", world.now());
                _ = world.command(one, |machine, _| machine.set_local_state(meta.clone().into()));
                _ = world.broadcast(one, meta.as_bytes());
                if !world.machine(one).has_left() {
                    world.update(one, meta);
                }
            }
        }),
        _ => {
            world.after(begin, move |world| {
                if world.is_up(one) {
                    world.leave(one);
                }
            });
            world.after(end, move |world| {
                if world.is_up(one) {
                    world.join(one, other);
                }
            });
        }
    }
}

/// The same, and what a campaign has besides: moves, congestion, damage, floods, messages, other keys and labels.
pub(crate) fn plan_any_fault(
    world: &mut World,
    nodes: &[HostId],
    begin: Duration,
    end: Duration,
    outbox: &Outbox,
) {
    let (one, other) = (pick(world, nodes), pick(world, nodes));
    match world.rng().below(19) {
        0 => world.after(begin, move |world| {
            world.restart_elsewhere(one);
            world.join(one, other);
        }),
        1 => {
            let slow: Vec<_> = (0..=nodes.len() / 8).map(|_| pick(world, nodes)).collect();
            let (stuck, free) = (300 + world.rng().below(8000), 1 + world.rng().below(2000));
            world.after(begin, move |world| {
                let [stuck, free] = [stuck, free].map(|millis| Duration::from_millis(millis as u64));
                let congestion = world.congest(&slow, stuck, free);
                world.after(end - begin, move |_| drop(congestion));
            });
        }
        2 => {
            let bad = Quality::lan().with_corruption(0.05).with_duplication(0.2).with_loss(0.2);
            world.after(begin, move |world| world.set_quality(bad));
            world.after(end, |world| world.set_quality(Quality::lan()));
        }
        3 => world.after(begin, move |world| flood(world, one)),
        4 | 5 => {
            let outbox = outbox.clone();
            let nodes = nodes.to_vec();
            world.after(begin, move |world| {
                outbox.send(world, one, other);
                outbox.broadcast(world, one, &nodes);
            });
        }
        6 => world.after(begin, move |world| {
            if world.is_up(one) {
                let next = world.machine(one).keyring().keys().last().cloned().unwrap();
                world.command(one, |machine, _| machine.use_key(&next)).unwrap();
            }
        }),
        7 => world.after(begin, move |world| relabel(world, one)),
        9 => world.after(begin, move |world| starve(world, one, world.now() + (end - begin))),
        8 => {
            let is_key = world.rng().chance(0.5);
            world.after(begin, move |world| migrate(world, one, is_key));
        }
        // A host sleeps until the others have forgotten a member that leaves meanwhile.
        10 => {
            world.after(begin / 2, move |world| {
                if world.is_up(other) {
                    world.leave(other);
                }
                world.pause(one);
            });
            world.after(begin / 2 + Duration::from_secs(70), move |world| world.resume(one));
        }
        // Two sites meet only through one host.
        11 => {
            let rest: Vec<_> = nodes.iter().copied().filter(|&node| node != one).collect();
            world.after(begin, move |world| {
                let (here, there) = rest.split_at(rest.len() / 2);
                let cut = world.partition(&[here, there]);
                world.after(end - begin, move |_| drop(cut));
            });
        }
        12 => world.after(begin, move |world| world.restart(one)),
        _ => plan_fault(world, nodes, begin, end),
    }
}

/// Gives a process 2 ms out of every 200 ms until `end`, as the cpu limit of a container does.
pub(crate) fn starve(world: &mut World, node: HostId, end: Time) {
    const RUNS: Duration = Duration::from_millis(2);
    const RESTS: Duration = Duration::from_millis(198);

    world.resume(node);
    if world.now() < end {
        world.after(RUNS, move |world| {
            world.pause(node);
            world.after(RESTS, move |world| starve(world, node, end));
        });
    }
}

/// Moves one host from its label to the next one, or back: both are understood everywhere.
fn relabel(world: &mut World, node: HostId) {
    if !world.is_up(node) {
        return;
    }
    let (wire, next) = (world.machine(node).wire(), world.machine(node).config().next_label.clone());
    let (own, Some(other)) = (wire.label.clone(), wire.other_label.clone()) else { return };
    let labels = match next.as_ref() == Some(&other) {
        true => Labels { own: other, next: None, former: Some(own) },
        false => Labels { own: other, next, former: None },
    };
    world.set_labels(node, labels).unwrap();
}

/// Lets one host see to a migration of the pool to its other key or label. It stops before what is old
/// is refused: a host that restarts knows nothing else.
fn migrate(world: &mut World, node: HostId, is_key: bool) {
    if !world.is_up(node) {
        return;
    }
    let (key, label) =
        (world.machine(node).keyring().keys().last(), &world.machine(node).config().next_label);
    let to = match is_key {
        true => Migration::Key(key.cloned().unwrap()),
        false => Migration::Label(label.clone().unwrap()),
    };
    let options = MigrationOptions { until: Step::Speak, without_lost: true, ..MigrationOptions::default() };
    // It is refused while another is in progress, and by a host that has left.
    _ = world.begin(node, |machine, now| machine.migrate(now, to, options, Some(Duration::from_secs(20))));
}

/// Broadcasts until the queue is full.
fn flood(world: &mut World, node: HostId) {
    if !world.is_up(node) || world.machine(node).has_left() {
        return;
    }
    let refused = (0..1000).find_map(|number| world.broadcast(node, format!("{number}").as_bytes()).err());
    assert!(refused.is_none_or(|error| matches!(error, CommandError::QueueFull { .. })));
}

fn crash_if_up(world: &mut World, node: HostId) {
    if world.is_up(node) {
        world.crash(node);
    }
}

pub(crate) fn pick(world: &mut World, nodes: &[HostId]) -> HostId {
    nodes[world.rng().below(nodes.len())]
}

#[test]
#[ignore = "slow"]
fn after_any_faults_all_views_agree_again() {
    for_each_seed(4, |world| {
        let nodes = world.spawn(60, &PoolConfig::lan(1));

        chaos(world, &nodes);
    });
}

#[test]
#[ignore = "slow: make test-release"]
fn encryption_and_slow_applications_change_nothing() {
    for_each_seed(3, |world| {
        let key = Key::new(&[7; 32]).unwrap();
        let config = PoolConfig {
            keyring: Keyring::new([], Some(key)).unwrap(),
            label: b"chaos".as_slice().into(),
            ..PoolConfig::lan(1)
        };
        let slow = Some(Habit::Grants { least: Duration::ZERO, most: Duration::from_millis(1500) });
        let quick = Some(Habit::Grants { least: Duration::ZERO, most: Duration::from_millis(300) });
        let script = Script {
            local_state: slow,
            admit_alive: quick,
            admit_merge: quick,
            allow_stream_ping: slow,
            ..Script::default()
        };
        let nodes = world.spawn_with(40, &config, &script);

        chaos(world, &nodes);
    });
}

#[test]
fn small_clusters_survive_chaos_too() {
    for size in [2, 3, 5] {
        for_each_seed(5, |world| {
            let nodes = world.spawn(size, &PoolConfig::local(1));

            chaos(world, &nodes);
        });
    }
}

/// `tests/seeds.sh` runs this one with many seeds: from 3 to 500 nodes, and all faults there are.
#[test]
fn a_pool_of_any_size_survives_everything_at_once() {
    for_each_seed(2, |world| {
        // One pool in a hundred has 60 to 500 members, the others have less. The first seeds, which every test run
        // has, are small.
        let seed = world.report().seed;
        let is_large = seed > 50 && world.rng().chance(0.01);
        let (least, most) =
            if is_large { (60.0, 500.0) } else { (3.0, 60_f64.min(10.0 * (seed + 1) as f64)) };
        let size = (least * (most / least).powf(world.rng().unit())) as usize;
        let [old, new] = [7, 8].map(|byte| Key::new(&[byte; 32]).unwrap());
        let config = PoolConfig {
            keyring: Keyring::new([new], Some(old)).unwrap(),
            next_label: Some("new".into()),
            broadcast_queue_depth: 64,
            enable_compression: world.rng().chance(0.25),
            ..PoolConfig::lan(1)
        };
        let slow = Some(Habit::Grants { least: Duration::ZERO, most: Duration::from_millis(1500) });
        let script = Script {
            local_state: slow,
            admit_merge: slow,
            allow_stream_ping: slow,
            takes_for: Duration::from_millis(50),
            ..Script::default()
        };
        let slow_nodes = size / 4;
        let mut nodes = world.spawn(size - slow_nodes, &config);
        nodes.extend(world.spawn_with(slow_nodes, &config, &script));
        let mut pools = vec![nodes];
        // Others share the ports of some hosts: they are distinguished by a label, or by having none.
        for (id, framing, next) in [(2, Framing::Label("two".into()), "second"), (3, Framing::Bare, "third")]
        {
            let beside = PoolConfig { framing, next_label: Some(next.into()), ..PoolConfig::lan(id) };
            let beside = PoolConfig { keyring: config.keyring.clone(), broadcast_queue_depth: 64, ..beside };
            let count = world.rng().below(size.min(30) + 1);
            let nodes: Vec<_> = (0..count).map(|host| world.spawn_beside(pools[0][host], &beside)).collect();
            pools.extend(Some(nodes).filter(|nodes| nodes.len() > 1));
        }
        let outbox = Outbox::default();

        chaos_with(world, &pools, |world, nodes, begin, end| {
            plan_any_fault(world, nodes, begin, end, &outbox);
        });

        world.run_for(Duration::from_secs(60));
        outbox.check(world);
    });
}
