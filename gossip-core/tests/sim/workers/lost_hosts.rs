//! A seed host whose workers have all died.

use gossip_core::{Key, Keyring, Migration, MigrationOptions, MigrationReport, Outcome};

use super::*;

fn lost(world: &World, node: HostId) -> u64 {
    world.machine(node).stats().members_lost
}

fn warnings(text: &str) -> Vec<String> {
    capture::take("WARN").into_iter().filter(|line| line.contains(text)).collect()
}

fn keyed() -> PoolConfig {
    PoolConfig { keyring: Keyring::new([], Key::new(&[1; 16]).ok()).unwrap(), ..seeded(2) }
}

/// Kills the workers of host 2, and returns those of both hosts.
fn crash_second_host(world: &mut World) -> [Vec<HostId>; 2] {
    let [a, b] = two_hosts(world, &keyed());
    capture::begin();
    b.iter().for_each(|&node| world.kill(node));
    world.run_for(SECOND * 150);
    [a, b]
}

fn rotate(world: &mut World, node: HostId) -> MigrationReport {
    migrate(world, node, Migration::Key(Key::new(&[2; 16]).unwrap()))
}

fn migrate(world: &mut World, node: HostId, to: Migration) -> MigrationReport {
    let task = world.task(node, |machine, now| machine.migrate(now, to, MigrationOptions::default(), None));
    world.run_until(SECOND * 30, |world| world.outcome(node, task).is_some());
    let Some(Outcome::Migrated(report)) = world.outcome(node, task) else { panic!("no report") };
    (**report).clone()
}

#[test]
fn it_is_named_once_and_blocks_a_rotation_until_it_returns() {
    for_each_seed(5, |world| {
        let [a, _] = crash_second_host(world);

        let lines = warnings("a seed host is lost");
        assert!(lines.len() == a.len() && lines[0].contains("host=10.5.0.2"), "{lines:?}");
        assert_eq!((lost(world, a[0]), rotate(world, a[0]).missing.len()), (2, 2));

        start(world, 2, 1, &keyed());
        world.run_until(SECOND * 4, |world| a.iter().all(|&node| lost(world, node) == 0));
        assert!(rotate(world, a[0]).is_complete());
    });
}

#[test]
fn new_workers_inherit_the_loss_until_it_is_forgotten() {
    for_each_seed(5, |world| {
        let [mut a, b] = crash_second_host(world);
        capture::begin();
        for _ in 0..2 {
            let new = start(world, 1, 2, &keyed());
            stop(world, &std::mem::replace(&mut a, new));
            world.run_for(SECOND * 20);
        }
        assert_eq!((lost(world, a[0]), rotate(world, a[1]).missing.len()), (2, 2));
        assert_eq!(warnings("a seed host is lost").len(), 4, "one for each new worker");

        for node in b {
            let name = world.name(node);
            world.command(a[0], |machine, now| machine.forget(now, &name)).unwrap();
        }
        world.run_for(SECOND * 2);
        a.extend(start(world, 1, 1, &keyed()));
        assert!(a.iter().all(|&node| lost(world, node) == 0));
    });
}

#[test]
fn a_rotation_names_a_seed_host_that_has_stopped() {
    for_each_seed(3, |world| {
        let [a, b] = two_hosts(world, &keyed());
        stop(world, &b);
        capture::begin();

        assert!(rotate(world, a[0]).is_complete());

        assert!(warnings("will miss this migration").concat().contains("10.5.0.2"));
    });
}

#[test]
fn a_pod_stays_lost_while_the_name_server_fails_but_not_once_it_is_replaced() {
    for_each_seed(5, |world| {
        let config = PoolConfig { seeds: vec!["pods".into()], ..seeded(0) };
        let pods = [1, 2, 3].map(|host| world.spawn_workers(ip(host), 1, &config)[0]);
        world.set_dns("pods", &pods);
        world.run_for(SECOND * 15);
        capture::begin();

        world.kill(pods[2]);
        world.set_dns("pods", &[]);
        world.run_for(SECOND * 15);
        assert_eq!(lost(world, pods[0]), 1);
        world.set_dns("pods", &pods);
        world.run_for(SECOND * 20);
        world.set_dns("pods", &pods[..2]);

        world.run_until(SECOND * 6, |world| lost(world, pods[0]) + lost(world, pods[1]) == 0);
        world.run_for(SECOND * 60);
        assert_eq!(warnings("a seed host is lost"), [""; 0]);
    });
}

#[test]
fn a_restart_a_killed_script_and_a_stop_just_after_a_kill_cause_no_alert() {
    for_each_seed(5, |world| {
        let [a, b] = two_hosts(world, &seeded(2));
        let script = start(world, 9, 1, &seeded(2))[0];
        world.run_for(SECOND * 5);
        capture::begin();

        [script, b[0], b[1]].into_iter().for_each(|node| world.kill(node));
        world.run_for(SECOND * 4);
        let b = start(world, 2, 2, &seeded(2));
        world.run_for(SECOND * 15);
        world.kill(b[0]);
        world.run_for(SECOND);
        stop(world, &b[1..]);
        world.run_for(SECOND * 30);

        assert_eq!((lost(world, a[0]), warnings("a seed host is lost")), (0, Vec::new()));
    });
}

#[test]
fn the_proof_outlasts_a_reload_and_a_script_on_the_lost_host() {
    for_each_seed(3, |world| {
        let [a, _] = crash_second_host(world);
        let script = world.spawn(1, &PoolConfig { seeds: vec!["10.5.0.1:7946".into()], ..keyed() })[0];
        world.restart_at(script, (ip(2), 30_000).into());
        assert_eq!(wait(world, script, SECOND * 5), Readiness::Joined);
        let heir = start(world, 1, 1, &keyed())[0];
        stop(world, &[script, a[0], a[1]]);
        world.run_for(SECOND * 5);

        let report = migrate(world, heir, Migration::Key(Key::new(&[2; 16]).unwrap().without_crashed()));

        assert!(report.is_complete() && report.lost.len() == 2, "{report}");
    });
}
