//! Seeds that are added to a running pool, events that are chosen, and a log that is taken from a queue.

use std::sync::Arc;
use std::time::Duration;

use gossip_core::{
    Asks, Config, Delegate, Error, Event, EventKind, EventKinds, Events, ExchangeError, Gossip, Joined,
    LogLevel, Notice, Pool, PoolConfig, Refusal, SubscribeOptions,
};

use super::support::*;

/// A started node whose pool tells `events` what is in `wants`.
fn told_to(events: &Arc<Events>, name: &str, wants: EventKinds) -> (Gossip, Pool) {
    let gossip = node(name);
    let delegate: Arc<dyn Delegate> = events.delegate_for(0, Asks::default(), wants);
    let pool = gossip.register_pool(quick(1), Some(delegate)).unwrap();
    gossip.start().unwrap();
    (gossip, pool)
}

/// The next outcome of added seeds.
fn tried(events: &Events) -> Joined {
    loop {
        for event in events.take(1, Some(PATIENCE)).expect("nothing was told of the seeds") {
            if let Event::Told { notice: Notice::SeedsTried(joined), .. } = event {
                return joined;
            }
        }
    }
}

#[test]
fn added_seeds_are_joined_while_the_caller_goes_on() {
    let (a, at_a, _) = started("a");
    let events = Events::new(64);
    let (_b, at_b) = told_to(&events, "b", EventKinds::ALL);

    at_b.add_seeds(&[a.local_addr().to_string(), "nowhere.invalid:1".to_owned()]).unwrap();

    let joined = tried(&events);
    assert_eq!(joined.reached, [a.local_addr()]);
    assert_eq!(joined.failed[0].seed, "nowhere.invalid:1");
    assert!(at_b.members().find(b"a").is_some(), "who hears of it finds it in the member list");
    eventually("a knows b", || names(&at_a) == ["a", "b"]);
}

#[test]
fn added_seeds_undo_a_leave_even_if_none_has_an_address_yet() {
    let events = Events::new(64);
    let (_b, at_b) = told_to(&events, "b", EventKinds::from_iter([EventKind::SeedsTried]));
    at_b.leave(PATIENCE).unwrap();

    at_b.add_seeds(&["nowhere.invalid:1"]).unwrap();

    assert!(tried(&events).reached.is_empty());
    assert_eq!(names(&at_b), ["b"]);
}

#[test]
fn a_seed_that_is_not_there_yet_is_joined_when_it_comes() {
    let events = Events::new(64);
    let (_b, at_b) = told_to(&events, "b", EventKinds::from_iter([EventKind::SeedsTried]));
    let later = free_addr();

    at_b.add_seeds(&[later.to_string()]).unwrap();
    assert_eq!(tried(&events).failed[0].seed, later.to_string());
    let _a = started_on(Config { bind_port: later.port(), ..apart("a") }, quick(1));

    eventually("b has found a", || names(&at_b) == ["a", "b"]);
}

#[test]
fn invalid_seeds_cannot_be_added() {
    let gossip = node("a");
    let pool = gossip.register_pool(quick(1), None).unwrap();
    assert!(matches!(pool.add_seeds(&["127.0.0.1:1"]), Err(Error::NotStarted)));
    gossip.start().unwrap();

    let error = pool.add_seeds(&["127.0.0.1:1", "127.0.0.1:99999"]).unwrap_err();

    assert!(
        matches!(&error, Error::Config(error) if error.to_string().contains("127.0.0.1:99999")),
        "{error}"
    );
    gossip.shutdown(PATIENCE).unwrap();
    assert!(matches!(pool.add_seeds(&["127.0.0.1:1"]), Err(Error::Closed)));
}

