//! Event queues without a node: events come out in order, or are merged or counted.

use std::cell::Cell;
use std::future::Future;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::task::{Context, Wake};
use std::thread;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join;
use gossip_core::internal::base::addr::NodeAddr;
use gossip_core::internal::swim::node::Meta;
use gossip_core::{
    Asks, Delegate, Event, Events, Member, Node, Notice, PoolId, QueueStats, State, Versions, WaitError,
};

const POOL: PoolId = PoolId(1);

fn addr() -> SocketAddr {
    ([127, 0, 0, 1], 7946).into()
}

fn message(text: &'static str) -> Notice {
    let mut message = gossip_core::internal::pool::samples::message();
    (message.bytes, message.reliable) = (text.into(), true);
    Notice::Message(message)
}

fn member(name: &str, incarnation: u32) -> Member {
    let node = Node {
        name: name.into(),
        addr: NodeAddr::from(addr()),
        meta: Meta::default(),
        versions: Versions::default(),
    };
    Member { node: Arc::new(node), state: State::Alive, incarnation }
}

/// A queue and a delegate that feeds it.
fn queue(capacity: usize) -> (Arc<Events>, Arc<dyn Delegate>) {
    let events = Events::new(capacity);
    let delegate = events.delegate(7, Asks::default());
    (events, delegate)
}

fn texts(events: &[Event]) -> Vec<String> {
    events
        .iter()
        .map(|event| match event {
            Event::Told { notice: Notice::Message(message), .. } => {
                String::from_utf8_lossy(&message.bytes).into_owned()
            }
            Event::Told { notice: Notice::Joined(member), source } => {
                format!("{}.{} joined {}", source.tag, source.pool, member.incarnation)
            }
            Event::Told { notice: Notice::Left(member), source } => {
                format!("{}.{} left {}", source.tag, source.pool, member.incarnation)
            }
            Event::Told { notice: Notice::Ended, source } => {
                format!("{}.{} ended", source.tag, source.pool)
            }
            Event::Overflow { dropped } => format!("{dropped} dropped"),
            other => format!("{other:?}"),
        })
        .collect()
}

#[test]
fn events_are_taken_in_order_and_in_portions() {
    let (events, delegate) = queue(8);
    for text in ["a", "b", "c"] {
        delegate.tell(POOL, message(text));
    }

    assert_eq!(texts(&events.take(2, Some(Duration::ZERO)).unwrap()), ["a", "b"]);
    assert_eq!(texts(&events.take(2, None).unwrap()), ["c"]);
    assert_eq!(events.take(2, Some(Duration::ZERO)).unwrap_err(), WaitError::Timeout);
}

#[test]
fn more_are_taken_than_under_one_lock() {
    let (events, delegate) = queue(1000);
    (0..200).for_each(|_| delegate.tell(POOL, message("a")));

    let taken = [130, 1000].map(|max| events.take(max, None).unwrap().len());

    assert_eq!(taken, [130, 70]);
}

#[test]
fn an_overflow_is_reported_once() {
    let (events, delegate) = queue(1);
    for text in ["a", "b", "c"] {
        delegate.tell(POOL, message(text));
    }

    assert_eq!(events.stats(), QueueStats { accepted: 1, dropped: 2, pending: 1, limit: 1 });
    assert_eq!(texts(&events.take(8, None).unwrap()), ["2 dropped", "a"]);
    assert_eq!(events.stats(), QueueStats { accepted: 1, dropped: 2, pending: 0, limit: 1 });
    assert_eq!(events.take(8, Some(Duration::ZERO)).unwrap_err(), WaitError::Timeout);
}

#[test]
fn closing_wakes_a_waiting_thread_once_everything_is_taken() {
    let (events, delegate) = queue(8);
    let waiting = {
        let events = Arc::clone(&events);
        thread::spawn(move || {
            let mut taken = Vec::new();
            loop {
                match events.take(1, None) {
                    Ok(more) => taken.extend(more),
                    Err(error) => return (taken, error),
                }
            }
        })
    };

    delegate.tell(POOL, message("a"));
    events.close();
    delegate.tell(POOL, message("too late"));

    let (taken, error) = waiting.join().unwrap();
    assert_eq!(texts(&taken), ["a"]);
    assert_eq!(events.stats().dropped, 1);
    assert_eq!(error, WaitError::Closed);
}

#[test]
fn the_waker_is_also_called_for_events_queued_before_it_was_set() {
    let ((events, delegate), calls) = (queue(8), Arc::new(AtomicUsize::new(0)));
    delegate.tell(POOL, message("a"));

    let counter = Arc::clone(&calls);
    events.set_waker(move || {
        counter.fetch_add(1, SeqCst);
    });
    assert_eq!(calls.load(SeqCst), 1);
    delegate.tell(POOL, message("b"));
    events.close();

    assert_eq!(calls.load(SeqCst), 3);
}

