//! What the events in the life of a pool cost all its workers together, without the idle traffic.

use std::time::Duration;

use gossip_core::Time;
use gossip_core::sim::World;

use super::fleet::{Cost, Fleet, SECOND};
use crate::for_each_seed;

/// Repetitions of an event are this far apart.
const PAUSE: Duration = Duration::from_secs(2);

/// The cost of an event is counted for this long. Updates travel with probes for up to 8 s.
const AFTERMATH: Duration = Duration::from_secs(10);

/// With 1,024 file descriptors, that leaves the program a quarter, and the node 40 for its sockets and files.
const CONNECTIONS_MAX: usize = 728;

pub(super) struct Meter<'w> {
    pub(super) fleet: Fleet<'w>,
    /// The traffic of one second.
    pub(super) idle: Cost,
}

impl<'w> Meter<'w> {
    /// Fills the map of a pool that has started, and measures its idle traffic.
    pub(super) fn new(mut fleet: Fleet<'w>, entries: usize) -> Self {
        let writer = fleet.any();
        for _ in 0..entries {
            fleet.write(writer);
        }
        fleet.agree();
        fleet.run_for(20 * SECOND);
        // In a pool of a thousand, the gossip about the cold start lasts longer.
        while fleet.workers.iter().any(|worker| fleet.world.machine(worker.id).stats().broadcasts_queued > 0)
        {
            assert!(fleet.world.now() < Time::ZERO + 600 * SECOND, "the gossip doesn't end");
            fleet.run_for(5 * SECOND);
        }
        let before = fleet.sent();
        fleet.run_for(15 * SECOND);
        Self { idle: fleet.sent().minus(before).times(1.0 / 15.0), fleet }
    }

    /// The mean cost of an event.
    fn measure(&mut self, count: u32, mut event: impl FnMut(&mut Fleet<'_>)) -> Cost {
        let fleet = &mut self.fleet;
        let (before, begun) = (fleet.sent(), fleet.world.now());
        for _ in 0..count {
            event(fleet);
            fleet.run_for(PAUSE);
        }
        fleet.run_for(AFTERMATH - PAUSE);
        // The pool may have grown or shrunk.
        let members = fleet.workers.len() as f64 / fleet.size() as f64;
        let idle = self.idle.times(fleet.world.now().since(begun).as_secs_f64() * members);
        let cost = fleet.sent().minus(before).minus(idle).times(1.0 / f64::from(count));
        fleet.agree();
        cost
    }

    pub(super) fn start(&mut self) -> Cost {
        self.measure(3, |fleet| _ = fleet.start_anywhere())
    }

    pub(super) fn leave(&mut self) -> Cost {
        self.measure(3, |fleet| {
            let worker = fleet.any();
            fleet.leave(worker);
        })
    }

    pub(super) fn kill(&mut self) -> Cost {
        self.measure(1, |fleet| {
            let worker = fleet.any();
            fleet.kill(worker);
        })
    }

    pub(super) fn write(&mut self) -> Cost {
        self.measure(4, |fleet| {
            let worker = fleet.any();
            fleet.write(worker);
        })
    }

    pub(super) fn update(&mut self) -> Cost {
        self.measure(1, |fleet| fleet.update())
    }
}

fn check_events(world: &mut World, hosts: usize, per_host: usize) {
    let mut fleet = Fleet::new(world, hosts, per_host);
    let (size, connections) = (fleet.size() as f64, (2 * (hosts + per_host) + 20) as f64);
    fleet.cold_start();
    assert!(fleet.sent().connections <= 1.25 * size * connections, "a cold start: {:?}", fleet.sent());
    let mut meter = Meter::new(fleet, 10);

    let (start, leave, write, kill) = (meter.start(), meter.leave(), meter.write(), meter.kill());

    assert!(start.connections <= connections && start.datagrams <= 10.0 * size, "a start: {start:?}");
    assert!(leave.datagrams <= 5.0 * size, "a leave: {leave:?}");
    assert!(write.datagrams <= 4.0 * size, "a write: {write:?}");
    assert!(kill.datagrams <= 13.0 * size, "a kill: {kill:?}");

    let (leaver, fleet) = (meter.fleet.any(), &mut meter.fleet);
    let before = fleet.world.traffic(leaver).streams;
    fleet.leave(leaver);
    fleet.run_until(Fleet::is_steady);
    assert!(fleet.world.traffic(leaver).streams - before <= 2, "one member is enough to confirm the map");
}

#[test]
#[ignore = "slow"]
fn an_event_costs_a_few_datagrams_for_each_member_and_connections_only_for_each_host() {
    for_each_seed(3, |world| check_events(world, 8, 4));
}

#[test]
#[ignore = "make test-release"]
fn an_event_costs_no_more_for_each_member_of_a_larger_pool() {
    for_each_seed(1, |world| check_events(world, 15, 8));
}

/// Prints the figures of `bench/capacity.md` for the pools in `GOSSIP_FLEETS`, such as `8x4,15x8`: hosts, and workers on each.
/// With `GOSSIP_FLEET_TUNED`, the rules for large pools are off.
#[test]
#[ignore = "a measurement: bench.py capacity"]
fn table() {
    for shape in std::env::var("GOSSIP_FLEETS").as_deref().unwrap_or("8x4").split(',') {
        let (hosts, per_host) = shape.split_once('x').expect("a shape such as 8x4");
        let mut world = World::new(1);
        let mut fleet = Fleet::new(&mut world, hosts.parse().unwrap(), per_host.parse().unwrap());
        if std::env::var_os("GOSSIP_FLEET_TUNED").is_some() {
            fleet.tune_gossip();
        }
        let print = |event: &str, Cost { datagrams, connections, bytes }, fleet: &mut Fleet<'_>| {
            // Periodic push/pulls make the idle traffic a little uneven.
            let (connections, bytes, most) =
                (f64::max(connections, 0.0), f64::max(bytes, 0.0), fleet.take_most_connections());
            eprintln!("{shape}: {event} has ended at {:?}", fleet.world.now());
            assert!(
                most <= CONNECTIONS_MAX || std::env::var_os("GOSSIP_FLEET_TUNED").is_some(),
                "{event}: {most}"
            );
            println!("cost | {shape} | {event} | {datagrams:.0} | {connections:.0} | {bytes:.0} | {most}");
        };

        fleet.cold_start();
        print("a cold start", fleet.sent(), &mut fleet);
        let mut meter = Meter::new(fleet, 200);
        meter.fleet.take_most_connections();
        print("an idle second", meter.idle, &mut meter.fleet);
        print("one start", meter.start(), &mut meter.fleet);
        print("one leave", meter.leave(), &mut meter.fleet);
        print("one write", meter.write(), &mut meter.fleet);
        print("one kill", meter.kill(), &mut meter.fleet);
        print("an update", meter.update(), &mut meter.fleet);
    }
}