#[test]
fn a_queue_without_pings_sleeps_while_the_pool_is_quiet() {
    let (a, at_a, _) = started("a");
    let (all, few) = (Events::new(1024), Events::new(1024));
    let (_b, at_b) = told_to(&all, "b", EventKinds::ALL);
    let (_c, at_c) = told_to(&few, "c", EventKinds::ALL.without(EventKind::Pinged));
    join(&at_b, &a);
    join(&at_c, &a);
    eventually("all know each other", || [&at_a, &at_b, &at_c].iter().all(|pool| pool.num_members() == 3));
    while few.take(64, Some(Duration::from_millis(50))).is_ok() {}
    while all.take(64, Some(Duration::ZERO)).is_ok() {}

    let pings = |events: &[Event]| {
        let is_ping = |event: &&Event| matches!(event, Event::Told { notice: Notice::Pinged { .. }, .. });
        events.iter().filter(is_ping).count()
    };
    let mut heard = 0;
    while heard < 3 {
        heard += pings(&all.take(64, Some(PATIENCE)).unwrap());
    }

    assert!(at_c.stats().unwrap().machine.swim.probes > 0, "c probes as well");
    let unwanted = few.take(64, Some(Duration::ZERO)).unwrap_or_default();
    assert_eq!(pings(&unwanted), 0, "{unwanted:?}");
}

#[test]
fn a_queue_without_messages_lets_senders_know_that_none_are_taken() {
    let (a, at_a, _) = started("a");
    let events = Events::new(64);
    let (_b, at_b) = told_to(&events, "b", EventKinds::from_iter([EventKind::Joined]));
    join(&at_b, &a);

    let sent = at_a.send_reliable(&member(&at_a, "b"), b"hello", PATIENCE);

    let unheard = ExchangeError::NotTaken(Refusal::Unheard);
    assert!(matches!(&sent, Err(Error::Send { error, .. }) if *error == unheard), "{sent:?}");
}

#[test]
fn a_queue_is_freed_when_the_program_drops_it_whatever_fills_it() {
    let (a, at_a, _) = started("a");
    let events = Events::new(64);
    let messages = EventKinds::from_iter([EventKind::Message]);
    let (b, at_b) = told_to(&events, "b", messages);
    at_a.subscribe(&events, SubscribeOptions { kinds: messages, ..Default::default() }).unwrap();
    b.set_log(LogLevel::Info, Some(events.log_sink(0))).unwrap();
    join(&at_b, &a);
    let queue = Arc::downgrade(&events);

    drop(events);

    eventually("nothing holds it", || queue.strong_count() == 0);
    let sent = at_a.send_reliable(&member(&at_a, "b"), b"hello", PATIENCE);
    let unheard = ExchangeError::NotTaken(Refusal::Unheard);
    assert!(matches!(&sent, Err(Error::Send { error, .. }) if *error == unheard), "{sent:?}");
}

#[test]
fn log_records_are_queued_like_events_and_do_not_displace_them() {
    let (gossip, events) = (node("a"), Events::new(4));
    gossip.set_log(LogLevel::Debug, Some(events.log_sink(7))).unwrap();
    // Answers to pings would take the room of messages.
    let delegate = events.delegate_for(0, Asks::default(), EventKinds::from_iter([EventKind::Message]));
    let pool =
        gossip.register_pool(PoolConfig { push_pull_interval: Duration::ZERO, ..quick(1) }, Some(delegate));
    let pool = pool.unwrap();
    gossip.start().unwrap();
    // More records than the queue has room for.
    for _ in 0..8 {
        pool.update_node(b"news", PATIENCE).unwrap();
    }
    let (_b, at_b, _) = started("b");
    join(&at_b, &gossip);
    for text in [b"1", b"2", b"3", b"4"] {
        at_b.send_reliable(&member(&at_b, "a"), text, PATIENCE).unwrap();
    }
    gossip.shutdown(PATIENCE).unwrap();

    let taken = events.take(1024, Some(PATIENCE)).unwrap();

    let is_logged = |event: &&Event| matches!(event, Event::Logged { tag: 7, .. });
    assert_eq!(taken.iter().filter(is_logged).count(), 4, "{taken:#?}");
    let is_message = |event: &&Event| matches!(event, Event::Told { notice: Notice::Message(_), .. });
    assert_eq!(taken.iter().filter(is_message).count(), 4);
    assert!(matches!(taken[0], Event::Overflow { dropped } if dropped > 0));
}
