//! Calls that block no thread: they give the results of the blocking functions, and dropping cancels them.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::base::addr::Target;
use gossip_core::internal::pool::api::action::Delivery;
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::api::error::CommandError;
use gossip_core::internal::runtime::error::Error;
use gossip_core::internal::runtime::pool::Pool;
use gossip_core::{Call, Operation, Output};
use gossip_core::{CallResult, Event, Events, WaitError};

use super::support::*;

/// What a call brings, at most once.
type Answer = Receiver<Result<Output, Error>>;

fn begin(pool: &Pool, request: Operation, timeout: Duration) -> (Call, Answer) {
    let (answer, answers) = channel();
    let call = pool.call(request, timeout, move |result| answer.send(result).unwrap()).unwrap();
    (call, answers)
}

fn call(pool: &Pool, request: Operation) -> Result<Output, Error> {
    let (call, answer) = begin(pool, request, PATIENCE);
    let result = answer.recv_timeout(PATIENCE).expect("no answer came");
    drop(call);
    answer.recv().expect_err("a second answer");
    result
}

/// A broadcast that would wait for an hour.
fn broadcast_for_an_hour(pool: &Pool, message: &'static [u8]) -> Result<Output, Error> {
    let request = Operation::Broadcast { name: Bytes::new(), message: Bytes::from_static(message) };
    let (_call, answer) = begin(pool, request, Duration::from_secs(3600));
    answer.recv_timeout(PATIENCE).expect("no answer came")
}

/// An address that accepts connections but never answers, also not over UDP.
fn silent_address() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    (listener, addr)
}

/// Requests that last as long as they may, to an address that never answers.
fn endless(to: SocketAddr) -> Vec<Operation> {
    vec![
        Operation::Join(vec![to.to_string()]),
        Operation::Ping(to.into()),
        Operation::SendReliable(to.into(), Bytes::from(vec![0; 16 << 20])),
        Operation::Doctor(to.to_string()),
    ]
}

#[test]
fn every_request_is_answered_as_its_blocking_function_answers() {
    let ((a, at_a, told_a), (_b, at_b, _)) = (started("a"), started("b"));
    let seed = a.local_addr();

    let Output::Joined(joined) = call(&at_b, Operation::Join(vec![seed.to_string()])).unwrap() else {
        panic!()
    };
    assert_eq!(joined.reached, [seed]);
    eventually("a knows b", || names(&at_a) == ["a", "b"]);
    let to_a = || Target::from(&member(&at_b, "a"));
    let Output::Pinged(rtt) = call(&at_b, Operation::Ping(to_a().into())).unwrap() else { panic!() };
    assert!(rtt > Duration::ZERO);
    let text = format!("a/localhost:{}", seed.port());
    let Output::Found(found) = call(&at_b, Operation::LookUp(text)).unwrap() else { panic!() };
    assert_eq!((found.name, found.addr), (to_a().name, seed));
    for target in ["a".to_owned(), seed.to_string()] {
        let Output::Examined(found) = call(&at_b, Operation::Doctor(target)).unwrap() else { panic!() };
        assert!(found.is_healthy() && found.member.is_some_and(|member| member.name().as_bytes() == b"a"));
    }
    for (request, told) in [
        (Operation::SendReliable(to_a().into(), "by tcp".into()), "stream by tcp"),
        (Operation::Broadcast { name: Bytes::new(), message: "to all".into() }, "datagram to all"),
        (Operation::UpdateNode("new".into()), "updated b new"),
        (Operation::Leave, "left b"),
    ] {
        let response = call(&at_b, request);
        assert!(matches!(response, Ok(Output::Done | Output::Sent(Delivery::Acknowledged))), "{response:?}");
        told_a.expect(told);
    }
}

