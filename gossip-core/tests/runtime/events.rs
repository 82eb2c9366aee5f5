//! The events and questions of pools, read from a queue instead of callbacks.

use std::collections::VecDeque;
use std::net::{TcpStream, UdpSocket};
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use gossip_core::{
    Answer, Asks, Delegate, Error, Event, EventKind, EventKinds, Events, ExchangeError, Gossip, Notice, Pool,
    PoolConfig, PoolId, Question, Refusal, Reply, Source, SubscribeOptions, WaitError, dial,
};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::support::*;

/// Probes go on for ever; so many events without the one that a test waits for are in vain.
const IN_VAIN: usize = 100;

/// Takes events until one of them is what a test waits for.
struct Taker {
    queue: Arc<Events>,
    /// Taken and not looked at.
    taken: VecDeque<Event>,
}

impl Taker {
    fn new(queue: &Arc<Events>) -> Self {
        Self { queue: Arc::clone(queue), taken: VecDeque::new() }
    }

    fn next(&mut self) -> Event {
        if self.taken.is_empty() {
            self.taken.extend(self.queue.take(16, Some(PATIENCE)).expect("nothing comes any more"));
        }
        self.taken.pop_front().unwrap()
    }

    /// The source of the next notice that `wanted` selects. Other events are dropped.
    fn notice(&mut self, wanted: impl Fn(&Notice) -> bool) -> Source {
        let mut others = Vec::new();
        while others.len() < IN_VAIN {
            match self.next() {
                Event::Told { source, notice } if wanted(&notice) => return source,
                other => others.push(other),
            }
        }
        panic!("no such notice but {others:?}");
    }

    /// The next question that `wanted` selects. Other questions stay open for a later reader.
    fn question(&mut self, wanted: impl Fn(&Question) -> bool) -> Answer {
        let mut others = Vec::new();
        while others.len() < IN_VAIN {
            match self.next() {
                Event::Asked { question, answer, .. } if wanted(&question) => {
                    let open = others.into_iter().filter(|event| matches!(event, Event::Asked { .. }));
                    open.rev().for_each(|event| self.taken.push_front(event));
                    return answer;
                }
                other => others.push(other),
            }
        }
        panic!("no such question but {others:?}");
    }
}

fn joined(name: &str) -> impl Fn(&Notice) -> bool {
    move |notice| matches!(notice, Notice::Joined(member) if member.name().as_bytes() == name.as_bytes())
}

fn said(text: &str) -> impl Fn(&Notice) -> bool {
    move |notice| matches!(notice, Notice::Message(message) if message.bytes == text.as_bytes())
}

/// A started node with one pool whose questions come from a queue.
fn asking(name: &str, config: PoolConfig, asks: Asks) -> (Gossip, Pool, Taker) {
    let (gossip, events) = (node(name), Events::new(64));
    let pool = gossip.register_pool(config, Some(events.delegate(0, asks))).unwrap();
    gossip.start().unwrap();
    (gossip, pool, Taker::new(&events))
}

/// A pool whose questions stay open for as long as any test runs.
fn patient() -> PoolConfig {
    PoolConfig { query_timeout: PATIENCE, ..quick(1) }
}

/// Joins without waiting for the other side to know.
fn reach(pool: &Pool, seed: &Gossip) -> Result<(), Error> {
    pool.join(&[seed.local_addr().to_string()], PATIENCE).map(|_| ())
}

fn defaulted(pool: &Pool) -> u64 {
    pool.stats().unwrap().questions_defaulted
}

#[test]
fn one_queue_serves_pools_of_several_nodes_and_names_the_source() {
    let events = Events::new(256);
    let (a, b) = (node("a"), node("b"));
    for (gossip, tag) in [(&a, 100), (&b, 200)] {
        let delegate = events.delegate(tag, Asks::default());
        for id in [1, 2] {
            gossip.register_pool(quick(id), Some(Arc::clone(&delegate))).unwrap();
        }
        gossip.start().unwrap();
    }
    let mut taker = Taker::new(&events);

    for pool in b.pools() {
        join(&pool, &a);
        pool.send_reliable(&member(&pool, "a"), b"to a", PATIENCE).unwrap();
        let source = taker.notice(said("to a"));
        assert_eq!((source.tag, source.pool), (100, pool.id()));
    }
    a.pool(PoolId(2)).unwrap().send_reliable(&member(&b.pools()[1], "b"), b"to b", PATIENCE).unwrap();
    let source = taker.notice(said("to b"));

    assert_eq!((source.tag, source.pool), (200, PoolId(2)));
}

