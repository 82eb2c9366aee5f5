//! Workers that lack CPU time.

use std::time::Duration;

use gossip_core::State;
use gossip_core::sim::World;

use super::fleet::{Fleet, SECOND};
use super::processors::Processors;
use crate::for_each_seed;

/// All workers share `cores`. However slow they are, each opens about as many connections as with CPU time to spare.
fn start(world: &mut World, hosts: usize, per_host: usize, cores: f64) {
    let mut fleet = Fleet::new(world, hosts, per_host);
    (fleet.processors, fleet.patience) = (Some(Processors::new(cores)), 120 * SECOND);

    fleet.cold_start();

    let (sent, size, most) = (fleet.sent(), fleet.size() as f64, fleet.take_most_connections());
    println!("starved | {size} | {cores} | {:?} | {sent:.0?} | {most}", fleet.world.now());
    assert!(sent.connections / size <= 2.0 * (2 * (hosts + per_host) + 20) as f64, "{sent:?}");
    assert!(most <= 256, "a worker had {most} connections");
    assert_eq!(fleet.world.false_alarms(), 0);
}

#[test]
#[ignore = "slow"]
fn workers_with_a_tenth_of_a_core_finish_their_cold_start() {
    for_each_seed(3, |world| start(world, 8, 4, 0.1));
}

#[test]
#[ignore = "make test-release"]
fn many_workers_with_half_a_core_finish_their_cold_start() {
    for_each_seed(1, |world| start(world, 15, 8, 0.5));
}

/// Their responses take longer than `tcp_timeout`.
#[test]
#[ignore = "make test-release"]
fn many_workers_with_a_quarter_of_a_core_finish_their_cold_start() {
    for_each_seed(1, |world| start(world, 15, 8, 0.25));
}

/// Pauses all workers, and then lets them run.
fn pause_all(fleet: &mut Fleet<'_>, pause: Duration, calm: Duration) {
    fleet.ids().into_iter().for_each(|id| fleet.world.pause(id));
    fleet.run_for(pause);
    fleet.ids().into_iter().for_each(|id| fleet.world.resume(id));
    fleet.run_for(calm);
}

/// Pauses all workers for a second at a time, which makes them overloaded.
fn stutter(fleet: &mut Fleet<'_>, times: u32) {
    (0..times).for_each(|_| pause_all(fleet, SECOND, SECOND));
}

/// Makes the timers of all workers slightly late, for a second.
fn jitter(fleet: &mut Fleet<'_>) {
    (0..5).for_each(|_| pause_all(fleet, SECOND / 10, SECOND / 10));
}

/// Freezes a worker for good, and calls `step` until all others have declared it dead. Returns how long that took.
fn time_to_notice_a_frozen_worker(fleet: &mut Fleet<'_>, step: impl Fn(&mut Fleet<'_>)) -> Duration {
    let (frozen, begun) = (fleet.workers.pop().unwrap().id, fleet.world.now());
    fleet.world.pause(frozen);
    let is_listed = |fleet: &Fleet<'_>| {
        fleet.workers.iter().any(|it| fleet.world.state(it.id, frozen).is_some_and(State::is_live))
    };
    while is_listed(fleet) && fleet.world.now().since(begun) < 200 * SECOND {
        step(fleet);
    }
    fleet.world.now().since(begun)
}

#[test]
#[ignore = "slow"]
fn overloaded_workers_still_notice_a_failure_and_are_quick_again_afterwards() {
    for_each_seed(3, |world| {
        let mut fleet = Fleet::new(world, 5, 4);
        fleet.cold_start();
        stutter(&mut fleet, 5);

        let while_overloaded = time_to_notice_a_frozen_worker(&mut fleet, |fleet| stutter(fleet, 1));
        fleet.run_for(30 * SECOND);
        let afterwards = time_to_notice_a_frozen_worker(&mut fleet, |fleet| fleet.run_for(SECOND / 10));

        assert!(while_overloaded < 60 * SECOND, "{while_overloaded:?}");
        assert!(afterwards < 20 * SECOND, "{afterwards:?}");
    });
}

#[test]
#[ignore = "slow"]
fn workers_that_have_recovered_notice_a_failure_in_the_usual_time() {
    for_each_seed(3, |world| {
        let mut fleet = Fleet::new(world, 5, 4);
        fleet.cold_start();
        // The first case is a real overload that has ended. In the second, one old pause precedes two short ones.
        for (pauses, calm) in [([3, 3, 3, 3].as_slice(), [1, 1, 1, 10].as_slice()), (&[8, 1, 1], &[40, 1, 0])]
        {
            for (pause, calm) in pauses.iter().zip(calm) {
                pause_all(&mut fleet, *pause * SECOND, *calm * SECOND);
            }

            let took = time_to_notice_a_frozen_worker(&mut fleet, |fleet| fleet.run_for(SECOND / 10));

            assert!(took < 20 * SECOND, "{took:?} after the pauses {pauses:?}");
        }
    });
}

#[test]
#[ignore = "slow"]
fn slightly_late_timers_prolong_a_starvation_only_for_a_while_and_begin_none() {
    for_each_seed(3, |world| {
        let mut fleet = Fleet::new(world, 5, 4);
        fleet.cold_start();
        (0..20).for_each(|_| jitter(&mut fleet));
        let healthy = time_to_notice_a_frozen_worker(&mut fleet, jitter);

        (0..4).for_each(|_| pause_all(&mut fleet, 3 * SECOND, SECOND));
        let prolonged = time_to_notice_a_frozen_worker(&mut fleet, jitter);
        let afterwards = time_to_notice_a_frozen_worker(&mut fleet, jitter);

        assert!(healthy < 15 * SECOND, "{healthy:?}");
        assert!((20 * SECOND..50 * SECOND).contains(&prolonged), "{prolonged:?}");
        assert!(afterwards < 15 * SECOND, "{afterwards:?}");
    });
}