#[test]
fn errors_are_those_of_the_blocking_functions() {
    let (_a, at_a, _) = started("a");
    let (listener, addr) = silent_address();
    drop(listener);

    let joined = call(&at_a, Operation::Join(vec![addr.to_string()]));
    assert!(matches!(joined, Err(Error::Join(failed)) if failed[0].seed == addr.to_string()));
    let large = call(&at_a, Operation::UpdateNode(Bytes::from(vec![0; 513])));
    assert!(matches!(large, Err(Error::Command(CommandError::TooLarge { size: 513, .. }))));
    assert!(matches!(call(&at_a, Operation::Join(vec!["a:b:c".into()])), Err(Error::Join(_))));
    let sent = call(&at_a, Operation::SendReliable(addr.into(), "x".into()));
    assert!(matches!(sent, Err(Error::Send { to, .. }) if to == addr));
    assert!(matches!(call(&at_a, Operation::Doctor("a:b:c".into())), Err(Error::Net(_))));
    let (_call, answer) = begin(&at_a, Operation::Ping(addr.into()), Duration::from_millis(10));
    assert!(matches!(answer.recv_timeout(PATIENCE).unwrap(), Err(Error::NoResponse(_))));
}

#[test]
fn a_dropped_call_is_cancelled_and_leaves_nothing_behind() {
    let (_a, at_a, _) = started_with("a", idle());
    let (_listener, addr) = silent_address();

    for request in endless(addr) {
        let (call, answer) = begin(&at_a, request, Duration::from_secs(3600));
        eventually("it is under way", || under_way(&at_a) > 0);

        drop(call);

        assert!(matches!(answer.recv_timeout(PATIENCE).unwrap(), Err(Error::Cancelled)));
        eventually("nothing is left of it", || under_way(&at_a) == 0);
    }
}

#[test]
fn a_doctor_that_is_dropped_makes_room_for_another() {
    let (_a, at_a, _) = started_with("a", idle());
    let (_listener, addr) = silent_address();
    let examine = || Operation::Doctor(addr.to_string());
    let (call, _answer) = begin(&at_a, examine(), Duration::from_secs(3600));
    eventually("it is under way", || under_way(&at_a) > 0);
    let busy = begin(&at_a, examine(), PATIENCE).1.recv_timeout(PATIENCE).unwrap();
    assert!(matches!(busy, Err(Error::Command(CommandError::DoctorBusy))), "{busy:?}");

    drop(call);
    eventually("nothing is left of it", || under_way(&at_a) == 0);

    let (_call, answer) = begin(&at_a, examine(), Duration::from_millis(200));
    assert!(matches!(answer.recv_timeout(PATIENCE).unwrap(), Ok(Output::Examined(_))));
}

#[test]
fn a_broadcast_that_is_dropped_while_it_waits_for_room_is_never_sent() {
    let broadcast_mode = gossip_core::BroadcastMode::Plain;
    let queue = PoolConfig { broadcast_queue_depth: 1, broadcast_mode, ..idle() };
    let ((a, at_a, _), (_b, at_b, _)) = (started_with("a", queue), started("b"));
    join(&at_b, &a);
    eventually("the queue is full", || {
        matches!(
            at_a.broadcast(b"first", Duration::ZERO),
            Err(Error::Command(CommandError::QueueFull { .. }))
        )
    });
    let waiting = || at_a.stats().unwrap().broadcasters_waiting;
    let (call, answer) = begin(
        &at_a,
        Operation::Broadcast { name: Bytes::new(), message: "second".into() },
        Duration::from_secs(3600),
    );
    eventually("it waits", || waiting() == 1);
    // As many wait as the queue holds, which is one.
    let refused = broadcast_for_an_hour(&at_a, b"third");
    assert!(matches!(refused, Err(Error::Command(CommandError::QueueFull { limit: 1 }))), "{refused:?}");

    drop(call);

    assert!(matches!(answer.recv_timeout(PATIENCE).unwrap(), Err(Error::Cancelled)));
    eventually("no call waits", || waiting() == 0);
}