#[test]
fn changes_collapse_for_each_member_and_pool_and_node() {
    let (events, first) = queue(1);
    // Of the same tag, as of a program that does not care.
    let second = events.delegate(7, Asks::default());

    for round in 1..100 {
        for (delegate, pool) in [(&first, 1), (&first, 2), (&second, 1)] {
            delegate.tell(PoolId(pool), Notice::Joined(member("a", round)));
            if pool == 2 {
                delegate.tell(PoolId(pool), Notice::Left(member("a", round)));
            }
        }
    }

    let taken = texts(&events.take(8, None).unwrap());
    assert_eq!(taken, ["7.1 joined 99", "7.2 left 99", "7.1 joined 99"]);
}

#[test]
fn a_full_queue_reports_the_end_of_a_pool_and_stays_open() {
    let (events, delegate) = queue(1);
    delegate.tell(POOL, message("a"));
    delegate.tell(POOL, Notice::Ended);

    delegate.tell(PoolId(2), message("b"));

    assert_eq!(texts(&events.take(8, None).unwrap()), ["1 dropped", "a", "7.1 ended"]);
    delegate.tell(PoolId(2), message("c"));
    assert_eq!(texts(&events.take(8, None).unwrap()), ["c"]);
}

#[test]
fn an_earlier_overflow_is_added_to_that_of_the_queue() {
    let (events, delegate) = queue(1);

    delegate.tell(POOL, Notice::Overflow { dropped: 5 });
    delegate.tell(POOL, message("a"));
    delegate.tell(POOL, message("b"));

    assert_eq!(texts(&events.take(8, None).unwrap()), ["6 dropped", "a"]);
}

#[test]
fn bytes_are_bounded_besides_the_number() {
    let events = Events::bounded(100, 5);
    let delegate = events.delegate(0, Asks::default());

    for text in ["four", "two", "x"] {
        delegate.tell(POOL, message(text));
    }

    assert_eq!(texts(&events.take(8, None).unwrap()), ["1 dropped", "four", "x"]);
    delegate.tell(POOL, message("again"));
    assert_eq!(texts(&events.take(8, None).unwrap()), ["again"]);
}

#[test]
fn the_file_descriptor_is_readable_while_an_event_or_overflow_is_pending() {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    let (events, delegate) = queue(1);
    let readable = || {
        let fd = events.readiness().unwrap();
        let now = Timespec { tv_sec: 0, tv_nsec: 0 };
        poll(&mut [PollFd::new(&fd, PollFlags::IN)], Some(&now)).unwrap() == 1
    };

    assert!(!readable());
    delegate.tell(POOL, message("a"));
    delegate.tell(POOL, message("b"));
    for expected in ["1 dropped", "a"] {
        assert!(readable());
        assert_eq!(texts(&events.take(1, Some(Duration::ZERO)).unwrap()), [expected]);
    }
    assert!(!readable());
    events.close();
    assert_eq!(events.take(1, None).unwrap_err(), WaitError::Closed);
    assert!(readable());
}

/// A task that is never woken.
struct Sleeping;

#[expect(clippy::manual_noop_waker, reason = "the test counts the references to the task")]
impl Wake for Sleeping {
    fn wake(self: Arc<Self>) {}
}

#[test]
fn a_task_that_gives_up_leaves_nothing_behind() {
    let (events, task) = (Events::new(1), Arc::new(Sleeping));

    for _ in 0..3 {
        let mut next = pin!(events.next());
        let waker = Arc::clone(&task).into();
        assert!(next.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    }

    assert_eq!(Arc::strong_count(&task), 1);
}

/// Reads a queue that is never empty, until something else has had its turn.
async fn read_on(events: &Events, delegate: &dyn Delegate, others_ran: &Cell<bool>) {
    for read in 0.. {
        assert!(read < 1_000_000, "nothing else runs");
        if others_ran.get() {
            return;
        }
        delegate.tell(POOL, message("a"));
        events.next().await.unwrap();
    }
}

#[test]
fn other_futures_of_a_task_run_while_events_never_stop_whatever_the_executor() {
    let ((events, delegate), ran) = (queue(8), Cell::new(false));
    let mut both = pin!(join(read_on(&events, &*delegate, &ran), async { ran.set(true) }));

    let waker = Arc::new(Sleeping).into();
    while both.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {}

    assert!(ran.get());
}

#[tokio::test]
async fn timers_and_other_tasks_of_tokio_run_while_events_never_stop() {
    let ((events, delegate), slept) = (queue(8), Cell::new(false));

    let sleeps = async {
        tokio::spawn(tokio::time::sleep(Duration::from_millis(5))).await.unwrap();
        slept.set(true);
    };
    join(read_on(&events, &*delegate, &slept), sleeps).await;
}

#[tokio::test]
async fn a_stream_brings_all_events_and_ends_with_the_queue() {
    let (events, delegate) = queue(1000);
    let filling = Arc::clone(&events);
    let fills = thread::spawn(move || {
        (0..100).for_each(|_| {
            delegate.tell(POOL, message("a"));
            thread::yield_now();
        });
        filling.close();
    });

    let taken: Vec<_> = events.stream().collect().await;

    assert_eq!(texts(&taken), ["a"; 100]);
    fills.join().unwrap();
}
