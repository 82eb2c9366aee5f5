//! Events for room in the broadcast queue, restarts, suspicions and the senders of states.

use std::sync::Arc;
use std::time::Duration;

use gossip_core::{
    CommandError, Error, Event, EventKind, EventKinds, Events, Gossip, Notice, Pool, PoolConfig, Sockets,
    SubscribeOptions,
};

use super::support::*;

fn subscribe(pool: &Pool, kinds: EventKinds) -> Arc<Events> {
    let events = Events::new(1024);
    pool.subscribe(&events, SubscribeOptions { kinds, ..Default::default() }).unwrap();
    events
}

fn only(pool: &Pool, kind: EventKind) -> Arc<Events> {
    subscribe(pool, EventKinds::NONE.with(kind))
}

fn next_notice(events: &Events) -> Notice {
    match events.take(1, Some(PATIENCE)).unwrap().remove(0) {
        Event::Told { notice, .. } => notice,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_refused_broadcast_is_followed_by_one_event_and_then_fits() {
    let (_a, pool, _) = started_with(
        "a",
        PoolConfig {
            broadcast_queue_depth: 2,
            broadcast_mode: gossip_core::BroadcastMode::Plain,
            ..quick(1)
        },
    );
    let (b, _, _) = started("b");
    join(&pool, &b);
    let events = only(&pool, EventKind::BroadcastRoom);

    for round in 1..=3 {
        let refused = (0..100_000).find_map(|_| pool.broadcast(&[0; 1000], Duration::ZERO).err());
        assert!(matches!(refused, Some(Error::Command(CommandError::QueueFull { .. }))), "{refused:?}");
        assert!(matches!(next_notice(&events), Notice::BroadcastRoom));
        pool.broadcast(b"fits", Duration::ZERO).unwrap();
        assert_eq!(events.stats().accepted, round);
    }
}

#[test]
fn a_state_names_its_sender_and_suspicions_go_only_to_those_who_ask_for_them() {
    let ((_a, pool, delegate), (b, at_b, _)) = (started("a"), started_with("b", without_push_pulls()));
    let (states, suspicions) = (only(&pool, EventKind::RemoteState), only(&pool, EventKind::Suspected));
    let default = subscribe(&pool, EventKinds::default());
    at_b.set_local_state(b"x").unwrap();

    join(&pool, &b);
    b.shutdown(PATIENCE).unwrap();

    let Notice::RemoteState(peer) = next_notice(&states) else { panic!("no sender") };
    assert_eq!((peer.sender, peer.from, &peer.state[..]), (Some("b".into()), b.local_addr(), &b"x"[..]));
    assert!(matches!(next_notice(&suspicions), Notice::Suspected(member) if member.name() == "b"));
    delegate.expect("state x true");
    let before_death =
        std::iter::repeat_with(|| next_notice(&default)).take_while(|it| !matches!(it, Notice::Left(_)));
    let notices: Vec<_> = before_death.collect();
    assert!(notices.iter().any(|it| matches!(it, Notice::RemoteState(_))));
    assert!(!notices.iter().any(|it| matches!(it, Notice::Suspected(_))));
}

#[test]
fn a_quick_restart_is_reported() {
    // However slow the restart, b is not declared dead.
    let (a, pool, _) = started_with("a", PoolConfig { probe_interval: PATIENCE, ..quick(1) });
    let restarts = only(&pool, EventKind::Restarted);
    let Sockets { tcp, udp } = bound_sockets();

    for is_restart in [false, true] {
        let sockets =
            Sockets { tcp: vec![tcp[0].try_clone().unwrap()], udp: vec![udp[0].try_clone().unwrap()] };
        let b = Gossip::with_sockets(loopback("b"), sockets).unwrap();
        b.start().unwrap();
        assert_eq!(restarts.stats().accepted, 0);
        join(&b.register_pool(quick(1), None).unwrap(), &a);
        if is_restart {
            assert!(matches!(next_notice(&restarts), Notice::Restarted(member) if member.name() == "b"));
        }
        b.shutdown(PATIENCE).unwrap();
    }
}
