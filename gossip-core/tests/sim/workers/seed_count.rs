//! For how many hosts the seeds stand.

use super::rolls::{Story, Then, hosts};
use super::*;

fn named(seeds: &[&str]) -> PoolConfig {
    PoolConfig { seeds: seeds.iter().map(|seed| seed.to_string()).collect(), ..hosts(0) }
}

#[test]
fn equal_entries_are_one_host_even_if_they_do_not_resolve() {
    for_each_seed(3, |world| {
        (1..=2).for_each(|host| world.set_host_records(&format!("web{host}"), &[ip(host)]));
        let mut story = Story::new(world, &named(&["web1", "web2", "web3", "WEB3.", "web3:7946"]));

        let workers = story.play("start 12");

        story.assert(&workers, Then::Starts, "two of three");
    });
}

#[test]
fn each_address_of_each_name_is_a_host() {
    for_each_seed(3, |world| {
        world.set_host_records("readers", &[ip(1), ip(2)]);
        world.set_host_records("writers", &[ip(3), ip(4), ip(5)]);
        let mut story = Story::new(world, &named(&["readers", "writers"]));

        let workers = story.play("start 13");
        story.assert(&workers, Then::Waits, "two of five");
        story.play("start 4");

        story.assert(&workers, Then::Starts, "three of five");
    });
}

#[test]
fn hosts_that_list_only_each_other_count_themselves_once_they_have_run_together() {
    for_each_seed(5, |world| {
        let spawn = |world: &mut World, own: u8| {
            let seeds = (1..=3).filter(|host| *host != own).map(|host| ip(host).to_string()).collect();
            world.spawn_workers(ip(own), 1, &PoolConfig { seeds, ..hosts(0) })[0]
        };
        let mut all = vec![spawn(world, 1), spawn(world, 2)];
        world.run_for(SECOND * 15);
        assert!(why(world, all[0]).contains("this host is missing from its own seeds"));
        all.push(spawn(world, 3));
        world.run_until(SECOND * 15, |world| are_ready(world, &all));
        put(world, all[0], "early");
        all.iter().for_each(|&node| world.power_off(node));

        let two = [spawn(world, 1), spawn(world, 2)];

        world.run_until(READY_TIMEOUT + SECOND * 2, |world| are_ready(world, &two));
    });
}
