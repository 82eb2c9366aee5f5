//! Events for restarted and suspected members, and the sender of a state.

mod situations;

use std::time::Duration;

use gossip_core::internal::pool::api::config::{BroadcastMode, PoolConfig};
use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::encode::encode_alive;
use gossip_core::internal::wire::message::Alive;
use gossip_core::sim::HostId;
use gossip_core::sim::app::{Habit, News, Script};
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::world::World;
use gossip_testing::Progress;

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);

fn restarts(world: &World, observer: HostId, subject: HostId) -> usize {
    world.app(observer).restarted.iter().filter(|(_, name)| *name == world.name(subject)).count()
}

/// A third node sends `alive` to `receiver`.
fn pass_on(world: &mut World, receiver: HostId, alive: &Alive<'_>) {
    let mut bytes = Vec::new();
    encode_alive(alive, &mut bytes);
    world.command(receiver, |machine, now| {
        machine
            .handle_packet(now, Received { from: ([10, 9, 9, 9], 7946).into(), at: now, bytes: &mut bytes });
    });
}

#[test]
fn a_quick_restart_is_reported_once_with_or_without_a_join() {
    for_each_seed(200, |world| {
        let broadcast_mode = [BroadcastMode::Auto, BroadcastMode::Plain][world.rng().below(2)];
        let nodes = cluster(world, 4, &PoolConfig { broadcast_mode, ..PoolConfig::lan(1) });
        let (&subject, others) = nodes.split_first().unwrap();
        for round in 1..=2 {
            world.crash(subject);
            let down = world.rng().up_to(SECOND);
            world.run_for(down);
            world.restart(subject);
            if world.rng().chance(0.5) {
                world.join(subject, others[0]);
            }
            world.run_for(8 * SECOND);

            for &other in others {
                assert_eq!(restarts(world, other, subject), round);
                assert_eq!(world.app(other).news_of(&world.name(subject)), [News::Joined]);
            }
        }
    });
}

#[test]
fn updates_pauses_and_returns_after_a_failure_are_not_restarts() {
    for_each_seed(200, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        world.update(nodes[0], "new");
        world.pause(nodes[1]);
        world.run_for(3 * SECOND);
        world.resume(nodes[1]);
        world.crash(nodes[2]);
        world.run_until(60 * SECOND, |world| world.all_see(nodes[2], State::Dead));
        world.restart(nodes[2]);
        world.join(nodes[2], nodes[0]);
        world.run_until_agreed();

        assert!(nodes.iter().all(|&node| world.app(node).restarted.is_empty()));
    });
}

#[test]
fn announcements_that_memberlist_passes_on_neither_hide_nor_invent_a_restart() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 2, &PoolConfig::lan(1));
        world.run_for(3 * SECOND);
        let is_restarted = world.rng().chance(0.5);
        if is_restarted {
            world.restart(nodes[1]);
        }
        world.update(nodes[1], "");
        let (member, mut bytes) = (world.machine(nodes[1]).local().unwrap(), Vec::new());
        let stripped = Alive {
            incarnation: member.incarnation,
            node: member.name().as_bytes().into(),
            addr: Some(member.node.addr.ip.as_bytes().into()),
            port: member.addr().port(),
            ..Alive::default()
        };
        encode_alive(&stripped, &mut bytes);
        world.command(nodes[0], |machine, now| {
            let from = ([10, 9, 9, 9], 7946).into();
            machine.handle_packet(now, Received { from, at: now, bytes: &mut bytes });
        });
        world.run_for(SECOND / 10);

        assert_eq!(restarts(world, nodes[0], nodes[1]), usize::from(is_restarted));
        assert_eq!(world.machine(nodes[0]).stats().relay_deaf, 0);
    });
}

#[test]
fn a_crashed_member_is_reported_as_suspected_once() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        world.crash(nodes[0]);
        world.run_until(60 * SECOND, |world| world.all_see(nodes[0], State::Dead));

        for &node in &nodes[1..] {
            assert!(matches!(&world.app(node).suspected[..], [(_, name)] if *name == world.name(nodes[0])));
        }
    });
}

#[test]
fn a_state_names_its_sender() {
    for_each_seed(5, |world| {
        let nodes = world.spawn(4, &PoolConfig::lan(1));
        for &node in &nodes {
            let name = world.name(node).to_string();
            world.command(node, |machine, _| machine.set_local_state(name.into())).unwrap();
        }
        world.join_all(&nodes);
        world.run_for(70 * SECOND);

        for &node in &nodes {
            let states = &world.app(node).peer_states;
            assert!(states.len() > 2);
            assert!(states.iter().all(|peer| peer.sender.as_ref().unwrap().as_bytes() == peer.state));
        }
    });
}

