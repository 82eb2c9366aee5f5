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

fn missing(world: &World, node: HostId) -> u64 {
    world.machine(node).stats().hosts_missing
}

fn begin_rotation(
    world: &mut World,
    node: HostId,
    timeout: Duration,
) -> impl Fn(&World) -> Option<bool> + use<> {
    let (to, options) = (Migration::Key(Key::new(&[2; 16]).unwrap()), MigrationOptions::default());
    let task = world.task(node, |machine, now| machine.migrate(now, to, options, Some(timeout)));
    move |world| world.outcome(node, task).map(|end| matches!(end, Outcome::Migrated(it) if it.is_complete()))
}

#[test]
fn a_host_is_missing_without_any_history_until_it_returns() {
    for_each_seed(3, |world| {
        let [a, b] = two_hosts(world, &seeded(2));
        stop(world, &b[..1]);
        assert_eq!(missing(world, a[0]), 0, "one worker is enough");
        b[1..].iter().for_each(|&node| world.power_off(node));
        a.iter().for_each(|&node| world.kill(node));

        let new = world.spawn_workers(ip(1), 1, &seeded(2))[0];
        world.run_for(SECOND);
        assert_eq!((missing(world, new), world.machine(new).stats().ready), (1, 0));
        world.run_for(READY_TIMEOUT);
        assert_eq!((missing(world, new), world.machine(new).stats().ready, lost(world, new)), (1, 1, 0));

        world.spawn_workers(ip(2), 1, &seeded(2));
        world.run_until(SECOND * 2, |world| missing(world, new) == 0);
    });
}

#[test]
fn a_rotation_waits_for_a_host_that_reloads_at_any_step() {
    for delay in [0, 2, 6, 200].map(Duration::from_millis) {
        for_each_seed(3, |world| {
            let [a, b] = two_hosts(world, &keyed());
            capture::begin();
            let result = begin_rotation(world, a[0], SECOND * 60);
            world.run_for(delay);
            stop(world, &b[1..]);
            let leave = world.leave(b[0]);
            world.run_until(SECOND, |world| world.outcome(b[0], leave).is_some());
            // The new workers read the file that the last old one has saved.
            let config = PoolConfig { keyring: world.machine(b[0]).keyring().clone(), ..keyed() };
            world.shut_down(b[0]);
            world.run_for(SECOND * 3);

            let new = world.spawn_workers(ip(2), 2, &config);

            world.run_until(SECOND * 4, |world| result(world) == Some(true) && are_ready(world, &new));
            assert!(new.iter().all(|&node| world.machine(node).keyring() == world.machine(a[0]).keyring()));
            assert_eq!(warnings("will miss this migration"), [""; 0]);
        });
    }
}

#[test]
fn a_rotation_is_quick_with_all_hosts_and_keeps_any_timeout_beside_a_silent_one() {
    for (seeds, timeout, within) in [(2, 60_000, 1000), (3, 60_000, 11_500), (3, 6000, 3000), (3, 800, 800)] {
        for_each_seed(3, |world| {
            let config = PoolConfig { seeds: seeded(seeds).seeds, ..keyed() };
            let silent = world.spawn_workers(ip(3), 1, &config)[0];
            world.power_off(silent);
            let hosts = [1, 2].map(|host| world.spawn_workers(ip(host), 2, &config));
            world.run_for(READY_TIMEOUT + SECOND * 2);

            let result = begin_rotation(world, hosts[0][0], Duration::from_millis(timeout));

            world.run_until(Duration::from_millis(within), |world| result(world) == Some(true));
        });
    }
}

#[test]
fn a_blocked_rotation_leaves_no_host_behind_and_forgetting_the_address_unblocks_it() {
    for_each_seed(3, |world| {
        let [a, _] = crash_second_host(world);
        assert!(!rotate(world, a[0]).is_complete());
        assert_eq!(warnings("will miss this migration"), [""; 0]);

        let mut forget = |host: &str| world.command(a[0], |machine, now| machine.forget(now, &host.into()));
        assert!(forget("10.5.0.9").is_err() && forget("10.5.0.2").is_ok() && forget("10.5.0.1").is_ok());

        world.run_for(SECOND * 10);
        assert_eq!((lost(world, a[0]), lost(world, a[1]), missing(world, a[1])), (0, 0, 1));
        assert_eq!(rotate(world, a[1]).members.len(), 2, "a worker that responds stays");
    });
}

#[test]
fn a_silent_host_is_forgotten_once_it_is_replaced_however_early() {
    for pause in [0, 4, 30].map(Duration::from_secs) {
        for_each_seed(5, |world| {
            let config = PoolConfig { seeds: vec!["pods".into()], ..keyed() };
            let [a, b] = [1, 2].map(|host| world.spawn_workers(ip(host), 4, &config));
            world.set_dns("pods", &[a[0], b[0]]);
            world.run_for(SECOND * 15);

            b.iter().for_each(|&node| world.power_off(node));
            world.run_for(pause);
            let new = world.spawn_workers(ip(3), 1, &config)[0];
            world.set_dns("pods", &[a[0], new]);
            world.run_for(SECOND * 60);

            assert!(a.iter().all(|&node| lost(world, node) + missing(world, node) == 0));
            assert!(rotate(world, a[0]).is_complete());
        });
    }
}

#[test]
fn a_silent_host_is_forgotten_if_its_name_disappears_before_it_is_replaced() {
    for pause in [0, 4, 30].map(Duration::from_secs) {
        for_each_seed(5, |world| {
            let [a, b] = two_named_hosts(world);

            b.iter().for_each(|&node| world.power_off(node));
            world.set_dns("web2", &[]);
            world.run_for(pause);
            let new = world.spawn_workers(ip(3), 1, &named())[0];
            world.set_dns("web2", &[new]);
            world.run_for(SECOND * 90);

            assert!(a.iter().all(|&node| lost(world, node) + missing(world, node) == 0), "{pause:?}");
            assert!(rotate(world, a[0]).is_complete());
        });
    }
}

#[test]
fn a_silent_host_still_blocks_a_rotation_while_the_name_server_fails() {
    for_each_seed(5, |world| {
        let [a, b] = two_named_hosts(world);

        b.iter().for_each(|&node| world.power_off(node));
        ["web1", "web2"].iter().for_each(|name| world.set_dns(name, &[]));
        world.run_for(SECOND * 90);
        assert_eq!(rotate(world, a[0]).missing.len(), b.len());

        world.set_dns("web1", &a[..1]);
        world.set_dns("web2", &b[..1]);
        world.run_for(SECOND * 90);
        assert_eq!(rotate(world, a[0]).missing.len(), b.len());
    });
}

fn named() -> PoolConfig {
    PoolConfig { seeds: vec!["web1".into(), "web2".into()], ..keyed() }
}

fn two_named_hosts(world: &mut World) -> [Vec<HostId>; 2] {
    let [a, b] = [1, 2].map(|host| world.spawn_workers(ip(host), 4, &named()));
    world.set_dns("web1", &a[..1]);
    world.set_dns("web2", &b[..1]);
    world.run_for(SECOND * 15);
    assert_eq!(missing(world, a[0]), 0);
    [a, b]
}