#[test]
fn the_end_of_one_pool_is_an_event_and_the_others_go_on() {
    let events = Events::new(256);
    let a = node("a");
    let delegate = events.delegate(0, Asks::default());
    let pools = [1, 2].map(|id| a.register_pool(quick(id), Some(Arc::clone(&delegate))).unwrap());
    a.start().unwrap();
    let mut taker = Taker::new(&events);

    pools[0].shutdown(PATIENCE).unwrap();
    let ended = taker.notice(|notice| matches!(notice, Notice::Ended));
    let (_b, second, _) = started_with("b", quick(2));
    join(&second, &a);
    let source = taker.notice(joined("b"));
    a.shutdown(PATIENCE).unwrap();
    let last = taker.notice(|notice| matches!(notice, Notice::Ended));

    assert_eq!([ended.pool, source.pool, last.pool].map(|pool| pool.0), [1, 2, 2]);
    assert_eq!(events.take(1, Some(Duration::ZERO)).unwrap_err(), WaitError::Timeout);
    events.close();
    assert_eq!(events.take(1, None).unwrap_err(), WaitError::Closed);
}

#[test]
fn a_subscription_begins_with_the_current_members_and_misses_no_join() {
    let (a, pool_a, told_a) = started("a");
    let others: Vec<_> = ["b", "c", "d"].map(started).into();
    let kinds = EventKinds::from_iter([EventKind::Joined, EventKind::Ended]);
    let options = SubscribeOptions { kinds, tag: 9, with_members: true, closes_queue: true };

    // The queues come while the members do.
    let queues = thread::scope(|scope| {
        others.iter().for_each(|(_, pool, _)| drop(scope.spawn(|| join(pool, &a))));
        let subscribe = |_| {
            let events = Events::new(64);
            pool_a.subscribe(&events, options).unwrap();
            events
        };
        (0..16).map(subscribe).collect::<Vec<_>>()
    });
    eventually("all are there", || pool_a.num_members() == 4);
    told_a.expect("joined d");
    a.shutdown(PATIENCE).unwrap();

    for events in queues {
        let mut names: Vec<_> = events.take(64, Some(PATIENCE)).unwrap().into_iter().map(told_name).collect();
        assert_eq!(names.pop().unwrap(), "ended", "{names:?}");
        names.sort_unstable();
        assert_eq!(names, ["a", "b", "c", "d"], "each once");
        assert_eq!(events.take(1, None).unwrap_err(), WaitError::Closed);
    }
    assert!(matches!(pool_a.subscribe(&Events::new(1), options), Err(Error::Closed)));
}

