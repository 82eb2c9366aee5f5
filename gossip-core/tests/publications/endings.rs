//! A subscriber that a killed publisher has never reached learns of the loss from one that it has reached.

use gossip_core::sim::{World, for_each_seed};

use crate::scenarios::{ALL, SECOND, count_bytes_to, pool, publish, read, subscribe};

#[test]
fn another_subscriber_reports_the_end_of_a_publisher() {
    // The subscriber is out of reach for the others too while they notice the end.
    for (is_proved, outage) in [(true, SECOND / 2), (true, 2 * SECOND), (false, SECOND / 2)] {
        for_each_seed(3, |world| {
            let [publisher, near, far] = pool(world);
            let [near_id, far_id] = [near, far].map(|host| subscribe(world, host, ALL));
            let cut = world.partition(&[&[publisher], &[far]]);

            publish(world, publisher, "drop", b"");
            world.run_for(SECOND / 2);
            let silence = world.isolate(far);
            if is_proved {
                world.kill(publisher);
            } else {
                world.power_off(publisher);
            }
            world.run_for(outage);
            drop(silence);
            world.run_for(40 * SECOND);

            assert_eq!(read(world, near, near_id), ["drop", "lost"]);
            assert_eq!(read(world, far, far_id), ["lost"]);
            drop(cut);
        });
    }
}

#[test]
fn one_subscriber_among_many_is_enough() {
    for_each_seed(3, |world| {
        let [publisher, near, far @ ..] = pool::<16>(world);
        subscribe(world, near, ALL);
        let ids = far.map(|host| subscribe(world, host, ALL));
        let _cut = world.partition(&[&[publisher], &far]);

        publish(world, publisher, "drop", b"");
        world.run_for(SECOND / 2);
        world.kill(publisher);
        world.run_for(40 * SECOND);

        for (host, id) in far.into_iter().zip(ids) {
            assert_eq!(read(world, host, id), ["lost"]);
        }
    });
}

#[test]
fn subscribers_that_it_has_reached_report_its_end_once_and_soon_fall_silent() {
    for_each_seed(3, |world| {
        let [publisher, subscribers @ ..] = pool::<8>(world);
        let ids = subscribers.map(|host| subscribe(world, host, ALL));
        publish(world, publisher, "drop", b"");
        world.run_for(SECOND);

        world.kill(publisher);
        for (host, id) in subscribers.into_iter().zip(ids) {
            world.run_for(5 * SECOND);
            assert_eq!(read(world, host, id), ["drop", "lost"]);
        }
        let bytes = count_bytes_to(world, subscribers[0]);
        world.run_for(30 * SECOND);

        assert!(bytes() < 200, "{}", bytes());
        assert!(subscribers.into_iter().zip(ids).all(|(host, id)| read(world, host, id).is_empty()));
    });
}

#[test]
fn neither_a_leave_nor_the_end_of_a_node_that_has_not_published_is_reported() {
    for_each_seed(3, |world: &mut World| {
        let [publisher, bystander, near, far] = pool(world);
        let ids = [near, far].map(|host| subscribe(world, host, ALL));

        publish(world, publisher, "drop", b"");
        let leave = world.leave(publisher);
        world.run_until(10 * SECOND, |world| world.outcome(publisher, leave).is_some());
        world.kill(publisher);
        world.kill(bystander);
        world.run_for(40 * SECOND);

        for (host, id) in [near, far].into_iter().zip(ids) {
            assert_eq!(read(world, host, id), ["drop"]);
        }
    });
}