#[test]
fn a_broadcast_is_unwrapped_even_if_a_go_node_has_just_stripped_the_record_of_its_sender() {
    for_each_seed(3, |world| {
        let [sender, receiver] = cluster(world, 2, &PoolConfig::lan(1))[..] else { unreachable!() };
        let member = world.belief(receiver, sender).unwrap();
        // The broadcast arrives before the complete announcement.
        world.set_quality(Quality::lan().with_latency(Latency::Fixed(SECOND / 100)));
        world.broadcast(sender, b"plain words").unwrap();
        world.run_for(SECOND / 200);
        world.update(sender, "");
        let stripped = Alive {
            incarnation: member.incarnation + 1,
            node: member.name().as_bytes().into(),
            addr: Some(member.node.addr.ip.as_bytes().into()),
            port: member.addr().port(),
            ..Alive::default()
        };
        pass_on(world, receiver, &stripped);

        world.run_for(SECOND * 2);

        let received: Vec<_> = world.app(receiver).messages.iter().map(|message| &*message.bytes).collect();
        assert_eq!(received, [b"plain words"]);
    });
}

#[test]
fn a_member_with_two_boot_ids_for_one_incarnation_is_asked_to_announce_itself_again() {
    for_each_seed(3, |world| {
        let silent = PoolConfig { gossip_nodes: 0, probe_interval: Duration::ZERO, ..PoolConfig::lan(1) };
        let nodes = world.spawn(2, &silent);
        world.acquaint(&nodes);
        let member = world.belief(nodes[0], nodes[1]).unwrap();
        world.update(nodes[1], "");

        for boot_id in [7, 8] {
            let alive = Alive {
                incarnation: member.incarnation + 1,
                node: member.name().as_bytes().into(),
                addr: Some(member.node.addr.ip.as_bytes().into()),
                port: member.addr().port(),
                boot_id,
                ..Alive::default()
            };
            let mut bytes = Vec::new();
            encode_alive(&alive, &mut bytes);
            world.command(nodes[0], |machine, now| {
                let from = ([10, 9, 9, 9], 7946).into();
                machine.handle_packet(now, Received { from, at: now, bytes: &mut bytes });
            });
        }

        let own = |world: &World| world.belief(nodes[1], nodes[1]).unwrap().incarnation;
        world.run_until(SECOND / 100, |world| own(world) == member.incarnation + 2);
    });
}

#[test]
fn a_stripped_record_is_completed_while_the_application_considers_its_node() {
    for_each_seed(3, |world| {
        let sender = cluster(world, 2, &PoolConfig::lan(1))[0];
        let slow = Some(Habit::Grants { least: SECOND / 5, most: SECOND / 5 });
        let script = Script { admit_alive: slow, ..Script::default() };
        let receiver = world.spawn_with(1, &PoolConfig::lan(1), &script)[0];
        world.run_for(SECOND * 5);
        let member = world.belief(sender, sender).unwrap();
        let stripped = Alive {
            incarnation: member.incarnation,
            node: member.name().as_bytes().into(),
            addr: Some(member.node.addr.ip.as_bytes().into()),
            port: member.addr().port(),
            versions: Some(member.node.versions.to_bytes().to_vec().into()),
            ..Alive::default()
        };
        pass_on(world, receiver, &stripped);
        world.run_until(SECOND, |world| world.state(receiver, sender).is_some());

        world.broadcast(sender, b"plain words").unwrap();
        world.run_for(SECOND * 2);

        let received: Vec<_> = world.app(receiver).messages.iter().map(|message| &*message.bytes).collect();
        assert_eq!(received, [b"plain words"]);
    });
}

/// Without gossip and periodic push/pulls, only probes pass updates on, which takes seconds.
fn without_gossip() -> PoolConfig {
    PoolConfig { gossip_interval: Duration::ZERO, push_pull_interval: Duration::ZERO, ..PoolConfig::lan(1) }
}

#[test]
fn each_member_learns_of_a_restart_from_the_node_itself() {
    for_each_seed(20, |world| {
        let nodes = world.spawn(12, &without_gossip());
        world.acquaint(&nodes);
        world.run_for(3 * SECOND);

        world.restart(nodes[11]);
        world.join(nodes[11], nodes[0]);
        world.run_for(SECOND / 10);

        for &node in &nodes[..11] {
            assert_eq!(restarts(world, node, nodes[11]), 1, "{}", world.name(node));
        }
    });
}