fn told_name(event: Event) -> String {
    match event {
        Event::Told { source: Source { tag: 9, .. }, notice: Notice::Joined(member) } => {
            member.name().to_string()
        }
        Event::Told { notice: Notice::Ended, .. } => "ended".to_owned(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_reliable_message_is_taken_if_one_of_several_queues_holds_it() {
    let (a, b) = (node("a"), started("b"));
    // Before the start it is as after it.
    let pool_a = a.register_pool(quick(1), None).unwrap();
    let options = SubscribeOptions { kinds: EventKinds::NONE.with(EventKind::Message), ..Default::default() };
    let (small, large) = (Events::new(1), Events::new(2));
    [&small, &large].into_iter().for_each(|events| pool_a.subscribe(events, options).unwrap());
    a.start().unwrap();
    join(&b.1, &a);
    let to = member(&b.1, "a");
    let send = || match b.1.send_reliable(&to, b"x", PATIENCE) {
        Err(Error::Send { error: ExchangeError::NotTaken(refusal), .. }) => Some(refusal),
        sent => sent.map(|_| None).unwrap(),
    };

    assert_eq!([send(), send(), send()], [None, None, Some(Refusal::QueueFull)]);
    assert_eq!((small.stats().accepted, large.stats().accepted), (1, 2));
    small.close();
    drop(large);

    assert_eq!(send(), Some(Refusal::Unheard));
}

#[test]
fn wakers_are_called_by_callback_threads_and_shutdown_waits_for_them() {
    let (a, events) = (node("a"), Events::new(64));
    let (tell, threads) = std::sync::mpsc::channel();
    events.set_waker(move || drop(tell.send(thread::current().name().map(str::to_owned))));
    a.register_pool(quick(1), Some(events.delegate(0, Asks::default()))).unwrap();

    a.start().unwrap();
    let first = threads.recv_timeout(PATIENCE).unwrap().unwrap();
    a.shutdown(PATIENCE).unwrap();
    let taken = events.take(64, None).unwrap();

    assert!(first.starts_with("gossip-cb-"), "{first}");
    assert!(matches!(taken.last(), Some(Event::Told { notice: Notice::Ended, .. })), "{taken:?}");
}

#[test]
fn a_message_has_its_pool_sender_and_transport() {
    let (a, _, mut taker) = asking("a", quick(1), Asks::default());
    let (b, pool_b, _) = started("b");
    join(&pool_b, &a);
    let to = member(&pool_b, "a");
    let mut heard = || loop {
        if let Event::Told { notice: Notice::Message(message), .. } = taker.next() {
            return message;
        }
    };

    pool_b.send_best_effort(&to, b"quick").unwrap();
    let quick = heard();
    pool_b.send_reliable(&to, b"sure", PATIENCE).unwrap();
    let sure = heard();

    assert_eq!((quick.pool, quick.from, quick.reliable), (PoolId(1), b.local_addr(), false));
    assert_eq!((sure.pool, sure.from.ip(), sure.reliable), (PoolId(1), b.local_addr().ip(), true));
}

#[test]
fn verdicts_on_members_are_given_to_the_queue_from_any_thread() {
    let asks = Asks { admit_alive: true, ..Asks::default() };
    let (a, pool_a, mut taker) = asking("a", patient(), asks);
    let verdicts = thread::spawn(move || {
        loop {
            match taker.next() {
                Event::Asked { question: Question::AdmitAlive(member), answer, .. } => {
                    if member.name().as_bytes() == b"c" { answer.refuse("not here") } else { answer.admit() }
                }
                Event::Told { notice: Notice::Ended, .. } => return,
                _ => {}
            }
        }
    });
    let (_b, pool_b, _) = started("b");
    let (_c, pool_c, _) = started("c");

    join(&pool_b, &a);
    reach(&pool_c, &a).unwrap();

    eventually("c knows them", || names(&pool_c) == ["a", "b", "c"]);
    assert_eq!(names(&pool_a), ["a", "b"]);
    a.shutdown(PATIENCE).unwrap();
    verdicts.join().unwrap();
}

#[test]
fn the_verdict_on_a_merge_and_the_state_for_it_are_given_to_the_queue() {
    let asks = Asks { admit_merge: true, local_state: true, ..Asks::default() };
    let (b, pool_b, mut taker) = asking("b", patient(), asks);
    let (a, _, told_a) = started("a");
    let is_state = |question: &Question| matches!(question, Question::LocalState { join: true });
    let is_merge =
        |question: &Question| matches!(question, Question::AdmitMerge(members) if !members.is_empty());

    thread::scope(|scope| {
        let refused = scope.spawn(|| reach(&pool_b, &a));
        taker.question(is_state).give(Reply::State("asked".into()));
        taker.question(is_merge).refuse("not today");
        let error = refused.join().unwrap().unwrap_err();
        assert!(matches!(&error, Error::Join(failed) if failed[0].reason.contains("not today")), "{error:?}");

        // a knows b now and may announce itself, which makes b begin further push/pulls.
        scope.spawn(move || {
            loop {
                match taker.next() {
                    Event::Asked { question: Question::LocalState { .. }, answer, .. } => {
                        answer.give(Reply::State("asked again".into()));
                    }
                    Event::Asked { answer, .. } => answer.admit(),
                    Event::Told { notice: Notice::Ended, .. } => return,
                    _ => {}
                }
            }
        });
        reach(&pool_b, &a).unwrap();
        told_a.expect("state asked true");
        told_a.expect("state asked again true");
        let seen = (names(&pool_b), defaulted(&pool_b));
        // First, or a failure would leave the scope waiting for its thread.
        b.shutdown(PATIENCE).unwrap();
        assert_eq!(seen, (vec!["a".to_owned(), "b".to_owned()], 0));
    });
}

#[test]
fn a_dropped_answer_is_the_default_at_once() {
    let asks = Asks { admit_merge: true, local_state: true, ..Asks::default() };
    let (_b, pool_b, mut taker) = asking("b", patient(), asks);
    pool_b.set_local_state(b"published").unwrap();
    let (a, _, told_a) = started("a");

    // Without an answer at all the patience of the questions would outlast that of the join.
    let error = thread::scope(|scope| {
        let joining = scope.spawn(|| reach(&pool_b, &a));
        drop(taker.question(|question| matches!(question, Question::LocalState { .. })));
        drop(taker.question(|question| matches!(question, Question::AdmitMerge(_))));
        joining.join().unwrap().unwrap_err()
    });

    assert!(matches!(&error, Error::Join(failed) if failed[0].reason.contains("refused")), "{error:?}");
    told_a.expect("state published true");
    assert_eq!(defaulted(&pool_b), 2);
}

#[test]
fn an_answer_that_comes_too_late_is_ignored_and_counted() {
    let asks = Asks { admit_merge: true, ..Asks::default() };
    // Long enough for the question to reach the queue in time on a busy machine.
    let config = PoolConfig { query_timeout: Duration::from_secs(1), ..quick(1) };
    let (_b, pool_b, mut taker) = asking("b", config, asks);
    let (a, _, _) = started("a");

    let error = reach(&pool_b, &a).unwrap_err();
    let answer = taker.question(|question| matches!(question, Question::AdmitMerge(_)));
    assert_eq!((answer.time_left(), defaulted(&pool_b)), (Duration::ZERO, 0));
    answer.admit();

    assert!(matches!(&error, Error::Join(_)), "{error:?}");
    assert_eq!(defaulted(&pool_b), 1);
    assert!(pool_b.stats().unwrap().machine.merges_refused >= 1);
}

#[test]
fn questions_that_find_the_queue_full_closed_or_gone_have_their_default_at_once() {
    let asks = Asks { admit_merge: true, ..Asks::default() };
    let (b, events) = (node("b"), Events::new(1));
    let pool_b = b.register_pool(patient(), Some(events.delegate(0, asks))).unwrap();
    b.start().unwrap();
    let (a, _, _) = started("a");
    // The message is not taken, so that the queue is full.
    pool_b.send_to_address(b.local_addr(), b"hi").unwrap();
    eventually("the queue is full", || events.stats().accepted > 1);

    let when_full = reach(&pool_b, &a).unwrap_err();
    let dropped = events.take(8, Some(PATIENCE)).unwrap();
    events.close();
    let when_closed = reach(&pool_b, &a).unwrap_err();
    drop(events);
    let when_gone = reach(&pool_b, &a).unwrap_err();

    for error in [when_full, when_closed, when_gone] {
        assert!(matches!(&error, Error::Join(failed) if failed[0].reason.contains("refused")), "{error:?}");
    }
    assert!(matches!(dropped[..], [Event::Overflow { dropped: 1.. }, ..]), "{dropped:?}");
    // Three, or more if b has heard of a meanwhile and asked it for its state.
    assert!(defaulted(&pool_b) >= 3, "{}", defaulted(&pool_b));
}

/// The delegate of `a` that gives this answer to each question, or never any.
fn answering(asks: Asks, reply: Option<Reply>) -> Arc<dyn Delegate> {
    let events = Events::new(1 << 16);
    let delegate = events.delegate(0, asks);
    thread::spawn(move || {
        let mut unanswered = Vec::new();
        while let Ok(taken) = events.take(16, Some(PATIENCE)) {
            for event in taken {
                match (event, &reply) {
                    (Event::Asked { answer, .. }, Some(reply)) => answer.give(reply.clone()),
                    (Event::Asked { answer, .. }, None) => unanswered.push(answer),
                    (Event::Told { notice: Notice::Ended, .. }, _) => return,
                    _ => {}
                }
            }
        }
    });
    delegate
}

#[test]
fn whether_a_silent_node_is_pinged_over_tcp_can_be_answered_from_the_queue() {
    let asks = Asks { allow_stream_ping: true, ..Asks::default() };

    for (reply, pinged) in [(Some(Reply::Admit), true), (Some(Reply::Refuse), false), (None, true)] {
        let delegate = answering(asks, reply.clone());
        // What is not answered is to have its default while the probe goes on.
        let query_timeout = if reply.is_some() { PATIENCE } else { Duration::from_millis(50) };
        assert_eq!(is_pinged_over_tcp(delegate, query_timeout, |_| {}), pinged, "{reply:?}");
    }
}

#[test]
fn without_any_answer_each_question_has_its_default_at_its_deadline() {
    let silent = |asks| {
        let config = PoolConfig { query_timeout: Duration::from_millis(50), ..quick(1) };
        let (gossip, delegate) = (node("b"), answering(asks, None));
        let pool = gossip.register_pool(config, Some(delegate)).unwrap();
        pool.set_local_state(b"published").unwrap();
        gossip.start().unwrap();
        (gossip, pool)
    };
    let (a, _, told_a) = started("a");

    let (b, pool) = silent(Asks { local_state: true, ..Asks::default() });
    reach(&pool, &a).unwrap();
    told_a.expect("state published true");
    b.leave(PATIENCE).unwrap();
    b.shutdown(PATIENCE).unwrap();

    let (b, pool) = silent(Asks { admit_merge: true, ..Asks::default() });
    let error = reach(&pool, &a).unwrap_err();
    assert!(matches!(&error, Error::Join(failed) if failed[0].reason.contains("refused")), "{error:?}");
    b.leave(PATIENCE).unwrap();
    b.shutdown(PATIENCE).unwrap();

    let (_b, pool) = silent(Asks { admit_alive: true, ..Asks::default() });
    reach(&pool, &a).unwrap();
    eventually("the question is over", || pool.stats().unwrap().machine.asks_expired > 0);
    assert_eq!(names(&pool), ["b"]);
}

const NOW: Timespec = Timespec { tv_sec: 0, tv_nsec: 0 };
const LONG: Timespec = Timespec { tv_sec: 30, tv_nsec: 0 };

fn poll_for(fd: BorrowedFd<'_>, within: Timespec) -> bool {
    poll(&mut [PollFd::new(&fd, PollFlags::IN)], Some(&within)).unwrap() == 1
}

#[test]
fn a_program_of_one_thread_waits_for_everything_with_poll() {
    let (gossip, events) = (node("a"), Events::new(64));
    gossip.register_pool(quick(1), Some(events.delegate(0, Asks::default()))).unwrap();
    let (listener, native, packets) =
        (gossip.listen(0x0101).unwrap(), gossip.listen_tcp().unwrap(), gossip.packets().unwrap());
    gossip.start().unwrap();
    let (addr, udp) = (gossip.local_addr(), UdpSocket::bind("127.0.0.1:0").unwrap());
    let _muxed = dial(&addr.to_string(), Some(0x0101), PATIENCE).unwrap();
    let mut http = TcpStream::connect(addr).unwrap();
    std::io::Write::write_all(&mut http, b"GET / HTTP/1.0\r\n").unwrap();
    udp.send_to(b"a datagram", addr).unwrap();

    let zero = Some(Duration::ZERO);
    let mut connections = Vec::new();
    assert!(poll_for(listener.readiness().unwrap(), LONG));
    connections.push(listener.accept(zero).unwrap());
    assert!(poll_for(native.readiness().unwrap(), LONG));
    connections.push(native.accept(zero).unwrap());
    assert!(poll_for(packets.readiness().unwrap(), LONG));
    assert_eq!(&packets.recv(zero).unwrap().bytes[..], b"a datagram");
    assert!(poll_for(events.readiness().unwrap(), LONG));
    let Event::Told { notice, .. } = &events.take(1, zero).unwrap()[0] else { panic!("no notice") };
    assert!(joined("a")(notice), "{notice:?}");

    for fd in [listener.readiness(), native.readiness(), packets.readiness()] {
        assert!(!poll_for(fd.unwrap(), NOW), "everything is taken");
    }
    gossip.shutdown(PATIENCE).unwrap();
    for fd in [listener.readiness(), native.readiness(), packets.readiness(), events.readiness()] {
        assert!(poll_for(fd.unwrap(), LONG), "the end can be heard");
    }
    assert_eq!(listener.accept(zero).unwrap_err(), WaitError::Closed);
}
