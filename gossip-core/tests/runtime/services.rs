//! Calls by topic with real sockets and threads. The simulator tests who serves, and how a call moves on.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use gossip_core::{
    CallResult, Error, Event, EventKind, EventKinds, Events, Gossip, Interrupt, LogLevel,
    MAX_ANNOUNCED_TOPICS, Notice, Output, Pool, PoolConfig, Record, Refusal, RequestEnd, Server,
    SubscribeOptions, owners,
};

use crate::support::{PATIENCE, eventually, join, node, quick};

const TOPIC: &str = "sessions";

/// A started node. Its members are slow to be declared dead, so that a busy machine removes no server.
fn start(name: &str) -> (Gossip, Pool) {
    let node = node(name);
    let pool = node.register_pool(PoolConfig { suspicion_mult: 100, ..quick(1) }, None).unwrap();
    node.start().unwrap();
    (node, pool)
}

fn members<const N: usize>(names: [&str; N]) -> [(Gossip, Pool); N] {
    let members = names.map(start);
    for (_, pool) in &members[1..] {
        join(pool, &members[0].0);
    }
    members
}

/// A thread that replies with the name of its node, until this is dropped.
struct Handler {
    requests: Arc<Events>,
    _server: Server,
}

impl Handler {
    fn new(pool: &Pool) -> Self {
        let requests = Events::new(1);
        let server = pool.serve(TOPIC, 64, &requests, 0).unwrap();
        let name = pool.local_node().unwrap().name().to_string();
        let queue = Arc::clone(&requests);
        thread::spawn(move || {
            while let Ok(Event::Requested { responder, .. }) = queue.take_one(None) {
                let _ = responder.reply(name.clone());
            }
        });
        Self { requests, _server: server }
    }
}

impl Drop for Handler {
    fn drop(&mut self) {
        self.requests.close();
    }
}

fn servers(pool: &Pool, topic: &str) -> Vec<String> {
    pool.servers(topic).members().iter().map(|member| member.name().to_string()).collect()
}

#[track_caller]
fn expect_servers(pool: &Pool, names: &[&str]) {
    eventually(&format!("the servers are {names:?}"), || servers(pool, TOPIC) == names);
}

/// The member that has replied with its own name.
fn replier(end: &RequestEnd<Error>) -> String {
    let name = end.chosen.as_ref().unwrap().member.name().to_string();
    assert_eq!(*end.result.as_ref().unwrap(), name);
    name
}

fn warnings(node: &Gossip) -> mpsc::Receiver<Record> {
    let (log, records) = mpsc::channel();
    node.set_log(LogLevel::Warn, Some(Arc::new(move |record: &Record| _ = log.send(record.clone()))))
        .unwrap();
    records
}

fn next_warning(log: &mpsc::Receiver<Record>, text: &str) -> Record {
    let mut records = std::iter::repeat_with(|| log.recv_timeout(PATIENCE).unwrap());
    records.find(|record| record.message.contains(text)).unwrap()
}

