//! Requests and ordered messages with real sockets and threads. The simulator tests the rules of links.

use std::collections::VecDeque;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use gossip_core::{
    Asks, CommandError, Delegate, Error, Event, Events, Gossip, Key, Keyring, MAX_REQUEST_LEN, Notice,
    Operation, Pool, PoolConfig, Refusal, Responder, UserMessage,
};

use crate::support::{PATIENCE, eventually, join, node, quick};

/// Members that are slow to be declared dead, so that a busy machine ends no request.
fn config() -> PoolConfig {
    let keyring = Keyring::new([], Some(Key::new(&[1; 16]).unwrap())).unwrap();
    PoolConfig { keyring, suspicion_mult: 100, enable_compression: false, ..quick(1) }
}

fn start(name: &str, delegate: Option<Arc<dyn Delegate>>) -> (Gossip, Pool) {
    let node = node(name);
    let pool = node.register_pool(config(), delegate).unwrap();
    node.start().unwrap();
    (node, pool)
}

/// The members "a" and "b".
fn pair(delegate: Option<Arc<dyn Delegate>>) -> [(Gossip, Pool); 2] {
    let (a, b) = (start("a", None), start("b", delegate));
    join(&a.1, &b.0);
    [a, b]
}

fn next_request(events: &Events) -> (UserMessage, Responder) {
    match events.take_one(Some(PATIENCE)).unwrap() {
        Event::Requested { message, responder, .. } => (message, responder),
        other => panic!("{other:?}"),
    }
}

/// Begins a request, and returns the channel of its result.
fn begin(pool: &Pool, to: &str, topic: &str, data: impl Into<Bytes>) -> mpsc::Receiver<Result<Bytes, Error>> {
    let (done, result) = mpsc::channel();
    let call = pool.call_request(to, topic, data, PATIENCE, move |result| _ = done.send(result));
    std::mem::forget(call.unwrap());
    result
}

fn refusal(result: Result<Bytes, Error>) -> Refusal {
    match result {
        Err(Error::RequestNotTaken(refusal)) => refusal,
        other => panic!("{other:?}"),
    }
}

#[test]
fn each_response_reaches_the_caller_on_another_node_and_on_the_same() {
    let [(_a, a), (_b, b)] = pair(None);
    let events = Events::new(1);
    let _server = b.serve("t", 8, &events, 0).unwrap();

    for (caller, name) in [(&a, "a"), (&b, "b")] {
        let respond = |how: fn(UserMessage, Responder)| {
            let result = begin(caller, "b", "t", vec![7; MAX_REQUEST_LEN]);
            let (message, responder) = next_request(&events);
            assert!(message.encrypted && message.sender == Some(name.into()) && responder.topic() == "t");
            how(message, responder);
            result.recv().unwrap()
        };
        let failure = |result: Result<Bytes, Error>| result.unwrap_err().to_string();

        let reply = respond(|message, responder| responder.reply(message.bytes).unwrap());
        assert!(reply.unwrap() == vec![7; MAX_REQUEST_LEN]);
        assert_eq!(
            failure(respond(|_, responder| responder.fail("no\nway").unwrap())),
            "request failed: no\\nway"
        );
        assert!(failure(respond(|_, _| {})).ends_with("dropped the request"));
        let too_large =
            respond(|_, responder| assert!(responder.reply(vec![0; MAX_REQUEST_LEN + 1]).is_err()));
        assert!(failure(too_large).contains("1048577 bytes"));
        assert_eq!(refusal(respond(|_, responder| responder.decline().unwrap())), Refusal::Declined);
    }
    let stats = a.stats().unwrap().machine;
    assert_eq!((stats.requests_replied, stats.requests_failed, stats.requests_not_taken), (1, 3, 1));
    assert!(stats.stream_bytes_sent > 5 << 20, "the bytes of an open link are counted");
}

#[test]
fn requests_that_cannot_run_are_refused_at_once() {
    let [(_a, a), (_b, b)] = pair(None);
    let events = Events::new(1);
    let server = b.serve("t", 1, &events, 0).unwrap();
    let ask = |to, topic| a.request(to, topic, "x", PATIENCE);

    assert_eq!(refusal(ask("b", "other")), Refusal::UnknownTopic);
    assert_eq!(refusal(ask("gone.invalid", "t")), Refusal::NoMember);
    assert_eq!(refusal(a.request("b", "t", "x", Duration::ZERO)), Refusal::Expired);
    assert!(matches!(ask("b", ""), Err(Error::Command(CommandError::InvalidTopic))));
    let too_large = a.request("b", "t", vec![0; MAX_REQUEST_LEN + 1], PATIENCE);
    assert!(matches!(too_large, Err(Error::Command(CommandError::TooLarge { .. }))));
    assert!(matches!(b.serve("t", 1, &events, 0), Err(Error::Command(CommandError::TopicServed(_)))));
    let taken = begin(&a, "b", "t", "x");
    assert_eq!(refusal(ask("b", "t")), Refusal::TopicFull);
    drop(server);
    assert_eq!(refusal(ask("b", "t")), Refusal::UnknownTopic);
    next_request(&events).1.reply("late").unwrap();
    assert_eq!(taken.recv().unwrap().unwrap(), "late");
    let _server = b.serve("t", 1, &events, 0).unwrap();
    events.close();
    assert_eq!(refusal(ask("b", "t")), Refusal::UnknownTopic);
}

