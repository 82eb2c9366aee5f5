//! A tunnel admits nothing that a datagram wouldn't.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use gossip_core::internal::pool::api::action::Outcome;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::api::migration::{Migration, MigrationOptions};
use gossip_core::internal::wire::keyring::{Key, Keyring};
use gossip_core::sim::HostId;
use gossip_core::sim::world::World;

use super::{MINUTE, NOTICED, SECOND, block_all, pool_without_udp, spread_metadata, stats, sum};
use crate::{cluster, for_each_seed};

fn key(byte: u8) -> Key {
    Key::new(&[byte; 32]).unwrap()
}

fn encrypted() -> PoolConfig {
    PoolConfig { keyring: Keyring::new([], Some(key(1))).unwrap(), ..PoolConfig::lan(1) }
}

/// Blocks UDP, sends "recorded" from one node to the other, and returns all that was written to that tunnel.
fn record_a_tunnel(world: &mut World, from: HostId, to: HostId) -> Vec<Bytes> {
    let connections = Arc::new(Mutex::new(BTreeMap::<SocketAddr, Vec<Bytes>>::new()));
    let recorder = Arc::clone(&connections);
    world.intercept(move |write| {
        if (write.from, write.to, write.is_outbound) == (from, to, true) {
            recorder.lock().unwrap().entry(write.source).or_default().push(write.bytes.clone());
        }
        write.bytes
    });
    let firewall = block_all(world);
    world.run_for(NOTICED);
    world.send(from, to, b"recorded").unwrap();
    world.run_until(SECOND, |world| world.app(to).got(b"recorded"));
    drop(firewall);
    world.run_for(5 * SECOND);
    let connections = connections.lock().unwrap();
    connections.values().max_by_key(|writes| writes.len()).unwrap().clone()
}

#[test]
fn a_recorded_tunnel_delivers_nothing_and_blocks_no_address() {
    for_each_seed(2, |world| {
        let nodes = cluster(world, 3, &encrypted());
        let writes = record_a_tunnel(world, nodes[0], nodes[1]);
        let before = stats(world, nodes[1]);

        world.replay(nodes[2], nodes[1], &writes);
        world.run_for(5 * SECOND);

        let after = stats(world, nodes[1]);
        assert!(after.streams_failed > before.streams_failed);
        assert_eq!(after.tunnel_datagrams_received, before.tunnel_datagrams_received);
        assert_eq!((after.tunnels_opened, after.messages_received), (before.tunnels_opened, 1));
    });
}

#[test]
fn a_removed_key_ends_its_tunnels_at_once() {
    for_each_seed(2, |world| {
        let (nodes, _firewall) = pool_without_udp(world, 2, &encrypted());
        assert_eq!(stats(world, nodes[1]).tunnels_inbound, 1);

        world.command(nodes[1], |machine, _| {
            machine.add_key(key(2)).unwrap();
            machine.use_key(&key(2)).unwrap();
            machine.remove_key(&key(1)).unwrap();
        });
        assert_eq!(stats(world, nodes[1]).tunnels_inbound, 0);
        let received = stats(world, nodes[1]).tunnel_datagrams_received;
        world.send(nodes[0], nodes[1], b"old key").unwrap();
        world.run_for(5 * SECOND);

        assert_eq!(stats(world, nodes[1]).tunnel_datagrams_received, received);
    });
}

#[test]
fn a_rotation_and_a_new_label_need_no_udp_and_nothing_is_refused() {
    for to in [Migration::Key(key(2)), Migration::Label("blue".into())] {
        for_each_seed(2, |world| {
            let (nodes, _firewall) = pool_without_udp(world, 8, &encrypted());

            let options = MigrationOptions::default();
            let task =
                world.task(nodes[0], |machine, now| machine.migrate(now, to.clone(), options, Some(MINUTE)));
            world.run_until(10 * SECOND, |world| world.outcome(nodes[0], task).is_some());

            let Some(Outcome::Migrated(report)) = world.outcome(nodes[0], task) else { panic!("no report") };
            assert!(report.is_complete(), "{report:?}");
            spread_metadata(world, nodes[3], &nodes, SECOND);
            world.run_for(MINUTE);
            assert_eq!(sum(world, &nodes, |it| it.refused.total() + it.swim.suspicions), 0);
        });
    }
}
