//! First calls when a packet is lost, or a seed refuses the node.

use gossip_core::internal::pool::api::request::RequestError;
use gossip_core::sim::{HostId, World};
use gossip_core::{Key, Keyring, PoolConfig, Refusal, RequestEnd};

use super::calls::{begin, finish, is_from, order};
use super::{SECOND, TOPIC, seeded, service, service_with};
use crate::for_each_seed;

/// Asks all servers. They don't respond, so the results come after the timeout.
fn ask_all(world: &mut World, client: HostId) -> Vec<RequestEnd> {
    let task = world.request_all(client, None, TOPIC, "", 4 * SECOND).unwrap();
    world.run_for(5 * SECOND);
    world.take_request_ends(client, task).unwrap()
}

#[test]
fn a_first_request_to_all_waits_for_a_server_that_has_missed_pings() {
    for (outage, idle) in [(SECOND / 10, 0), (SECOND * 6 / 10, 0), (SECOND / 10, 5)] {
        for_each_seed(3, |world| {
            let nodes = service(world, 3, 3);
            let client = world.spawn(1, &PoolConfig::lan(1))[0];
            world.run_for(SECOND * idle);
            let cut = world.isolate(nodes[2]);
            world.after(outage, move |_| drop(cut));
            world.add_seeds(client, &[world.addr(nodes[0]).to_string()]).unwrap();

            assert_eq!(ask_all(world, client).len(), 3);
        });
    }
}

#[test]
fn a_node_that_its_seed_refuses_gets_the_reason_and_no_empty_list() {
    for_each_seed(3, |world| {
        let seed = service(world, 1, 1)[0];
        let keyring = Keyring::new([], Key::new(&[1; 16]).ok()).unwrap();
        let client = world.spawn(1, &PoolConfig { keyring, ..seeded(&world.addr(seed).to_string()) })[0];

        let [end] = &ask_all(world, client)[..] else { panic!("there must be one result") };

        assert_eq!(end.result, Err(RequestError::NotTaken(Refusal::NoServer)));
        let text = end.clone().with_error(SECOND).into_result().unwrap_err().to_string();
        assert!(text.contains(&format!("has not joined the node at {}: ", world.addr(seed))), "{text}");
    });
}

#[test]
fn a_key_stays_with_its_owner_after_a_lost_syn() {
    for_each_seed(3, |world| {
        let nodes = service_with(world, 3, 2, &PoolConfig::lan(1));
        let owners = order(world, &nodes[..2], "key");
        let cut = world.cut(nodes[2], owners[0]);
        world.after(SECOND / 100, move |_| drop(cut));
        let begun = world.now();

        let call = begin(world, nodes[2], Some("key"));
        let end = finish(world, call, &owners);

        assert!(is_from(world, &end, owners[0]) && world.now().since(begun) < SECOND * 12 / 10, "{end:?}");
    });
}
