//! Records that have passed through a Go node, and so have lost the topics.

use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::wire::encode::encode_alive;
use gossip_core::internal::wire::message::{Alive, feature};
use gossip_core::sim::{HostId, World};

use super::{SECOND, TOPIC, lists, service};
use crate::for_each_seed;

#[derive(Clone, Copy)]
enum Forwarder {
    Go,
    Former,
}

/// `receiver` gets the present announcement of `subject` from such a node.
fn pass_on(world: &mut World, subject: HostId, forwarder: Forwarder, receiver: HostId) {
    let member = world.belief(subject, subject).unwrap();
    let mut alive = Alive {
        incarnation: member.incarnation,
        node: member.name().as_bytes().into(),
        addr: Some(member.node.addr.ip.as_bytes().into()),
        port: member.addr().port(),
        ..Alive::default()
    };
    if let Forwarder::Former = forwarder {
        alive.features = feature::RELAY | feature::BROADCAST_SYNC | feature::TOPICS;
        alive.boot_id = world.machine(subject).boot_id(&alive.node).unwrap();
    }
    let mut bytes = Vec::new();
    encode_alive(&alive, &mut bytes);
    world.command(receiver, |machine, now| {
        machine
            .handle_packet(now, Received { from: ([10, 9, 9, 9], 7946).into(), at: now, bytes: &mut bytes });
    });
}

/// Changes the record of `server`, and lets only copies from these nodes reach `observer`. That node must ask for more.
fn change_behind(
    world: &mut World,
    [server, observer]: [HostId; 2],
    forwarders: &[Forwarder],
    change: impl FnOnce(&mut World),
) {
    let cut = world.cut_one_way(&[server], &[observer]);
    change(world);
    for forwarder in forwarders {
        pass_on(world, server, *forwarder, observer);
    }
    drop(cut);
}

const ORDERS: [&[Forwarder]; 4] = [
    &[Forwarder::Go],
    &[Forwarder::Former],
    &[Forwarder::Go, Forwarder::Former],
    &[Forwarder::Former, Forwarder::Go],
];

#[test]
fn a_copy_without_topics_takes_none_away() {
    for forwarders in ORDERS {
        for_each_seed(2, |world| {
            let [server, observer] = service(world, 2, 1)[..] else { unreachable!() };
            let events = world.app(observer).servers_changed.len();

            change_behind(world, [server, observer], forwarders, |world| _ = world.update(server, ""));
            assert!(lists(world, observer, TOPIC, &[server]));
            world.run_for(5 * SECOND);

            assert_eq!(world.app(observer).servers_changed.len(), events);
        });
    }
}

#[test]
fn a_copy_without_topics_makes_the_node_ask_for_them() {
    for forwarders in ORDERS {
        for servers in [0, 1] {
            for_each_seed(2, |world| {
                let [server, observer] = service(world, 2, servers)[..] else { unreachable!() };

                change_behind(world, [server, observer], forwarders, |world| {
                    world.serve(server, "other", 1).unwrap();
                });

                // The server repeats its own notice only later.
                world.run_until(SECOND / 20, |world| lists(world, observer, "other", &[server]));
            });
        }
    }
}

#[test]
fn the_topics_of_a_process_do_not_pass_to_its_successor() {
    for forwarders in ORDERS {
        for_each_seed(2, |world| {
            let [server, observer] = service(world, 2, 1)[..] else { unreachable!() };

            change_behind(world, [server, observer], forwarders, |world| {
                world.crash(server);
                world.restart(server);
                for _ in 0..3 {
                    world.update(server, "");
                }
            });

            world.run_until(SECOND / 20, |world| lists(world, observer, TOPIC, &[]));
        });
    }
}
