//! A queue whose reader is suspended while it holds the lock.

use super::*;
use crate::pool::api::action::Notice;
use crate::pool::api::action::kinds::{EventKind, EventKinds};
use crate::{Config, Gossip, Pool, PoolConfig, PoolId, SubscribeOptions};

const PATIENCE: Duration = Duration::from_secs(30);

/// Two members. The first one fills `events`.
fn pair(events: &Arc<Events>) -> [(Gossip, Pool); 2] {
    let nodes = ["a", "b"].map(|name| {
        let bind_addr = vec![[127, 0, 0, 1].into()];
        let node =
            Gossip::new(Config { name: name.into(), bind_addr, bind_port: 0, ..Config::default() }).unwrap();
        let pool = node.register_pool(PoolConfig::lan(1), None).unwrap();
        node.start().unwrap();
        (node, pool)
    });
    nodes[1].1.join(&[nodes[0].0.local_addr().to_string()], PATIENCE).unwrap();
    nodes[0].1.join(&[nodes[1].0.local_addr().to_string()], PATIENCE).unwrap();
    let kinds = EventKinds::from_iter([EventKind::Message, EventKind::Left, EventKind::Ended]);
    nodes[0]
        .1
        .subscribe(events, SubscribeOptions { kinds, closes_queue: true, ..Default::default() })
        .unwrap();
    nodes
}

fn drain(events: &Events) -> Vec<String> {
    let describe = |event| match event {
        Event::Told { notice: Notice::Message(message), .. } => message.bytes.escape_ascii().to_string(),
        Event::Told { notice: Notice::Left(_), .. } => "left".to_owned(),
        Event::Told { notice: Notice::Ended, .. } => "ended".to_owned(),
        Event::Result(result) => format!("result {}", result.tag),
        Event::Requested { .. } => "request".to_owned(),
        other => format!("{other:?}"),
    };
    events.take(100, Some(Duration::ZERO)).unwrap().into_iter().map(describe).collect()
}

#[test]
fn the_pool_goes_on_and_the_queue_keeps_its_order_and_its_limit() {
    let events = Events::new(2);
    let [(_a, a), (_b, b)] = pair(&events);
    b.send_reliable("a", b"before", PATIENCE).unwrap();

    events.state.inspect(|_| {
        b.send_reliable("a", b"during", PATIENCE).unwrap();
        b.send_reliable("a", b"too many", PATIENCE).unwrap_err();
        b.ping("a", PATIENCE).unwrap();
        b.leave(PATIENCE).unwrap();
        a.shutdown(PATIENCE).unwrap();
    });

    assert_eq!(drain(&events), ["Overflow { dropped: 1 }", "before", "during", "left", "ended"]);
    assert!(events.is_closed());
    assert_eq!(events.stats().dropped, 1);
}

#[test]
fn results_and_requests_keep_their_places() {
    let events = Events::new(8);
    let [(_a, a), (_b, b)] = pair(&events);
    let _server = a.serve("topic", 1, &events, 0).unwrap();
    let number = events.change(|_, calls| calls.add(7, PoolId(1))).0.unwrap();

    let _request = events.state.inspect(|_| {
        b.send_reliable("a", b"first", PATIENCE).unwrap();
        events.end_call(number, Err(crate::Error::Cancelled), false);
        let request = b.call_request("a", "topic", "", PATIENCE, |_| {}).unwrap();
        b.send_reliable("a", b"last", PATIENCE).unwrap();
        request
    });

    let mut seen = drain(&events);
    // Requests and messages have no order among each other.
    seen[2..].sort();
    assert_eq!(seen, ["first", "result 7", "last", "request"]);
}

#[test]
fn a_request_is_withdrawn_although_the_reader_has_the_lock() {
    let events = Events::new(8);
    let [(_a, a), (_b, b)] = pair(&events);
    let _server = a.serve("topic", 1, &events, 0).unwrap();
    let _request = b.call_request("a", "topic", "", PATIENCE, |_| {}).unwrap();

    events.state.take(Some(PATIENCE), |state| {
        assert!(state.is_ready());
        a.shutdown(PATIENCE).unwrap();
    });

    assert_eq!(drain(&events), ["ended"]);
}

#[test]
fn publications_keep_their_order_and_those_of_an_ended_subscription_go() {
    let events = Events::new(1);
    let [(_a, a), (_b, b)] = pair(&Events::new(1));
    let [_odd, _even, ended] =
        ["odd", "even", "ended"].map(|subject| a.subscribe_to(subject, &events, 0).unwrap());
    let subject = |event| match event {
        Ok(Event::Published { publication, .. }) => publication.subject().to_owned(),
        other => format!("{other:?}"),
    };
    let later = Events::new(1);
    let _later = a.subscribe_to("later", &later, 0).unwrap();
    let deliver = || {
        for subject in ["ended", "odd", "even", "odd", "later"] {
            b.publish(subject, b"", PATIENCE).unwrap();
        }
        later.take_one(Some(PATIENCE)).unwrap();
    };
    deliver();

    events.state.inspect(|_| {
        deliver();
        drop(ended);
    });

    let read = [(); 6].map(|()| subject(events.take_one(Some(PATIENCE))));
    assert_eq!(read, ["odd", "even", "odd", "odd", "even", "odd"]);
    assert_eq!((events.stats().pending, events.stats().dropped), (0, 2));
}
