//! Headers on the ways of a request that the campaign doesn't take, and beside a receiver that can't read them.

use bytes::Bytes;
use gossip_core::internal::pool::api::request::{OutgoingRequest, RequestToAll};
use gossip_core::sim::{HostId, Rejection, RequestError, World};
use gossip_core::{Headers, MAX_HEADERS_LEN, PoolConfig, Refusal, TaskId};

use super::{MINUTE, encrypted, quiet, record, result, two};
use crate::plan::{MILLISECOND, SECOND};

const VALUE: &str = "a value that nobody else may read";

fn traced() -> Headers {
    Headers::new([("traceparent", VALUE)]).unwrap()
}

fn request(world: &mut World, from: HostId, to: HostId, headers: Headers) -> TaskId {
    let request = OutgoingRequest::new(world.target(to).into(), "echo", "hello".into()).unwrap();
    world.begin_request(from, request.with_headers(headers), MINUTE)
}

/// Waits for a request at `host`, gives it `response`, and returns its headers.
fn respond(world: &mut World, host: HostId, response: Result<Bytes, Rejection>) -> Headers {
    for _ in 0..2000 {
        if let Some(request) = world.take_requests(host).pop() {
            world.respond(host, request.id, response);
            return request.headers;
        }
        world.run_for(MILLISECOND * 10);
    }
    panic!("no request has arrived");
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[test]
fn a_call_keeps_its_headers_while_it_waits_for_a_server() {
    let world = &mut World::new(1);
    let hosts = world.spawn(2, &PoolConfig::lan(1));
    world.acquaint(&hosts);
    let call = OutgoingRequest::to_server("echo", None, "hello".into()).unwrap();
    world.begin_request(hosts[0], call.with_headers(traced()), MINUTE);
    world.run_for(SECOND);

    world.serve(hosts[1], "echo", 1).unwrap();

    // After this refusal, the call waits a second time.
    assert_eq!(respond(world, hosts[1], Err(Rejection::NotTaken(Refusal::UnknownTopic))), traced());
    assert_eq!(respond(world, hosts[1], Ok(Bytes::new())), traced());
}

#[test]
fn a_request_to_all_carries_its_headers_to_each_server() {
    let world = &mut World::new(1);
    let hosts = world.spawn(3, &PoolConfig::lan(1));
    world.acquaint(&hosts);
    for &host in &hosts {
        world.serve(host, "echo", 1).unwrap();
    }
    world.run_for(SECOND * 5);

    for members in [None, Some(hosts.iter().map(|&host| world.target(host).into()).collect())] {
        let request = RequestToAll::new(members, "echo", "hello".into()).unwrap();
        world.begin_request_all(hosts[0], request.with_headers(traced()), MINUTE);

        for &host in &hosts {
            assert_eq!(respond(world, host, Ok(Bytes::new())), traced());
        }
    }
}

#[test]
fn a_key_hides_headers_on_the_wire() {
    for (config, is_visible) in [(quiet(), true), (encrypted(), false)] {
        let world = &mut World::new(1);
        let (from, to) = two(world, &config, SECOND);
        let writes = record(world);

        request(world, from, to, traced());

        assert_eq!(respond(world, to, Ok(Bytes::new())), traced());
        assert_eq!(writes.try_iter().any(|write| contains(&write.bytes, VALUE.as_bytes())), is_visible);
    }
}

#[test]
fn a_receiver_that_announces_no_headers_takes_no_request() {
    let world = &mut World::new(1);
    let (from, to) = two(world, &PoolConfig { enable_compression: false, ..quiet() }, SECOND);
    // The welcome then has an unknown key instead of `Can`.
    world.intercept(|write| {
        assert!(!contains(&write.bytes, VALUE.as_bytes()));
        let mut bytes = write.bytes.to_vec();
        if let Some(at) = bytes.windows(4).position(|key| key == b"\xa3Can") {
            bytes[at + 3] = b'x';
        }
        bytes.into()
    });

    for headers in [traced(), Headers::default()] {
        let task = request(world, from, to, headers);

        assert_eq!(result(world, from, to, task), Err(RequestError::NotTaken(Refusal::NoLinks)));
    }
}

#[test]
fn headers_count_in_the_memory_of_both_sides() {
    const MEMORY: usize = 256 << 10;
    let headers = Headers::new([("h", "v".repeat(MAX_HEADERS_LEN - 1))]).unwrap();
    for refusal in [Refusal::Backlog, Refusal::QueueFull] {
        let world = &mut World::new(1);
        let (from, to) = two(world, &quiet(), SECOND);
        let small = if refusal == Refusal::Backlog { from } else { to };
        world.set_call_memory(small, MEMORY);
        world.restart(small);
        world.acquaint(&[from, to]);
        world.stop_serving(to, "echo");
        world.serve(to, "echo", 1024).unwrap();

        let tasks: Vec<_> = (0..100).map(|_| request(world, from, to, headers.clone())).collect();
        world.run_for(SECOND);

        let taken = world.take_requests(to).len();
        assert!((1..=MEMORY / MAX_HEADERS_LEN).contains(&taken), "{taken}");
        let is_refused = |task: &&TaskId| {
            world.request_result(from, **task) == Some(&Err(RequestError::NotTaken(refusal)))
        };
        assert_eq!(tasks.iter().filter(is_refused).count(), tasks.len() - taken);
    }
}

#[test]
fn headers_count_in_the_memory_of_calls_that_wait_for_a_server() {
    let world = &mut World::new(1);
    let host = world.spawn(1, &quiet())[0];
    let headers = Headers::new([("h", "v".repeat(10_000))]).unwrap();
    let call = OutgoingRequest::to_server("echo", None, Bytes::new()).unwrap();

    world.begin_request(host, call.with_headers(headers), MINUTE);

    assert!(world.machine(host).stats().call_bytes_outbound > 10_000);
}
