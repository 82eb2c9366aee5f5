//! Pools of more than 16 workers, whose members don't repeat news that everyone has.

mod costs;
mod delays;
mod fleet;
mod processors;

use gossip_core::sim::World;

use self::fleet::{Fleet, SECOND};
use self::processors::Processors;

#[test]
#[ignore = "tmp"]
fn starved() {
    for cores in std::env::var("CORES").unwrap().split(',') {
        let mut world = World::new(1);
        let mut fleet = Fleet::new(&mut world, 15, 8);
        fleet.processors = Some(Processors::new(cores.parse().unwrap()));
        fleet.patience = 300 * SECOND;
        fleet.cold_start();
        println!("{cores}: {:?} {:?} {} false {}", fleet.world.now(), fleet.sent(), fleet.take_most_connections(), fleet.world.false_alarms());
    }
}
