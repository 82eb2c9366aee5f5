//! The rules that a host adds to its machine: broadcasts that wait for room, added seeds, and timeouts.

use std::time::Duration;

use gossip_core::internal::pool::machine::Task;
use gossip_core::sim::{BroadcastId, HostId, World};
use gossip_core::{CommandError, ExchangeError, Outcome, PoolConfig, State, Step};

use crate::{cluster, for_each_seed};

const SECOND: Duration = Duration::from_secs(1);

fn numbered(number: u8) -> [u8; 1000] {
    [number; 1000]
}

/// Two members, of which the first has a full queue of broadcasts.
fn full_queue(world: &mut World) -> [HostId; 2] {
    let nodes = cluster(world, 2, &PoolConfig { broadcast_queue_depth: 4, ..PoolConfig::lan(1) });
    while world.broadcast(nodes[0], &numbered(0)).is_ok() {}
    [nodes[0], nodes[1]]
}

fn wait_for_room(world: &mut World, from: HostId, number: u8, timeout: Duration) -> BroadcastId {
    world.broadcast_within(from, b"", &numbered(number), timeout).unwrap().expect("the queue is full")
}

/// The numbers other than 0 that `host` has received, in the order in which they were sent.
fn received(world: &World, host: HostId) -> Vec<u8> {
    let mut messages = world.app(host).messages.clone();
    messages.sort_by_key(|message| message.origin.as_ref().unwrap().sequence);
    messages.iter().map(|message| message.bytes[0]).filter(|number| *number != 0).collect()
}

#[test]
fn broadcasts_wait_for_room_in_order_and_up_to_a_limit() {
    for_each_seed(2, |world| {
        let [a, b] = full_queue(world);

        let waiting = [1, 2, 3, 4].map(|number| wait_for_room(world, a, number, 60 * SECOND));
        let fifth = world.broadcast_within(a, b"", &numbered(5), 60 * SECOND);
        world.cancel_broadcast(a, waiting[1]);
        world.run_for(30 * SECOND);

        assert!(matches!(fifth, Err(CommandError::QueueFull { limit: 4 })), "{fifth:?}");
        let results = waiting.map(|id| world.broadcast_result(a, id).map(Result::is_ok));
        assert_eq!(results, [Some(true), None, Some(true), Some(true)]);
        assert_eq!(received(world, b), [1, 3, 4]);
    });
}

#[test]
fn a_broadcast_stops_waiting_at_its_own_deadline() {
    for_each_seed(2, |world| {
        let [a, b] = full_queue(world);

        let patient = wait_for_room(world, a, 1, 60 * SECOND);
        let hasty = wait_for_room(world, a, 2, Duration::from_nanos(1));
        world.run_for(Duration::from_millis(2));

        assert!(matches!(world.broadcast_result(a, hasty), Some(Err(CommandError::QueueFull { .. }))));
        world.run_for(30 * SECOND);
        assert!(matches!(world.broadcast_result(a, patient), Some(Ok(()))));
        assert_eq!(received(world, b), [1]);
    });
}

#[test]
fn a_leave_fails_the_broadcasts_that_still_wait() {
    for_each_seed(1, |world| {
        let [a, _] = full_queue(world);
        let waiting = wait_for_room(world, a, 1, 60 * SECOND);

        world.leave(a);

        assert!(matches!(world.broadcast_result(a, waiting), Some(Err(CommandError::HasLeft))));
    });
}

#[test]
fn added_seeds_are_reported_once_and_tried_until_they_respond() {
    for_each_seed(2, |world| {
        let nodes = world.spawn(3, &PoolConfig::lan(1));
        let address = world.addr(nodes[1]);

        world.add_seeds(nodes[0], &[address.to_string(), "late".to_owned()]).unwrap();
        world.run_until(SECOND, |world| !world.seeds_tried(nodes[0]).is_empty());
        world.set_dns("late", &[nodes[2]]);
        world.run_until(120 * SECOND, World::converged);

        let [tried] = world.seeds_tried(nodes[0]) else { panic!("one report is expected") };
        assert_eq!(tried.reached, [address]);
        assert!(tried.failed.iter().map(|failed| &failed.seed).eq(["late"]));
    });
}

#[test]
fn of_added_seeds_and_a_leave_the_later_one_wins() {
    for_each_seed(2, |world| {
        let nodes = world.spawn(2, &PoolConfig::lan(1));
        world.set_dns("seed", &[nodes[1]]);

        world.add_seeds(nodes[0], &["seed"]).unwrap();
        world.leave(nodes[0]);
        world.run_for(60 * SECOND);
        assert!(world.machine(nodes[0]).has_left());
        assert_eq!(world.state(nodes[1], nodes[0]), None);
        assert_eq!(world.seeds_tried(nodes[0])[0].failed[0].seed, "seed");

        world.add_seeds(nodes[0], &["unknown"]).unwrap();
        world.run_until(60 * SECOND, |world| world.state(nodes[1], nodes[0]) == Some(State::Alive));
    });
}

#[test]
fn the_label_can_change_after_many_seeds_were_added() {
    for_each_seed(1, |world| {
        let host = world.spawn(1, &PoolConfig { seeds: vec!["first".into()], ..PoolConfig::lan(1) })[0];
        let seeds: Vec<_> = (0..64).map(|number| format!("seed{number}")).collect();
        world.add_seeds(host, &seeds).unwrap();
        world.run_for(SECOND);

        assert_eq!(world.machine(host).config().seeds.len(), 65);
        assert_eq!(world.relabel(host, Step::Accept, "blue".into()), Ok(()));
    });
}

#[test]
fn a_join_that_has_timed_out_merges_nothing_later() {
    for_each_seed(2, |world| {
        let nodes = world.spawn(2, &PoolConfig::lan(1));
        let seeds = vec![world.target(nodes[1])];
        world.pause(nodes[1]);

        let join = world.task(nodes[0], |machine, now| machine.join(now, seeds, Some(SECOND)));
        world.run_for(2 * SECOND);

        let Some(Outcome::Join(report)) = world.outcome(nodes[0], join) else { panic!("it has not ended") };
        assert_eq!(report.failed, [(world.addr(nodes[1]), ExchangeError::Timeout)]);
        assert_eq!(world.machine(nodes[0]).outstanding(), 0);
    });
}

#[test]
fn a_pause_does_not_make_a_join_overdue() {
    for pause in [40, 4000] {
        for_each_seed(1, |world| {
            let nodes = world.spawn(2, &PoolConfig::lan(1));
            let join = world.join(nodes[0], nodes[1]);

            world.pause(nodes[0]);
            world.run_for(pause * SECOND);
            world.resume(nodes[0]);
            world.run_for(Duration::from_micros(100));

            world.run_until(60 * SECOND, |world| world.outcome(nodes[0], join).is_some());
        });
    }
}

#[test]
fn a_command_may_take_as_long_as_its_timeout() {
    for_each_seed(1, |world| {
        let nodes = world.spawn(2, &PoolConfig::lan(1));
        let to = world.target(nodes[1]);
        world.pause(nodes[1]);

        let tasks = [Task::Ping(to.clone()), Task::Send(to, "hello".into())]
            .map(|task| world.begin_task(nodes[0], task, Some(1000 * SECOND)).unwrap());
        for _ in 0..101 {
            world.run_for(10 * SECOND);
        }

        assert!(tasks.iter().all(|task| world.outcome(nodes[0], *task).is_some()));
    });
}