fn next_result(events: &Events) -> CallResult {
    match events.take_one(Some(PATIENCE)).unwrap() {
        Event::Result(result) => result,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_servers_are_a_snapshot_sorted_by_name() {
    let [(_c, c), (_b, b), (_a, a)] = members(["c", "b", "a"]);
    let (at_c, _at_a) = (Handler::new(&c), Handler::new(&a));
    expect_servers(&b, &["a", "c"]);
    let snapshot = b.servers(TOPIC);

    drop(at_c);

    expect_servers(&b, &["a"]);
    expect_servers(&a, &["a"]);
    assert_eq!(snapshot.members().len(), 2);
    assert!(servers(&b, "other").is_empty());
}

#[test]
fn a_call_goes_to_the_owner_of_its_key_and_calls_without_one_are_spread() {
    let [(_a, a), (_b, b), (_c, c)] = members(["a", "b", "c"]);
    let _handlers = [&a, &b].map(Handler::new);
    expect_servers(&c, &["a", "b"]);
    let listed = c.servers(TOPIC);

    for key in ["ada", "bob", "cy", "dee", "eve", "fay"] {
        let end = c.call_service(TOPIC, Some(key.as_bytes()), "", PATIENCE).unwrap();
        assert_eq!(replier(&end), owners(key, listed.members()).next().unwrap().name().to_string());
    }
    for name in ["a", "b"] {
        let is_from_it = |_| replier(&c.call_service(TOPIC, None, "", PATIENCE).unwrap()) == name;
        assert!((0..64).any(is_from_it), "{name} gets no calls");
    }
}

#[test]
fn a_call_without_a_server_names_the_topic() {
    let (_a, a) = start("a");

    let end = a.call_service(TOPIC, None, "", Duration::from_millis(10)).unwrap();

    assert!(matches!(end.result, Err(Error::RequestNotTaken(Refusal::NoServer))), "{end:?}");
    assert!(end.chosen.is_none());
    let text = end.into_result().unwrap_err().to_string();
    assert!(text.contains("\"sessions\"") && text.contains("no member serves"), "{text}");
}

#[test]
fn a_node_that_is_not_ready_logs_why_its_own_handler_got_no_call() {
    let node = node("a");
    let seeds = vec![node.local_addr().to_string()];
    let a = node.register_pool(PoolConfig { seeds, ..quick(1) }, None).unwrap();
    let log = warnings(&node);
    node.start().unwrap();
    let _handler = Handler::new(&a);

    let end = a.call_service(TOPIC, None, "", Duration::from_millis(10)).unwrap();

    assert!(matches!(end.result, Err(Error::RequestNotTaken(Refusal::NoServer))), "{end:?}");
    let warning = next_warning(&log, "only once it is ready");
    assert!(warning.fields.contains("ready_timeout") && warning.fields.contains(TOPIC), "{warning}");
}

#[test]
fn queued_calls_wait_for_a_server_and_can_be_cancelled() {
    let [(_a, a), (_b, b)] = members(["a", "b"]);
    let results = Events::new(4);
    for tag in [1, 2] {
        results.call_service(&a, TOPIC, Some(b"key"), "", PATIENCE, tag).unwrap();
    }

    results.cancel(1);
    let cancelled = next_result(&results);
    let _handler = Handler::new(&b);
    let replied = next_result(&results);

    assert!(cancelled.tag == 1 && matches!(cancelled.result, Err(Error::Cancelled)), "{cancelled:?}");
    assert!(
        replied.tag == 2 && matches!(&replied.result, Ok(Output::Reply(reply)) if reply == "b"),
        "{replied:?}"
    );
    assert_eq!(replied.chosen.unwrap().member.name(), "b");
}

#[test]
fn a_request_to_all_has_a_result_for_each_server_or_given_member() {
    let [(_c, c), (_b, b), (_a, a)] = members(["c", "b", "a"]);
    assert!(c.request_all(TOPIC, "", PATIENCE).unwrap().is_empty());
    let _handlers = [&a, &c].map(Handler::new);
    expect_servers(&c, &["a", "c"]);
    expect_servers(&b, &["a", "c"]);
    let results = Events::new(1);

    let of_servers = c.request_all(TOPIC, "", PATIENCE).unwrap();
    let of_members = c.request_all_of(["c", "nobody", "b", "a"], TOPIC, "", PATIENCE).unwrap();
    results.request_all(&b, TOPIC, "", PATIENCE, 7).unwrap();
    let queued = next_result(&results);

    assert_eq!(of_servers.iter().map(replier).collect::<Vec<_>>(), ["a", "c"]);
    let CallResult { tag: 7, result: Ok(Output::Replies(replies)), .. } = queued else {
        panic!("{queued:?}")
    };
    assert_eq!(replies.iter().map(replier).collect::<Vec<_>>(), ["a", "c"]);
    let [first, unknown, without_handler, last] = &of_members[..] else { panic!("{of_members:?}") };
    assert_eq!([first, last].map(replier), ["c", "a"]);
    assert!(matches!(unknown.result, Err(Error::RequestNotTaken(Refusal::NoMember))), "{unknown:?}");
    assert!(matches!(without_handler.result, Err(Error::RequestNotTaken(Refusal::UnknownTopic))));
}

#[test]
fn an_interrupt_ends_a_request_to_all_and_leaves_nothing_behind() {
    let (_a, a) = start("a");
    let requests = Events::new(1);
    let _server = a.serve(TOPIC, 1, &requests, 0).unwrap();
    expect_servers(&a, &["a"]);
    let interrupt = Interrupt::new();

    let result = thread::scope(|scope| {
        let caller = scope.spawn(|| interrupt.during(|| a.request_all(TOPIC, "", PATIENCE * 100)));
        let _request = requests.take_one(Some(PATIENCE)).unwrap();
        interrupt.raise();
        let result = caller.join().unwrap();
        eventually("no command is open", || a.stats().unwrap().machine.commands_open == 0);
        result
    });

    assert!(matches!(result, Err(Error::Cancelled)), "{result:?}");
}

#[test]
fn only_those_who_ask_for_it_get_the_event_and_then_find_the_new_list() {
    let [(_a, a), (_b, b)] = members(["a", "b"]);
    let subscribe = |kinds| {
        let events = Events::new(1024);
        a.subscribe(&events, SubscribeOptions { kinds, ..Default::default() }).unwrap();
        events
    };
    let is_about_servers = |event: &Event| matches!(event, Event::Told { notice: Notice::Servers, .. });
    let default = subscribe(EventKinds::default());
    let asking = subscribe(EventKinds::NONE.with(EventKind::Servers));

    let handler = Handler::new(&b);
    assert!(is_about_servers(&asking.take_one(Some(PATIENCE)).unwrap()));
    assert_eq!(servers(&a, TOPIC), ["b"]);
    drop(handler);
    assert!(is_about_servers(&asking.take_one(Some(PATIENCE)).unwrap()));
    assert!(servers(&a, TOPIC).is_empty());

    // The leave comes after both changes.
    b.leave(PATIENCE).unwrap();
    loop {
        match default.take_one(Some(PATIENCE)).unwrap() {
            Event::Told { notice: Notice::Left(_), .. } => break,
            Event::Told { notice: Notice::Servers | Notice::Updated(_), .. } => {
                panic!("nobody has asked for this")
            }
            _ => {}
        }
    }
}

#[test]
fn a_queue_that_is_closed_or_dropped_withdraws_its_topic() {
    let [(_a, a), (_b, b)] = members(["a", "b"]);
    let [closed, dropped, kept] = [1; 3].map(Events::new);
    let _servers = [("closed", &closed), ("dropped", &dropped), ("kept", &kept)]
        .map(|(topic, queue)| b.serve(topic, 1, queue, 0).unwrap());
    let counts = || ["closed", "dropped", "kept"].map(|topic| servers(&a, topic).len());
    eventually("all topics are announced", || counts() == [1, 1, 1]);

    closed.close();
    eventually("the first is withdrawn", || counts() == [0, 1, 1]);
    drop(dropped);
    eventually("the second is withdrawn", || counts() == [0, 0, 1]);
}

#[test]
fn a_topic_beyond_the_limit_is_logged_and_still_takes_requests_by_name() {
    let (node, a) = start("a");
    let log = warnings(&node);
    let requests = Events::new(1);
    let topics: Vec<_> = (0..MAX_ANNOUNCED_TOPICS).map(|number| format!("topic {number}")).collect();
    let _servers: Vec<_> = topics.iter().map(|topic| a.serve(topic, 1, &requests, 0).unwrap()).collect();

    let _handler = Handler::new(&a);

    let warning = next_warning(&log, "not announced");
    assert!(warning.fields.contains("served=33") && warning.fields.contains(TOPIC), "{warning}");
    eventually("the others are announced", || topics.iter().all(|topic| servers(&a, topic) == ["a"]));
    assert!(servers(&a, TOPIC).is_empty());
    assert_eq!(a.request("a", TOPIC, "", PATIENCE).unwrap(), "a");
}