#[test]
fn a_node_that_left_is_listed_at_once_although_its_seed_does_not_remember_that() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 8, &PoolConfig::lan(1));
        let forgetful = PoolConfig { gossip_to_the_dead_time: SECOND, ..PoolConfig::lan(1) };
        let seed = world.spawn(1, &forgetful)[0];
        world.join(seed, nodes[0]);
        world.run_until_agreed();
        world.leave(nodes[7]);
        world.run_for(SECOND);
        world.crash(nodes[7]);
        world.run_until(20 * SECOND, |world| world.state(seed, nodes[7]).is_none());

        world.restart(nodes[7]);
        world.join(nodes[7], seed);
        world.run_for(SECOND / 20);

        assert!(world.all_see(nodes[7], State::Alive), "{}", world.describe());
    });
}

/// An announcement of `subject` that outranks its current one, from a process with this boot id.
fn outranking(world: &World, subject: HostId, boot_id: u64) -> Alive<'static> {
    let member = world.belief(subject, subject).unwrap();
    let alive = Alive {
        incarnation: member.incarnation + 5,
        node: member.name().as_bytes().into(),
        addr: Some(member.node.addr.ip.as_bytes().into()),
        port: member.addr().port(),
        meta: Some(b"outdated".as_slice().into()),
        boot_id,
        ..Alive::default()
    };
    alive.into_owned()
}

fn boot_id(world: &World, observer: HostId, subject: HostId) -> u64 {
    world.machine(observer).boot_id(world.name(subject).as_bytes()).unwrap()
}

#[test]
fn late_announcements_of_the_former_process_do_not_undo_a_restart() {
    for_each_seed(50, |world| {
        let (nodes, mut late) = after_a_restart(world);
        let (&subject, others) = nodes.split_first().unwrap();

        for _ in 0..3 {
            late.incarnation += 1;
            pass_on(world, others[1], &late);
        }
        world.run_for(3 * SECOND);

        for &other in others {
            assert_eq!(restarts(world, other, subject), 1);
            assert_eq!(world.app(other).news_of(&world.name(subject)), [News::Joined]);
            assert!(world.belief(other, subject).unwrap().incarnation > late.incarnation);
        }
    });
}

/// A pool of four, whose first member has restarted, and a late announcement of its former process.
fn after_a_restart(world: &mut World) -> (Vec<HostId>, Alive<'static>) {
    let nodes = cluster(world, 4, &PoolConfig::lan(1));
    let former = boot_id(world, nodes[0], nodes[0]);
    let unnoticed = world.isolate(nodes[0]);
    let late = outranking(world, nodes[0], former);
    for _ in 0..20 {
        world.update(nodes[0], "outdated");
    }
    world.restart(nodes[0]);
    drop(unnoticed);
    world.join(nodes[0], nodes[1]);
    world.run_for(3 * SECOND);
    (nodes, late)
}

#[test]
fn a_late_announcement_does_not_complete_its_copy_that_came_through_memberlist() {
    for_each_seed(20, |world| {
        let (nodes, late) = after_a_restart(world);

        pass_on(world, nodes[1], &Alive { boot_id: 0, ..late.clone() });
        pass_on(world, nodes[1], &late);
        world.run_for(3 * SECOND);

        assert!(nodes[1..].iter().all(|&other| restarts(world, other, nodes[0]) == 1));
        assert_eq!(world.belief(nodes[1], nodes[0]).unwrap().meta(), b"");
    });
}

#[test]
fn a_member_gets_the_full_time_to_refute_a_second_late_announcement() {
    for_each_seed(20, |world| {
        let (nodes, late) = after_a_restart(world);

        pass_on(world, nodes[1], &late);
        world.run_for(PoolConfig::lan(1).probe_timeout - Duration::from_micros(1));
        pass_on(world, nodes[1], &Alive { incarnation: late.incarnation + 5, ..late });
        world.run_for(3 * SECOND);

        assert!(nodes[1..].iter().all(|&other| restarts(world, other, nodes[0]) == 1));
    });
}