#[test]
fn a_shutdown_fails_the_running_calls() {
    for end_node in [false, true] {
        let (a, at_a, _) = started_with("a", idle());
        let (_listener, addr) = silent_address();
        let begun: Vec<_> = endless(addr)
            .into_iter()
            .map(|request| begin(&at_a, request, Duration::from_secs(3600)))
            .collect();
        eventually("all are under way", || at_a.stats().unwrap().machine.commands_open == begun.len() as u64);

        if end_node { a.shutdown(PATIENCE) } else { at_a.shutdown(PATIENCE) }.unwrap();

        for (_call, answer) in begun {
            let result = answer.recv_timeout(PATIENCE).unwrap();
            assert!(matches!(result, Err(Error::Closed)), "{result:?}");
        }
        let late = at_a.call(Operation::Leave, PATIENCE, |_| panic!("answered"));
        assert!(matches!(late, Err(Error::Closed)));
    }
}

/// The next result that a queue brings, and its tag.
fn result(events: &Events) -> (u64, Result<Output, Error>) {
    for event in std::iter::from_fn(|| events.take(1, Some(PATIENCE)).ok()).flatten() {
        if let Event::Result(CallResult { tag, result, .. }) = event {
            return (tag, result);
        }
    }
    panic!("no result came")
}

#[test]
fn a_queue_brings_each_result_once_and_has_room_for_all_of_them() {
    let (_a, at_a, _) = started_with("a", idle());
    let (_listener, addr) = silent_address();
    let events = Events::new(endless(addr).len());
    let begin = |request, tag| events.call(&at_a, request, Duration::from_secs(3600), tag);

    for (request, tag) in endless(addr).into_iter().zip(1..) {
        begin(request, tag).unwrap();
    }
    let refused = begin(Operation::Leave, 9).unwrap_err();
    assert!(matches!(refused, Error::QueueFull(4)), "{refused}");
    assert_eq!([events.cancel(2), events.cancel(2)], [1, 0]);
    assert!(matches!(begin(Operation::Leave, 9), Err(Error::QueueFull(_))), "a result has not been taken");
    assert!(matches!(result(&events), (2, Err(Error::Cancelled))));
    begin(Operation::LookUp("127.0.0.1:1".into()), 9).unwrap();
    assert!(matches!(result(&events), (9, Ok(Output::Found(_)))));
    events.close();

    let mut ended: Vec<_> = (0..3).map(|_| result(&events)).collect();
    ended.sort_by_key(|(tag, _)| *tag);
    assert!(matches!(&ended[..], [(1, Err(Error::Cancelled)), (3, _), (4, _)]), "{ended:?}");
    assert!(matches!(events.take(1, None), Err(WaitError::Closed)));
    assert!(matches!(begin(Operation::Leave, 9), Err(Error::Closed)));
    eventually("nothing is left of them", || under_way(&at_a) == 0);
}

#[test]
fn the_end_of_the_pool_wakes_the_program_for_the_last_results() {
    let (_a, at_a, _) = started_with("a", idle());
    let (_listener, addr) = silent_address();
    let (events, woken) = (Events::new(10), Arc::new(AtomicUsize::new(0)));
    let wakes = Arc::clone(&woken);
    events.set_waker(move || _ = wakes.fetch_add(1, Ordering::SeqCst));
    events.call(&at_a, Operation::Join(vec![addr.to_string()]), Duration::from_secs(3600), 1).unwrap();

    at_a.shutdown(PATIENCE).unwrap();

    assert!(woken.load(Ordering::SeqCst) > 0);
    assert!(matches!(&events.take(1, Some(Duration::ZERO)).unwrap()[..], [Event::Result(it)] if it.tag == 1));
    assert!(matches!(events.call(&at_a, Operation::Leave, PATIENCE, 2), Err(Error::Closed)));
    assert!(events.take(1, Some(Duration::ZERO)).is_err(), "a call that did not begin has no result");
}