#[test]
fn requests_in_a_queue_that_is_dropped_are_not_taken() {
    let [(_a, a), (_b, b)] = pair(None);
    let events = Events::new(1);
    b.serve("t", 8, &events, 0).unwrap().detach();
    let result = begin(&a, "b", "t", "x");
    eventually("the request is queued", || events.stats().pending == 1);

    drop(events);

    assert_eq!(refusal(result.recv().unwrap()), Refusal::UnknownTopic);
}

#[test]
fn a_panic_in_the_function_of_a_call_does_not_end_the_pool() {
    let (_node, pool) = start("a", None);

    let _call = pool.call_request("a", "t", "x", PATIENCE, |_| panic!("as a test")).unwrap();

    for _ in 0..2 {
        assert_eq!(refusal(pool.request("a", "t", "x", PATIENCE)), Refusal::UnknownTopic);
    }
}

/// The driver reads and writes the sockets of links itself, and must still find time for its datagrams.
#[test]
fn pings_are_answered_while_large_calls_never_pause() {
    let [(_a, a), (b_node, b)] = pair(None);
    let events = Events::new(64);
    let _server = b.serve("t", 64, &events, 0).unwrap();
    let request = Bytes::from(vec![7; MAX_REQUEST_LEN]);
    let is_over = AtomicBool::new(false);

    thread::scope(|scope| {
        let flood = scope.spawn(|| {
            let mut open: VecDeque<_> = (0..8).map(|_| begin(&a, "b", "t", request.clone())).collect();
            while let Some(result) = open.pop_front() {
                let (message, responder) = next_request(&events);
                if !is_over.load(Relaxed) {
                    open.push_back(begin(&a, "b", "t", request.clone()));
                }
                responder.reply(message.bytes).unwrap();
                assert!(result.recv().unwrap().unwrap() == request);
            }
        });
        let answered = (0..20).take_while(|_| a.ping(b_node.local_addr(), PATIENCE).is_ok()).count();
        is_over.store(true, Relaxed);
        flood.join().unwrap();
        assert_eq!(answered, 20);
    });
}

#[test]
fn a_caller_that_is_stopping_gets_its_reply_and_a_leave_waits_for_it() {
    let [(a_node, a), (b_node, b)] = pair(None);
    let events = Events::new(1);
    let _server = b.serve("t", 8, &events, 0).unwrap();
    let result = begin(&a, "b", "t", "x");
    let (_, responder) = next_request(&events);
    a_node.stop_accepting().unwrap();

    thread::scope(|scope| {
        scope.spawn(|| {
            b.leave(PATIENCE).unwrap();
            b_node.shutdown(PATIENCE).unwrap();
        });
        eventually("b has announced its leave", || a.members().find(b"b").is_none());
        responder.reply("y").unwrap();
    });

    assert_eq!(result.recv().unwrap().unwrap(), "y");
}

#[test]
fn open_requests_end_when_they_are_cancelled_and_with_the_pool() {
    let [(a_node, a), (_b, b)] = pair(None);
    let (requests, results) = (Events::new(1), Events::new(8));
    let _server = b.serve("t", 8, &requests, 0).unwrap();
    for tag in [1, 2] {
        results.request(&a, "b", "t", "x", PATIENCE, tag).unwrap();
    }
    let _held = [next_request(&requests), next_request(&requests)];

    results.cancel(1);
    eventually("the pool has ended the call", || a.stats().unwrap().machine.requests_in_doubt == 1);
    a_node.shutdown(PATIENCE).unwrap();

    let ended = results.take(8, Some(Duration::ZERO)).unwrap();
    let [Event::Result(first), Event::Result(second)] = &ended[..] else { panic!("{ended:?}") };
    assert!(
        matches!((&first.result, &second.result), (Err(Error::Cancelled), Err(Error::Closed))),
        "{ended:?}"
    );
}