/// Restarts `subject` twice, and returns an announcement of the process in between, which no member has noticed.
fn restart_twice(world: &mut World, subject: HostId, seed: HostId) -> Alive<'static> {
    let unnoticed = world.isolate(subject);
    world.restart(subject);
    let late = outranking(world, subject, boot_id(world, subject, subject));
    for _ in 0..5 {
        world.update(subject, "outdated");
    }
    world.restart(subject);
    drop(unnoticed);
    world.join(subject, seed);
    world.run_for(3 * SECOND);
    late
}

#[test]
fn a_late_announcement_of_an_unknown_process_does_not_replace_the_running_one() {
    for_each_seed(20, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let (&subject, others) = nodes.split_first().unwrap();
        let late = restart_twice(world, subject, others[0]);

        pass_on(world, others[0], &late);
        world.run_for(3 * SECOND);

        for &other in others {
            assert_eq!(restarts(world, other, subject), 1);
            assert!(world.belief(other, subject).unwrap().incarnation > late.incarnation);
        }
    });
}

#[test]
fn a_running_process_that_was_mistaken_for_the_former_one_is_listed_again_as_soon_as_it_says_so() {
    for_each_seed(50, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let (subject, observer) = (nodes[0], nodes[1]);
        let late = restart_twice(world, subject, observer);

        let outage = world.isolate(subject);
        pass_on(world, observer, &late);
        world.run_until(SECOND, |world| boot_id(world, observer, subject) == late.boot_id);
        drop(outage);
        world.run_until(SECOND, |world| {
            world.belief(subject, subject).unwrap().incarnation > late.incarnation
        });
        world.run_for(SECOND / 4);

        assert_eq!(boot_id(world, observer, subject), boot_id(world, subject, subject));
    });
}

#[test]
fn a_running_process_that_only_others_reach_is_listed_again_although_it_keeps_changing() {
    for_each_seed(50, |world| {
        let nodes = cluster(world, 4, &PoolConfig::lan(1));
        let (subject, observer) = (nodes[0], nodes[1]);
        let late = restart_twice(world, subject, observer);
        let _cut = world.cut(observer, subject);
        let _cut_back = world.cut(subject, observer);

        pass_on(world, observer, &late);
        for round in 0..20 {
            world.run_for(SECOND / 10);
            world.update(subject, format!("round {round}"));
        }

        assert_eq!(boot_id(world, observer, subject), boot_id(world, subject, subject));
    });
}

#[test]
fn a_member_that_only_others_reach_is_not_reported_as_restarted() {
    for_each_seed(5, |world| {
        let config = PoolConfig { push_pull_interval: Duration::ZERO, ..PoolConfig::lan(1) };
        let nodes = world.spawn(5, &config);
        world.acquaint(&nodes);
        let observer = nodes[0];
        let subject = nodes[1];
        // The observer misses an announcement, and later gets a copy without the boot id.
        let missed = world.isolate(observer);
        world.update(subject, "new");
        world.run_for(2 * SECOND);
        drop(missed);
        let _cut = world.partition(&[&[observer], &[subject]]);
        let member = world.belief(nodes[2], subject).unwrap();
        let stripped = Alive {
            incarnation: member.incarnation,
            node: member.name().as_bytes().into(),
            addr: Some(member.node.addr.ip.as_bytes().into()),
            port: member.addr().port(),
            meta: Some(member.meta().into()),
            ..Alive::default()
        };
        pass_on(world, observer, &stripped);

        world.run_for(60 * SECOND);

        assert_eq!(restarts(world, observer, subject), 0);
    });
}

#[test]
#[ignore = "slow: make test-release"]
fn nine_in_ten_restarts_take_under_six_seconds_although_three_in_ten_packets_are_lost() {
    let mut config = PoolConfig::lan(1);
    config.seeds = (1..=3).map(|last| format!("10.0.0.{last}:7946")).collect();
    let progress = Progress::new(200, "seeds");
    let mut times: Vec<_> = (0..200)
        .map(|seed| {
            progress.begin(format_args!("seed {seed}"));
            let mut world = World::new(seed);
            let nodes = world.spawn(20, &config);
            world.run_until(60 * SECOND, |world| world.converged());
            world.kill(nodes[9]);
            world.run_for(20 * SECOND);
            world.set_quality(Quality::lan().with_loss(0.3));

            world.restart(nodes[9]);

            world.run_until(120 * SECOND, |world| world.converged())
        })
        .collect();

    times.sort();
    let late = times.iter().filter(|time| **time >= 6 * SECOND).count();
    println!("{late} of 200 are late; the median is {:?}, and nine in ten take {:?}", times[100], times[179]);
    assert!(late <= 20);
}
