//! One action on one host ends the wait of all hosts, and the reason of a waiting node names that action.

use super::rolls::{Story, Then, hosts, pods};
use super::*;

/// Runs `gossip forget --accept-loss` on a host.
fn accept_loss(world: &mut World, host: u8, config: &PoolConfig) {
    let command = world.spawn_command(ip(host), config);
    world.run_for(SECOND * 3);
    let clock = world.clock(command);
    world.command(command, |machine, now| machine.accept_loss(now, clock)).unwrap();
    world.run_until(SECOND * 5, |world| !world.machine(command).is_spreading_roll());
    stop(world, &[command]);
}

const LAST_IS_GONE: &str = "start 123, stop 1, stop 2, off 3";

#[test]
fn the_command_ends_the_wait_of_all_running_hosts_from_any_host() {
    for (config, up, host) in [
        (hosts(3), "start 12", 1),
        (hosts(3), "start 1", 1),
        (pods(0), "start 12", 2),
        (hosts(3), "start 12", 4),
    ] {
        for_each_seed(5, |world| {
            let mut story = Story::new(world, &config);
            let workers = story.play(&format!("{LAST_IS_GONE}, {up}"));
            assert!(
                why(world, workers[0]).contains("run `gossip forget --app NAME --accept-loss` on one host")
            );

            let map_file = if host == 4 { String::new() } else { config.map_file.clone() };
            accept_loss(world, host, &PoolConfig { map_file, ..config.clone() });

            world.run_until(SECOND * 3, |world| are_ready(world, &workers));
        });
    }
}

#[test]
fn the_command_works_on_the_files_alone_and_only_for_the_next_start() {
    for_each_seed(5, |world| {
        let mut story = Story::new(world, &hosts(3));
        story.play(LAST_IS_GONE);
        accept_loss(story.world, 1, &hosts(3));
        story.world.run_for(SECOND * 600);

        let workers = story.play("start 1, start 2");
        assert!(are_ready(story.world, &workers));

        let workers = story.play("stop 1, stop 2, start 1");
        assert!(why(world, workers[0]).contains("10.5.0.2"));
    });
}

#[test]
fn a_command_that_has_released_another_host_leaves_no_waiver_on_its_own() {
    for_each_seed(5, |world| {
        let mut story = Story::new(world, &hosts(3));
        let released = story.play(&format!("{LAST_IS_GONE}, start 2"));
        accept_loss(story.world, 1, &hosts(3));
        story.world.run_until(SECOND * 3, |world| are_ready(world, &released));

        let workers = story.play("stop 2, start 1");

        story.assert(&workers, Then::Waits, "host 2 has run last");
    });
}

#[test]
fn a_stored_waiver_ends_when_a_waiting_host_shows_that_the_pool_has_run_since() {
    for_each_seed(5, |world| {
        let mut story = Story::new(world, &hosts(3));
        story.play(LAST_IS_GONE);
        accept_loss(story.world, 1, &hosts(3));

        let workers = story.play("start 23, stop 2, stop 3, start 2, start 1");

        story.assert(&workers, Then::Waits, "host 3 has run last");
        story.play("start 3");
        story.assert(&workers, Then::Starts, "host 3 is back");
    });
}

#[test]
fn the_command_leaves_the_protection_of_a_healthy_pool() {
    for_each_seed(5, |world| {
        let mut story = Story::new(world, &hosts(3));
        story.play("start 123");

        accept_loss(story.world, 1, &hosts(3));

        let workers = story.play("off 123, start 1");
        assert!(!world.is_ready(workers[0]));
    });
}

#[test]
fn min_hosts_1_on_one_host_works_while_another_one_waits() {
    for_each_seed(5, |world| {
        let mut story = Story::new(world, &hosts(3));
        let mut workers = story.play(&format!("{LAST_IS_GONE}, start 2"));

        workers.extend(world.spawn_workers(ip(1), 2, &PoolConfig { min_hosts: 1, ..hosts(3) }));

        world.run_until(READY_TIMEOUT + SECOND * 3, |world| are_ready(world, &workers));
    });
}

#[test]
fn an_explicit_min_hosts_still_holds_the_start_and_the_reason_says_so() {
    for_each_seed(3, |world| {
        let config = PoolConfig { min_hosts: 2, ..hosts(3) };
        let workers = Story::new(world, &config).play(&format!("{LAST_IS_GONE}, start 1"));

        accept_loss(world, 1, &config);

        world.run_for(SECOND * 15);
        let why = why(world, workers[0]);
        assert!(why.starts_with("min_hosts needs 1 more") && why.contains("does not override it"), "{why}");
    });
}

#[test]
fn the_reason_uses_the_names_in_the_seeds_and_blames_no_setting() {
    for_each_seed(1, |world| {
        (1..=3).for_each(|host| world.set_host_records(&format!("web{host}"), &[ip(host)]));
        let config = PoolConfig { seeds: ["web1", "web2", "web3"].map(String::from).into(), ..hosts(0) };

        let workers = Story::new(world, &config).play(&format!("{LAST_IS_GONE}, start 12"));

        assert_eq!(
            why(world, workers[0]),
            "it waits for web3 (10.5.0.3), which kept running after this host had stopped, and may have newer writes; \
             start the missing hosts; to do without them and without their last writes, run `gossip forget --app NAME \
             --accept-loss` on one host, or restart the workers of one host once with GOSSIP_MIN_HOSTS=1"
        );
    });
}

#[test]
fn a_first_deployment_can_start_one_host_at_a_time() {
    for_each_seed(3, |world| {
        let mut story = Story::new(world, &hosts(3));
        let first = story.play("start 1");
        let why = why(story.world, first[0]);
        assert!(why.contains("first deployment") && why.contains("one host at a time"), "{why}");

        accept_loss(story.world, 1, &hosts(3));

        story.play("start 2, start 3");
        assert!(are_ready(story.world, &story.running.concat()));
    });
}
