//! Nothing is lost silently: an accepted message is delivered once, or reported as not delivered.

use std::collections::BTreeSet;
use std::net::UdpSocket;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use gossip_core::internal::pool::exchange::ExchangeError;
use gossip_core::{Asks, Error, Event, EventKind, EventKinds, Events, Gossip, Notice, Pool};

use super::support::*;

/// A started node whose events of these kinds go to a queue with room for `capacity`.
fn queued(name: &str, capacity: usize, kinds: EventKinds) -> (Gossip, Pool, Arc<Events>) {
    let (gossip, events) = (node(name), Events::new(capacity));
    let delegate = events.delegate_for(0, Asks::default(), kinds);
    let pool = gossip.register_pool(quick(1), Some(delegate)).unwrap();
    gossip.start().unwrap();
    (gossip, pool, events)
}

/// The texts of the messages among `events`, and how many were dropped besides.
fn messages(events: Vec<Event>) -> (Vec<String>, u64) {
    let (mut texts, mut lost) = (Vec::new(), 0);
    for event in events {
        match event {
            Event::Told { notice: Notice::Message(message), .. } => {
                texts.push(String::from_utf8(message.bytes.to_vec()).unwrap());
            }
            Event::Told { notice: Notice::Overflow { dropped }, .. } | Event::Overflow { dropped } => {
                lost += dropped;
            }
            other => panic!("{other:?}"),
        }
    }
    (texts, lost)
}

#[test]
fn lost_broadcasts_are_reported() {
    let kinds = EventKinds::from_iter([EventKind::BroadcastsLost]);
    let (gossip, pool, events) = queued("a", 10, kinds);
    let stranger = UdpSocket::bind("127.0.0.1:0").unwrap();

    // So many broadcasts of one member lie between them that no member stores the older ones any more.
    for sequence in [1_u64, 100_000] {
        let head = b"\xfe\x01\x08\xf7rly\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x07";
        let message = [&head[..], &sequence.to_be_bytes(), b"\x01b\0hello"].concat();
        stranger.send_to(&message, gossip.local_addr()).unwrap();
        eventually("it is read", || {
            pool.stats().unwrap().machine.relay_received == 1 + u64::from(sequence > 1)
        });
    }

    let told = events.take(1, Some(PATIENCE)).unwrap();
    assert!(matches!(told[..], [Event::Told { notice: Notice::BroadcastsLost, .. }]), "{told:?}");
}

#[test]
fn every_reliable_message_is_received_once_through_a_queue_of_one() {
    const EACH: usize = 150;
    let (a, _, events) = queued("a", 1, EventKinds::NONE.with(EventKind::Message));
    let (_b, pool_b, _) = started("b");
    join(&pool_b, &a);
    let to = member(&pool_b, "a");
    let send = |text: &String| match pool_b.send_reliable(&to, text.as_bytes(), PATIENCE) {
        Ok(_) => true,
        Err(Error::Send { error: ExchangeError::NotTaken(_), .. }) => false,
        Err(error) => panic!("{error:?}"),
    };

    let (taken, acknowledged) = thread::scope(|scope| {
        let taker = scope.spawn(|| {
            let mut taken = Vec::new();
            while let Ok(event) = events.take(1, None) {
                taken.extend(messages(event).0);
                // The queue is full most of the time.
                thread::sleep(Duration::from_micros(200));
            }
            taken
        });
        let texts = |sender| (0..EACH).map(move |number| format!("{sender}.{number}"));
        let senders: Vec<_> = (0..4)
            .map(|sender| scope.spawn(move || texts(sender).filter(send).collect::<Vec<_>>()))
            .collect();
        let acknowledged: Vec<_> = senders.into_iter().flat_map(|sender| sender.join().unwrap()).collect();
        events.close();
        (taker.join().unwrap(), acknowledged)
    });

    assert_eq!(taken.len(), 4 * EACH);
    assert_eq!(taken.len(), acknowledged.len());
    assert_eq!(BTreeSet::from_iter(taken), BTreeSet::from_iter(acknowledged));
}

#[test]
fn every_broadcast_is_taken_once_or_counted_as_dropped() {
    const SENT: usize = 400;
    let (a, _, events) = queued("a", 32, EventKinds::NONE.with(EventKind::Message));
    let (_b, pool_b, _) = started("b");
    join(&pool_b, &a);

    for number in 0..SENT {
        pool_b.broadcast(number.to_string().as_bytes(), PATIENCE).unwrap();
    }

    let arrived = || events.stats().accepted + events.stats().dropped;
    eventually("all have arrived", || arrived() >= SENT as u64);
    let (taken, dropped) = messages(events.take(SENT, Some(PATIENCE)).unwrap());
    assert_eq!(taken.len() as u64 + dropped, SENT as u64);
    assert!(dropped > 0 && taken.len() >= 32);
    assert_eq!(BTreeSet::from_iter(&taken).len(), taken.len(), "none comes twice");
}

#[test]
fn a_slow_reader_gets_the_latest_state_of_every_member() {
    let kinds = EventKinds::from_iter([EventKind::Joined, EventKind::Left, EventKind::Updated]);
    let (a, pool_a, events) = queued("a", 1, kinds);
    let others: Vec<_> = (0..8).map(|number| started(&format!("n{number}"))).collect();
    others.iter().for_each(|(_, pool, _)| join(pool, &a));
    for (number, (gossip, pool, _)) in others.iter().enumerate() {
        match number % 3 {
            0 => gossip.leave(PATIENCE).unwrap(),
            1 => pool.update_node(b"changed", PATIENCE).unwrap(),
            _ => {}
        }
    }
    let changed = || pool_a.members().members().iter().filter(|m| m.meta() == b"changed").count();
    eventually("a knows of all that", || names(&pool_a).len() == 6 && changed() == 3);

    let mut told = BTreeSet::new();
    eventually("the events make the same list", || {
        for event in events.take(1, Some(Duration::ZERO)).unwrap_or_default() {
            match event {
                Event::Told { notice: Notice::Joined(member) | Notice::Updated(member), .. } => {
                    told.retain(|(name, _)| *name != member.name().to_string());
                    told.insert((member.name().to_string(), member.meta().to_vec()));
                }
                Event::Told { notice: Notice::Left(member), .. } => {
                    told.retain(|(name, _)| *name != member.name().to_string());
                }
                other => panic!("{other:?}"),
            }
        }
        let members = pool_a.members();
        let list = members.members().iter().map(|member| (member.name().to_string(), member.meta().to_vec()));
        told == list.collect()
    });
    assert_eq!(events.stats().dropped, 0);
}
