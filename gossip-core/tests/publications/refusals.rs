//! Nodes that the pool refuses, because of their keys or their names.

use gossip_core::sim::{HostId, World, for_each_seed};
use gossip_core::{Key, Keyring, Outcome, PoolConfig, Put};

use crate::scenarios::{ALL, SECOND, pool, publish, read, subscribe, succeed};

fn seeded(world: &World, seeds: &[HostId]) -> PoolConfig {
    PoolConfig {
        seeds: seeds.iter().map(|seed| world.addr(*seed).to_string()).collect(),
        ..PoolConfig::lan(1)
    }
}

#[test]
fn a_first_publish_fails_if_it_would_skip_a_subscriber_with_the_same_name() {
    for (seeds, delay) in [(1, 0), (2, 0), (1, 8), (2, 45)] {
        for_each_seed(3, |world| {
            let hosts @ [_, holder] = pool(world);
            subscribe(world, holder, ALL);
            let script = world.spawn_as(holder, &seeded(world, &hosts[..seeds]));
            world.run_for(delay * SECOND);

            let task = world.publish(script, "s", b"", 10 * SECOND).unwrap();
            world.run_until(SECOND, |world| world.outcome(script, task).is_some());

            let Some(Outcome::Join(report)) = world.outcome(script, task) else {
                world.fail("it has succeeded")
            };
            let (addr, error) = &report.failed[0];
            assert!(*addr == world.addr(holder) && error.to_string().contains("is also named"), "{error}");
        });
    }
}

#[test]
fn a_namesake_that_does_not_subscribe_or_has_crashed_is_no_obstacle() {
    for has_crashed in [false, true] {
        for_each_seed(3, |world| {
            let [seed, holder] = pool(world);
            let id = subscribe(world, seed, ALL);
            if has_crashed {
                subscribe(world, holder, ALL);
                world.power_off(holder);
            }
            let script = world.spawn_as(holder, &seeded(world, &[seed]));

            let took = publish(world, script, "s", b"");

            assert!(took < if has_crashed { SECOND } else { SECOND / 4 }, "{took:?}");
            assert_eq!(read(world, seed, id), ["s"]);
        });
    }
}

#[test]
fn a_namesake_is_an_obstacle_only_while_it_has_a_subscription() {
    for_each_seed(3, |world| {
        let [seed, holder] = pool(world);
        let id = subscribe(world, seed, ALL);
        let can_publish = |world: &mut World| {
            let script = world.spawn_as(holder, &seeded(world, &[seed]));
            let task = world.publish(script, "s", b"", 10 * SECOND).unwrap();
            world.run_for(SECOND);
            let has_succeeded = matches!(world.outcome(script, task), Some(Outcome::Updated));
            world.kill(script);
            assert_eq!(read(world, seed, id).contains(&"s".to_owned()), has_succeeded);
            has_succeeded
        };

        for announced_within in [SECOND, 10 * SECOND] {
            let [first, last] = [(); 2].map(|()| subscribe(world, holder, ALL));
            world.unsubscribe(holder, first);
            world.run_for(SECOND / 2);
            assert!(!can_publish(world));

            world.unsubscribe(holder, last);
            world.run_for(announced_within);
            assert!(can_publish(world));
        }
        assert_eq!(world.app(seed).servers_changed, []);
    });
}

#[test]
fn a_refused_publisher_learns_that_the_subscription_of_its_namesake_has_ended() {
    for_each_seed(3, |world| {
        let [seed, holder] = pool(world);
        let [kept, ended] = [seed, holder].map(|host| subscribe(world, host, ALL));
        let twin = world.spawn_as(holder, &seeded(world, &[seed]));
        world.run_for(3 * SECOND);

        world.unsubscribe(holder, ended);
        world.run_for(40 * SECOND);
        publish(world, twin, "s", b"");

        assert_eq!(read(world, seed, kept), ["s"]);
    });
}

#[test]
fn a_node_whose_name_is_in_use_reports_a_loss_and_recovers_when_the_name_is_free() {
    for_each_seed(3, |world| {
        let [seed, holder] = pool(world);
        subscribe(world, holder, ALL);
        let twin = world.spawn_as(holder, &seeded(world, &[seed]));
        let id = subscribe(world, twin, ALL);
        world.run_for(40 * SECOND);
        assert_eq!(read(world, twin, id), ["lost"]);

        let leave = world.leave(holder);
        succeed(world, holder, leave);
        world.kill(holder);
        world.run_for(90 * SECOND);
        publish(world, seed, "heard", b"");
        world.run_for(SECOND);
        publish(world, twin, "own", b"");

        assert_eq!(read(world, twin, id), ["lost", "heard", "own"]);
    });
}

#[test]
fn a_name_conflict_ends_with_the_last_member() {
    for_each_seed(3, |world| {
        let [seed, holder] = pool(world);
        subscribe(world, holder, ALL);
        let twin = world.spawn_as(holder, &seeded(world, &[seed]));
        world.run_for(3 * SECOND);

        world.kill(holder);
        world.kill(seed);
        world.run_for(60 * SECOND);
        let id = subscribe(world, twin, ALL);
        publish(world, twin, "s", b"");

        assert_eq!(read(world, twin, id), ["s"]);
    });
}

#[test]
fn a_leave_does_not_let_a_first_publish_skip_the_check_of_the_name() {
    for_each_seed(3, |world| {
        let [seed, holder] = pool(world);
        subscribe(world, holder, ALL);
        world.pause(holder);
        let script = world.spawn_as(holder, &seeded(world, &[seed]));
        let task = world.publish(script, "s", b"", 10 * SECOND).unwrap();
        world.run_for(SECOND / 10);

        world.leave(script);

        assert!(matches!(world.outcome(script, task), Some(Outcome::Cancelled)));
    });
}

#[test]
fn a_first_publish_does_not_hide_a_refusal_while_a_leave_waits_for_the_join() {
    for_each_seed(3, |world| {
        let [seed] = pool(world);
        let keyring = Keyring::new([], Some(Key::new(&[1; 16]).unwrap())).unwrap();
        let script = world.spawn(1, &PoolConfig { keyring, map_size: 1 << 20, ..seeded(world, &[seed]) })[0];
        world.put(script, "flag", b"on", Put::default()).unwrap();
        world.leave(script);

        let task = world.publish(script, "s", b"", 10 * SECOND).unwrap();
        world.run_for(5 * SECOND);

        assert!(matches!(world.outcome(script, task), Some(Outcome::Join(_) | Outcome::Cancelled)));
    });
}

#[test]
fn each_subscription_of_a_node_with_the_wrong_key_reports_one_loss() {
    for_each_seed(3, |world| {
        let [seed] = pool(world);
        world.kill(seed);
        let keyring = Keyring::new([], Some(Key::new(&[1; 16]).unwrap())).unwrap();
        let node = world.spawn(1, &PoolConfig { keyring, ..seeded(world, &[seed]) })[0];
        let early = subscribe(world, node, ALL);
        assert!(read(world, node, early).is_empty(), "it may be the first node");

        world.restart(seed);
        world.run_for(30 * SECOND);
        let late = subscribe(world, node, ALL);

        assert_eq!([early, late].map(|id| read(world, node, id)), [["lost"], ["lost"]]);
        world.run_for(120 * SECOND);
        assert!(read(world, node, early).is_empty());
    });
}