#[test]
fn a_message_callback_can_make_a_request_to_the_sender() {
    struct Asking(std::sync::OnceLock<Pool>, mpsc::Sender<Result<Bytes, Error>>);
    impl Delegate for Asking {
        fn notify_msg(&self, message: &UserMessage) {
            let _ = self.1.send(self.0.wait().request("a", "t", message.bytes.clone(), PATIENCE));
        }
    }
    let (done, result) = mpsc::channel();
    let delegate = Arc::new(Asking(std::sync::OnceLock::new(), done));
    let [(_a, a), (b_node, b)] = pair(Some(delegate.clone()));
    delegate.0.get_or_init(|| b);
    let events = Events::new(1);
    let _server = a.serve("t", 8, &events, 0).unwrap();

    thread::scope(|scope| {
        scope.spawn(|| next_request(&events).1.reply("y").unwrap());
        a.send_reliable("b", b"x", PATIENCE).unwrap();
    });

    assert_eq!(result.recv().unwrap().unwrap(), "y");
    b_node.shutdown(PATIENCE).unwrap();
}

#[test]
fn messages_of_all_sizes_keep_their_order_while_the_key_is_rotated() {
    const COUNT: u32 = 3000;
    let events = Events::new(2 * COUNT as usize);
    let [(_a, a), (_b, b)] = pair(Some(events.delegate(0, Asks::default())));
    let (done, results) = mpsc::channel();
    let (old, new) = (Key::new(&[1; 16]).unwrap(), Key::new(&[2; 32]).unwrap());

    for number in 0..COUNT {
        let mut message = number.to_be_bytes().to_vec();
        message.resize(if number % 300 == 7 { 500_000 } else { 4 + number as usize % 200 }, 0);
        let done = done.clone();
        let request = Operation::SendReliable("b".into(), message.into());
        std::mem::forget(a.call(request, PATIENCE, move |result| _ = done.send(result)).unwrap());
        for pool in [&a, &b] {
            match number {
                700 => pool.add_key(new.clone()).unwrap(),
                1400 => pool.use_key(&new).unwrap(),
                2100 => pool.remove_key(&old).unwrap(),
                _ => {}
            }
        }
    }

    results.iter().take(COUNT as usize).for_each(|result| _ = result.unwrap());
    let numbers = events.take(usize::MAX, None).unwrap().into_iter().filter_map(|event| match event {
        Event::Told { notice: Notice::Message(message), .. } => {
            Some(u32::from_be_bytes(*message.bytes.first_chunk()?))
        }
        _ => None,
    });
    assert!(numbers.eq(0..COUNT));
}

#[test]
fn queued_requests_disappear_when_they_are_cancelled_or_expire() {
    let [(_a, a), (_b, b)] = pair(None);
    let events = Events::new(1);
    let server = b.serve("t", 8, &events, 0).unwrap();
    let call = |data, timeout| a.call_request("b", "t", data, timeout, drop).unwrap();
    let [_first, cancelled, _last] = ["first", "cancelled", "last"].map(|data| call(data, 10 * PATIENCE));
    eventually("all are queued", || events.stats().pending == 3);

    assert!(b.request("b", "t", "expired", Duration::from_millis(200)).is_err());
    drop((server, cancelled));

    eventually("two are left", || events.stats().pending == 2);
    assert_eq!([(); 2].map(|()| next_request(&events).0.bytes), ["first", "last"]);
}

#[test]
fn unread_requests_are_not_taken_at_a_leave_or_a_shutdown() {
    for stop in [Pool::leave, Pool::shutdown] {
        let [(_a, a), (_b, b)] = pair(None);
        let events = Events::new(1);
        let _server = b.serve("t", 8, &events, 0).unwrap();
        let result = begin(&a, "b", "t", "");
        eventually("it is queued", || events.stats().pending == 1);

        stop(&b, PATIENCE).unwrap();

        assert_eq!(refusal(result.recv().unwrap()), Refusal::Leaving);
        assert_eq!(events.stats().pending, 0);
    }
}

#[test]
fn messages_wait_for_a_queue_that_is_read_and_are_refused_by_one_that_is_not() {
    let (inbox, results) = (Events::new(2), Events::new(100));
    // The event of a ping would need room too.
    let messages = [gossip_core::EventKind::Message].into_iter().collect();
    let [(_a, a), (_b, b)] = pair(Some(inbox.delegate_for(0, Asks::default(), messages)));
    let (to, _) = a.look_up("b", PATIENCE).unwrap();

    for number in 0..100 {
        results
            .call(&a, Operation::SendReliable(to.clone().into(), vec![number].into()), PATIENCE, 0)
            .unwrap();
    }

    let events = std::iter::repeat_with(|| inbox.take_one(Some(PATIENCE)).unwrap());
    let numbers = events.filter_map(|event| match event {
        Event::Told { notice: Notice::Message(message), .. } => Some(message.bytes[0]),
        _ => None,
    });
    assert!(numbers.take(100).eq(0..100));
    assert_eq!(inbox.stats().dropped, 0);
    let [first, second, third] = [(); 3].map(|()| b.send_reliable("b", b"unread", Duration::from_secs(6)));
    assert!(first.is_ok() && second.is_ok());
    assert!(third.unwrap_err().to_string().contains("its queue is full"));
}
