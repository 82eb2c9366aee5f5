//! Scenarios in the simulator. They are one program, because linking one for each file takes longer than running them.

mod calls;
#[path = "../pair/capture.rs"]
mod capture;
mod changes;
mod chaos;
mod come_back;
mod commands;
mod crashes;
mod crowd;
mod cut_off;
mod declared_dead;
mod determinism;
mod doctor;
mod explain;
mod failure;
mod forget;
mod heal;
mod join;
mod large_pools;
mod leave;
mod lifeguard;
mod lifeguard_table;
mod manual_migration;
mod map;
mod metrics;
mod migrate;
mod namesake;
mod network;
mod newcomers;
mod outbox;
mod partition;
mod pause;
mod ports;
mod ready;
mod relay;
mod relay_table;
mod reliable;
mod restart;
mod returns;
mod reused_address;
mod services;
mod sites;
mod slow;
mod takeover;
mod tunnels;
mod without_tcp;
mod workers;

use std::cell::Cell;

use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::sim::HostId;
use gossip_core::sim::seed;
use gossip_core::sim::world::World;
use gossip_testing::Progress;

/// [`seed::for_each_seed`], which also reports the progress of a long test.
#[track_caller]
pub(crate) fn for_each_seed(count: u64, scenario: impl Fn(&mut World)) {
    let seeds = seed::seeds(count);
    let progress = Progress::new(seeds.end - seeds.start, "seeds");
    let next = Cell::new(seeds.start);
    seed::for_each_seed(count, |world| {
        progress.begin(format_args!("seed {}", next.replace(next.get() + 1)));
        scenario(world);
    });
}

/// A pool whose members know each other.
pub(crate) fn cluster(world: &mut World, count: usize, config: &PoolConfig) -> Vec<HostId> {
    let nodes = world.spawn(count, config);
    world.join_all(&nodes);
    world.run_until_agreed();
    nodes
}
