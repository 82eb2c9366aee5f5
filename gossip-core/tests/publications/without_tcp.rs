//! A subscriber that responds over UDP, but that no batch reaches, learns of its losses.

use gossip_core::PoolConfig;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate, RuleGuard};
use gossip_core::sim::{World, for_each_seed};

use crate::scenarios::{ALL, SECOND, pool, publish, read, subscribe};

fn block_tcp(world: &mut World) -> RuleGuard {
    world.rule(
        |packet: &Packet<'_>| {
            if packet.carrier == Carrier::Stream { PacketFate::Drop } else { PacketFate::Pass }
        },
    )
}

#[test]
fn each_expired_publication_is_reported_while_tcp_is_still_blocked() {
    for has_had_batch in [false, true] {
        for_each_seed(3, |world| {
            let [publisher, subscriber] = pool(world);
            let id = subscribe(world, subscriber, ALL);
            if has_had_batch {
                publish(world, publisher, "first", b"");
                assert_eq!(read(world, subscriber, id), ["first"]);
            }
            let firewall = block_tcp(world);

            for _ in 0..2 {
                publish(world, publisher, "dropped", b"");
                world.run_for(25 * SECOND);
                assert_eq!(read(world, subscriber, id), ["lost"]);
            }

            drop(firewall);
            world.run_for(20 * SECOND);
            publish(world, publisher, "later", b"");
            assert_eq!(read(world, subscriber, id), ["later"], "no loss is reported twice");
        });
    }
}

#[test]
fn the_end_of_a_publisher_that_has_never_reached_the_subscriber_is_reported() {
    for crashes in [false, true] {
        for_each_seed(3, |world| {
            let [publisher, subscriber] = pool(world);
            let id = subscribe(world, subscriber, ALL);
            let _firewall = block_tcp(world);

            publish(world, publisher, "dropped", b"");
            if crashes {
                world.run_for(SECOND / 10);
            } else {
                let leave = world.leave_within(publisher, 5 * SECOND);
                world.run_until(60 * SECOND, |world| world.outcome(publisher, leave).is_some());
            }
            world.crash(publisher);
            world.run_for(30 * SECOND);

            assert_eq!(read(world, subscriber, id), ["lost"]);
        });
    }
}

#[test]
fn a_short_outage_of_tcp_loses_nothing_and_reports_nothing() {
    for_each_seed(3, |world| {
        let [publisher, subscriber] = pool(world);
        let id = subscribe(world, subscriber, ALL);
        let firewall = block_tcp(world);
        publish(world, publisher, "late", b"");
        world.run_for(SECOND / 2);

        drop(firewall);
        let leave = world.leave(publisher);
        world.run_until(60 * SECOND, |world| world.outcome(publisher, leave).is_some());
        world.run_for(30 * SECOND);

        assert_eq!(read(world, subscriber, id), ["late"]);
    });
}

#[test]
fn a_report_does_not_give_up_a_batch_that_is_still_on_its_way() {
    for_each_seed(3, |world| {
        let hosts = world.spawn(2, &PoolConfig::wan(1));
        world.join_all(&hosts);
        world.run_until_agreed();
        let id = subscribe(world, hosts[1], ALL);
        publish(world, hosts[0], "first", b"");
        assert_eq!(read(world, hosts[1], id), ["first"]);
        // Longer than a publication is kept, and shorter than `tcp_timeout`.
        let stall = world.rule(|packet: &Packet<'_>| match packet.carrier {
            Carrier::Stream => PacketFate::Deliver(15 * SECOND),
            Carrier::Datagram => PacketFate::Pass,
        });

        publish(world, hosts[0], "late", b"");
        world.run_for(16 * SECOND);
        drop(stall);

        assert_eq!(read(world, hosts[1], id), ["late"]);
    });
}
