//! A leave waits for a handler that the library runs, even if its caller has given up.

use gossip_core::internal::pool::api::request::RequestId;
use gossip_core::sim::{HostId, World};
use gossip_core::{Outcome, PoolConfig, Put};

use super::calls::{begin, finish, is_from};
use super::{SECOND, TOPIC, service_with};
use crate::for_each_seed;

fn set_busy(world: &mut World, host: HostId, is_busy: bool) {
    world.command(host, |machine, _| machine.set_driver_busy(is_busy));
}

/// The first of three members has a request whose caller has given up.
fn abandoned_request(world: &mut World, is_run_by_library: bool) -> (Vec<HostId>, RequestId) {
    let nodes = service_with(world, 3, 1, &PoolConfig { map_size: 1 << 20, ..PoolConfig::lan(1) });
    world.serve(nodes[0], "inner", 8).unwrap();
    world.put(nodes[1], "price", b"3", Put::default()).unwrap();
    world.call_service(nodes[1], TOPIC, None, "", SECOND / 2).unwrap();
    world.run_for(SECOND / 10);
    let request = world.take_requests(nodes[0])[0].id;
    set_busy(world, nodes[0], is_run_by_library);
    world.run_for(SECOND);
    (nodes, request)
}

#[test]
fn it_can_write_broadcast_and_call_until_it_returns_even_after_its_response() {
    for_each_seed(3, |world| {
        let (nodes, request) = abandoned_request(world, true);
        let server = nodes[0];
        let leave = world.leave_within(server, 10 * SECOND);
        world.respond(server, request, Ok("".into()));
        world.run_for(2 * SECOND);

        world.put(server, "order", b"paid", Put::default()).unwrap();
        world.broadcast(server, b"paid").unwrap();
        let call = world.call_service(server, "inner", None, "", SECOND).unwrap();
        let end = finish(world, (server, call), &[server]);
        assert!(is_from(world, &end, server), "{end:?}");
        set_busy(world, server, false);

        world.run_until(SECOND / 2, |world| world.outcome(server, leave).is_some());
        assert!(world.leave_confirmed(server));
        assert!(world.machine(nodes[2]).map().unwrap().get("order").is_some());
        assert_eq!(world.app(nodes[2]).messages.len(), 1);
    });
}

#[test]
fn a_request_that_the_program_holds_delays_nothing() {
    for_each_seed(3, |world| {
        let (nodes, _) = abandoned_request(world, false);

        world.leave_within(nodes[0], 10 * SECOND);

        world.run_until(SECOND / 10, |world| world.leave_confirmed(nodes[0]));
    });
}

#[test]
fn one_that_hangs_uses_up_the_timeout_but_the_leave_succeeds_also_beside_a_frozen_member() {
    for timeout in [2 * SECOND, 5 * SECOND] {
        for_each_seed(3, |world| {
            let (nodes, _) = abandoned_request(world, true);
            world.pause(nodes[2]);

            let leave = world.leave_within(nodes[0], timeout);

            let took = world.run_until(timeout + SECOND, |world| world.outcome(nodes[0], leave).is_some());
            assert!(took >= timeout * 3 / 4, "{took:?}");
            assert!(matches!(world.outcome(nodes[0], leave), Some(Outcome::Left)));
        });
    }
}

#[test]
fn the_handlers_of_the_nodes_later_calls_to_itself_do_not_count() {
    for_each_seed(1, |world| {
        let (nodes, earlier) = abandoned_request(world, true);
        world.leave_within(nodes[0], 10 * SECOND);

        begin(world, nodes[0], None);
        world.run_for(SECOND / 10);

        let later = world.take_requests(nodes[0])[0].id;
        assert_eq!([earlier, later].map(|id| world.machine(nodes[0]).precedes_leave(id)), [true, false]);
    });
}

#[test]
fn a_caller_that_has_just_had_its_response_and_left_delays_nothing() {
    for_each_seed(3, |world| {
        let [server, caller] = service_with(world, 2, 1, &PoolConfig::lan(1))[..] else { unreachable!() };
        let call = begin(world, caller, None);
        finish(world, call, &[server]);
        world.leave(caller);
        world.run_for(SECOND / 100);
        world.crash(caller);

        world.leave(server);

        world.run_until(SECOND / 10, |world| world.leave_confirmed(server));
    });
}
