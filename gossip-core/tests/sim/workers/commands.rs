//! Commands with `--app` beside a host whose workers have died.

use gossip_core::{Key, Keyring, Migration, MigrationOptions, MigrationReport, Outcome};

use super::*;

fn absences(world: &World, node: HostId) -> (u64, u64) {
    let stats = world.machine(node).stats();
    (stats.hosts_missing, stats.members_lost)
}

fn run_command(world: &mut World, host: u8, config: &PoolConfig) -> HostId {
    let command = world.spawn_command(ip(host), config);
    world.run_until(READY_TIMEOUT + SECOND, |world| world.is_ready(command));
    command
}

fn keyed() -> PoolConfig {
    PoolConfig { keyring: Keyring::new([], Key::new(&[1; 16]).ok()).unwrap(), ..seeded(2) }
}

fn rotate(world: &mut World, node: HostId, options: MigrationOptions) -> MigrationReport {
    let to = Migration::Key(Key::new(&[2; 16]).unwrap());
    let task = world.task(node, |machine, now| machine.migrate(now, to, options, None));
    world.run_until(SECOND * 60, |world| world.outcome(node, task).is_some());
    let Some(Outcome::Migrated(report)) = world.outcome(node, task) else { panic!("no report") };
    (**report).clone()
}

#[test]
fn a_command_on_the_dead_host_sees_the_loss_and_does_not_end_it() {
    // Debian resolves a host's own name to this address.
    for own_seed in ["10.5.0.2", "127.0.1.1"] {
        for_each_seed(3, |world| {
            let [a, b] = two_hosts(world, &seeded(2));
            b.iter().for_each(|&node| world.kill(node));
            world.run_for(SECOND * 15);

            let config = PoolConfig { seeds: vec![ip(1).to_string(), own_seed.into()], ..seeded(2) };
            let command = run_command(world, 2, &config);
            assert_eq!(world.addr(command), world.addr(b[0]));
            world.run_for(SECOND * 40);
            assert_eq!((absences(world, command).0, absences(world, a[0])), (1, (1, 2)));

            stop(world, &[command]);
            world.run_for(SECOND * 10);
            assert_eq!(absences(world, a[0]), (1, 2));
        });
    }
}

#[test]
fn a_command_that_lacks_a_seed_does_not_make_the_workers_forget_that_host() {
    for_each_seed(3, |world| {
        let [a, b] = two_hosts(world, &seeded(2));
        run_command(world, 9, &seeded(1));
        world.run_for(SECOND * 5);

        b.iter().for_each(|&node| world.kill(node));

        world.run_for(SECOND * 30);
        assert_eq!(absences(world, a[0]), (1, 2));
    });
}

#[test]
fn a_command_that_dies_on_a_stopped_host_is_no_lost_member() {
    for end in [World::kill, World::power_off] {
        for_each_seed(3, |world| {
            let [a, b] = two_hosts(world, &seeded(2));
            stop(world, &b);
            let command = run_command(world, 2, &seeded(2));
            world.run_for(SECOND * 5);

            end(world, command);

            world.run_for(SECOND * 30);
            assert_eq!(absences(world, a[0]), (1, 0));
        });
    }
}

#[test]
fn a_worker_that_the_others_have_forgotten_does_not_block_the_rotation_of_a_command() {
    for_each_seed(3, |world| {
        let [_, b] = two_hosts(world, &keyed());
        let command = run_command(world, 1, &keyed());
        world.run_for(SECOND * 5);
        world.kill(b[0]);
        world.run_for(SECOND / 2);
        start(world, 2, 1, &keyed());
        world.run_for(SECOND * 4);

        let report = rotate(world, command, MigrationOptions::default());

        assert!(report.is_complete(), "{report}");
    });
}

#[test]
fn a_host_that_is_cut_off_just_before_a_rotation_blocks_it_unless_it_is_skipped() {
    for without_lost in [false, true] {
        for_each_seed(3, |world| {
            let config = keyed();
            let [a, b] = two_hosts(world, &config);
            let _cut = b.iter().map(|&node| world.isolate(node)).collect::<Vec<_>>();
            let command = run_command(world, 1, &config);

            let report =
                rotate(world, command, MigrationOptions { without_lost, ..MigrationOptions::default() });

            let counts = (report.lost.len(), report.missing.len());
            assert_eq!(counts, if without_lost { (2, 0) } else { (0, 2) }, "{report}");
            assert_eq!(world.machine(a[0]).keyring() == &config.keyring, !without_lost);
        });
    }
}
