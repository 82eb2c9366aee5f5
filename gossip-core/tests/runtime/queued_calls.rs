//! Calls whose results arrive in an event queue, or in a function.

use std::sync::mpsc;

use gossip_core::{CallResult, Error, Event, Events, Operation, Output, PoolConfig, Readiness, Refusal};

use super::support::*;

fn next_result(events: &Events) -> CallResult {
    match events.take(1, Some(PATIENCE)).unwrap().remove(0) {
        Event::Result(result) => result,
        other => panic!("{other:?}"),
    }
}

#[test]
fn calls_take_effect_in_the_order_in_which_they_were_made() {
    let ((_a, pool, at_a), events) = (started("a"), Events::new(200));

    for number in 0..200 {
        events.call(&pool, Operation::UpdateNode(number.to_string().into()), PATIENCE, number).unwrap();
    }

    at_a.expect("updated a 199");
    let expected: Vec<_> = (0..200).map(|number| format!("updated a {number}")).collect();
    assert_eq!(at_a.lines()[1..], expected);
}

#[test]
fn a_dial_brings_a_blocking_socket_or_its_error() {
    let ((a, pool, _), events) = (started("a"), Events::new(8));
    let listener = a.listen(7).unwrap();

    events.dial(&pool, "a", Some(7), PATIENCE, 1).unwrap();
    let CallResult { tag: 1, result: Ok(Output::Connection(stream)), .. } = next_result(&events) else {
        panic!("no connection")
    };
    assert_eq!(listener.accept(Some(PATIENCE)).unwrap().1, stream.local_addr().unwrap());
    assert!(!socket2::SockRef::from(&stream).nonblocking().unwrap());

    events.dial(&pool, "a", Some(0xFE01), PATIENCE, 2).unwrap();
    assert!(matches!(next_result(&events), CallResult { tag: 2, result: Err(Error::Net(_)), .. }));
}

#[test]
fn a_leave_is_not_undone_by_an_earlier_join() {
    let (seed, _, _) = started("seed");
    for round in 0..10 {
        let ((_node, pool, _), events) = (started(&format!("n{round}")), Events::new(1));

        events.call(&pool, Operation::Join(vec![seed.local_addr().to_string()]), PATIENCE, 0).unwrap();
        pool.leave(PATIENCE).unwrap();
        next_result(&events);

        assert_eq!(pool.local_node().unwrap().state, gossip_core::State::Left);
    }
}

#[test]
fn a_wait_for_readiness_returns_at_once_and_reports_after_the_join() {
    // Until its start, the seed leaves connections unanswered.
    let seed = gossip_core::Gossip::with_sockets(loopback("seed"), bound_sockets()).unwrap();
    let _seed_pool = seed.register_pool(PoolConfig::lan(1), None).unwrap();
    let seeds = vec![seed.local_addr().to_string()];
    let (_a, pool, _) = started_with("a", PoolConfig { seeds, ..PoolConfig::lan(1) });
    let (done, results) = mpsc::channel();

    let _call = pool.call_wait_ready(PATIENCE, move |result| _ = done.send(result)).unwrap();

    assert!(results.try_recv().is_err());
    seed.start().unwrap();
    assert_eq!(results.recv_timeout(PATIENCE).unwrap().unwrap(), Readiness::Joined);
    assert_eq!(names(&pool), ["a", "seed"]);
}

#[test]
fn a_wait_for_readiness_reports_that_the_first_node_is_alone() {
    let (_a, pool, _) = started("a");
    let (done, results) = mpsc::channel();

    let _call = pool.call_wait_ready(PATIENCE, move |result| _ = done.send(result)).unwrap();

    assert_eq!(results.recv_timeout(PATIENCE).unwrap().unwrap(), Readiness::Alone);
}

#[test]
fn a_request_to_a_list_returns_at_once_and_reports_the_member_that_took_it() {
    let config = || PoolConfig { suspicion_mult: 100, ..quick(1) };
    let ((_a, a, _), (b_node, b, _)) = (started_with("a", config()), started_with("b", config()));
    join(&a, &b_node);
    let requests = Events::new(1);
    let _server = b.serve("orders", 8, &requests, 0).unwrap();
    let begin = |topic| {
        let (done, results) = mpsc::channel();
        let call = a.call_request_first(["a", "b"], topic, "tea", PATIENCE, move |end| _ = done.send(end));
        (call.unwrap(), results)
    };

    let (_call, results) = begin("orders");
    let Event::Requested { message, responder, .. } = requests.take_one(Some(PATIENCE)).unwrap() else {
        panic!("the queue has only requests");
    };
    assert_eq!(message.bytes, "tea");
    responder.reply("served").unwrap();
    let end = results.recv_timeout(PATIENCE).unwrap().unwrap();
    assert_eq!(end.result.unwrap(), "served");
    assert_eq!(end.chosen.unwrap().index, 1);

    let (_call, results) = begin("unknown");
    let end = results.recv_timeout(PATIENCE).unwrap().unwrap();
    assert!(matches!(end.result, Err(Error::RequestNotTaken(Refusal::UnknownTopic))), "{end:?}");
}
