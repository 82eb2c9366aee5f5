//! The log names the members that die and return.

use std::time::Duration;

use gossip_core::PoolConfig;
use gossip_core::sim::{HostId, World};

use crate::capture;

const MINUTE: Duration = Duration::from_secs(60);

fn pool(size: usize) -> (World, Vec<HostId>) {
    let mut world = World::new(1);
    let hosts = world.spawn(size, &PoolConfig::lan(1));
    world.join_all(&hosts);
    world.run_until_agreed();
    capture::begin();
    (world, hosts)
}

#[test]
fn each_member_logs_a_death_and_a_return_once_but_no_leave() {
    let (mut world, hosts) = pool(4);
    let name = world.name(hosts[2]).to_string();
    world.leave(hosts[3]);
    world.run_for(MINUTE);
    assert_eq!(capture::take("INFO member is"), [""; 0]);

    world.crash(hosts[3]);
    world.kill(hosts[2]);
    world.run_for(MINUTE * 3);
    assert_eq!(capture::take(&format!("INFO member is dead member={name} ")).len(), 2);

    world.restart(hosts[2]);
    world.join(hosts[2], hosts[0]);
    world.run_for(MINUTE);
    assert_eq!(capture::take(&format!("INFO member is back member={name} ")).len(), 2);
}

#[test]
fn a_wave_of_deaths_is_summarised_and_none_is_left_out() {
    let (mut world, hosts) = pool(41);

    let _cut = world.isolate(hosts[0]);
    hosts[1..].iter().for_each(|host| world.crash(*host));
    world.run_for(MINUTE * 5);

    let lines = capture::take("INFO");
    let named = lines.iter().filter(|line| line.starts_with("INFO member is dead")).count();
    let summaries = lines.iter().filter_map(|line| line.strip_prefix("INFO more members are dead count="));
    let others: usize = summaries.map(|rest| rest.split(' ').next().unwrap().parse::<usize>().unwrap()).sum();
    assert!(named <= 20 && named + others == 40, "{lines:#?}");
}

#[test]
fn a_node_that_was_declared_dead_warns() {
    let (mut world, hosts) = pool(3);
    world.run_for(MINUTE);

    world.pause(hosts[0]);
    world.run_for(MINUTE);
    world.resume(hosts[0]);
    world.run_for(MINUTE);

    assert_eq!(capture::take("WARN other members had declared this node dead").len(), 1);
}
