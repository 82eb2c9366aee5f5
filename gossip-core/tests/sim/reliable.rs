//! Reliable messages between nodes running this library. They are acknowledged, reuse connections, and are delivered
//! once even if a connection breaks.

use std::cell::Cell;
use std::time::Duration;

use gossip_core::internal::base::ids::TaskId;
use gossip_core::internal::pool::api::action::{Delivery, Outcome};
use gossip_core::internal::pool::api::config::{BroadcastMode, PoolConfig};
use gossip_core::internal::pool::api::stats::Stats;
use gossip_core::internal::pool::exchange::{ExchangeError, IDLE_TIMEOUT, Refusal};
use gossip_core::internal::wire::keyring::Key;
use gossip_core::sim::HostId;
use gossip_core::sim::app::Script;
use gossip_core::sim::fabric::{Carrier, Packet, PacketFate};
use gossip_core::sim::link::Quality;
use gossip_core::sim::world::World;

use crate::for_each_seed;

const SECOND: Duration = Duration::from_secs(1);

/// A sender and a receiver with this script, who know each other.
fn two(world: &mut World, script: &Script) -> (HostId, HostId) {
    let config = quiet();
    let nodes = [world.spawn(1, &config)[0], world.spawn_with(1, &config, script)[0]];
    world.acquaint(&nodes);
    world.run_for(SECOND);
    (nodes[0], nodes[1])
}

/// The same, but they don't list each other, so their messages use no link.
fn strangers(world: &mut World, script: &Script) -> (HostId, HostId) {
    (world.spawn(1, &quiet())[0], world.spawn_with(1, &quiet(), script)[0])
}

/// No other streams than those of messages.
fn quiet() -> PoolConfig {
    PoolConfig { push_pull_interval: Duration::ZERO, disable_tcp_pings: true, ..PoolConfig::lan(1) }
}

fn stats(world: &World, node: HostId) -> Stats {
    world.machine(node).stats()
}

/// Runs until a message has its outcome.
fn outcome(world: &mut World, from: HostId, task: TaskId) -> Result<Delivery, ExchangeError> {
    world.run_until(SECOND * 60, |world| world.outcome(from, task).is_some());
    match world.outcome(from, task) {
        Some(Outcome::Sent(delivery)) => Ok(*delivery),
        Some(Outcome::Failed(error)) => Err(error.clone()),
        other => panic!("{other:?}"),
    }
}

fn deliveries(world: &World, node: HostId, message: &[u8]) -> usize {
    world.app(node).messages.iter().filter(|got| got.bytes == message).count()
}

/// The simulator reports an exchange that doesn't end as a fault, but not a connection that is kept.
#[test]
fn a_connection_that_is_kept_for_the_next_message_is_not_late() {
    for_each_seed(2, |world| {
        let nodes = world.spawn(2, &PoolConfig::local(1));
        world.acquaint(&nodes);

        let sent = world.send_reliable(nodes[0], nodes[1], "x");
        assert_eq!(outcome(world, nodes[0], sent), Ok(Delivery::Acknowledged));
        world.run_for(IDLE_TIMEOUT - SECOND);

        assert_eq!(stats(world, nodes[0]).streams_resting, 1);
    });
}

#[test]
fn messages_are_acknowledged_over_one_connection_and_name_their_sender() {
    for_each_seed(2, |world| {
        let (from, to) = two(world, &Script::default());
        let before = world.traffic(from).streams;

        for number in 0..20 {
            let sent = world.send_reliable(from, to, format!("{number}"));
            assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
            assert_eq!(deliveries(world, to, format!("{number}").as_bytes()), 1);
        }

        assert_eq!(world.traffic(from).streams - before, 1);
        let (sent, taken) = (stats(world, from), stats(world, to));
        assert_eq!((sent.sends_acknowledged, sent.sends_reused, sent.streams_resting), (20, 19, 1));
        assert_eq!((taken.messages_taken, taken.messages_open), (20, 0));
        let name = world.name(from);
        assert!(world.app(to).messages.iter().all(|got| got.reliable && got.sender.as_ref() == Some(&name)));
        world.run_for(SECOND * 30);
        assert_eq!(stats(world, from).streams_resting, 0);
        assert_eq!(stats(world, to).exchanges_inbound, 0);
    });
}

#[test]
fn a_second_burst_opens_no_connection() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &Script::default());
        let mut burst = || {
            let tasks: Vec<_> = (0..32).map(|_| world.send_reliable(from, to, "one of many")).collect();
            for task in tasks {
                assert_eq!(outcome(world, from, task), Ok(Delivery::Acknowledged));
            }
            stats(world, from).sends_reused
        };

        let first = burst();

        assert_eq!(burst() - first, 32);
    });
}

#[test]
fn acknowledgements_need_no_announcement() {
    for_each_seed(1, |world| {
        let config = PoolConfig { broadcast_mode: BroadcastMode::Plain, ..quiet() };
        // They do not even know each other.
        let nodes = world.spawn(2, &config);

        let sent = world.send_reliable(nodes[0], nodes[1], "hello");

        assert_eq!(outcome(world, nodes[0], sent), Ok(Delivery::Acknowledged));
        assert_eq!(world.app(nodes[1]).messages[0].sender, None, "a name that no member has");
    });
}

#[test]
fn a_receiver_that_accepts_nothing_is_reported_and_delivers_nothing_later() {
    for_each_seed(1, |world| {
        let script = Script { takes_none: Some(Refusal::QueueFull), ..Script::default() };
        let (from, to) = two(world, &script);

        for _ in 0..3 {
            let sent = world.send_reliable(from, to, "hello");
            assert_eq!(outcome(world, from, sent), Err(ExchangeError::NotTaken(Refusal::QueueFull)));
        }

        world.run_for(SECOND * 30);
        assert!(world.app(to).messages.is_empty());
        assert_eq!(stats(world, from).sends_not_taken, 3);
        assert_eq!(stats(world, to).messages_not_taken, 3);
    });
}

#[test]
fn a_receiver_that_takes_too_long_lets_the_deadline_pass() {
    for_each_seed(1, |world| {
        let script = Script { takes_for: SECOND * 20, ..Script::default() };
        let (from, to) = two(world, &script);

        let sent = world.send_reliable(from, to, "hello");

        assert_eq!(outcome(world, from, sent), Err(ExchangeError::Timeout));
        world.run_for(SECOND * 30);
        assert_eq!(deliveries(world, to, b"hello"), 1);
        assert_eq!(stats(world, to).messages_open, 0);
    });
}

/// The receiver closes the connection at every moment of a message's way: while it rests, while
/// the message or its acknowledgement is in progress, while the application has it.
#[test]
fn a_connection_that_had_rested_may_break_at_any_moment() {
    let (retried, repeated) = (Cell::new(0), Cell::new(0));
    for moment in 0..60 {
        for_each_seed(1, |world| {
            let script = Script { takes_for: Duration::from_millis(2), ..Script::default() };
            let (from, to) = strangers(world, &script);
            let first = world.send_reliable(from, to, "first");
            assert_eq!(outcome(world, from, first), Ok(Delivery::Acknowledged));

            let second = world.send_reliable(from, to, "second");
            world.run_for(Duration::from_micros(100 * moment));
            let closed = world.command(to, |machine, now| machine.make_room(now, true));

            assert_eq!(outcome(world, from, second), Ok(Delivery::Acknowledged), "closed after {moment}");
            assert_eq!(deliveries(world, to, b"second"), 1, "closed after {moment}");
            assert!(closed || stats(world, to).streams_crowded_out == 0);
            assert_eq!(stats(world, from).sends_acknowledged, 2);
            retried.set(retried.get() + stats(world, from).sends_retried);
            repeated.set(repeated.get() + stats(world, to).messages_repeated);
        });
    }
    assert!(retried.get() > repeated.get() && repeated.get() > 0, "{retried:?} {repeated:?}");
}

/// A NAT or firewall forgets the connection that is kept: its packets vanish, and new connections work.
#[test]
fn a_kept_connection_that_falls_silent_is_replaced_in_time() {
    let replaces = |world: &mut World, (from, to)| {
        let first = world.send_reliable(from, to, "first");
        assert_eq!(outcome(world, from, first), Ok(Delivery::Acknowledged));
        let mut is_new = false;
        let _nat = world.rule(move |packet: &Packet<'_>| {
            let is_stream = packet.carrier == Carrier::Stream;
            // An attempt to connect is empty.
            is_new |= is_stream && packet.bytes.is_empty();
            if is_stream && !is_new { PacketFate::Drop } else { PacketFate::Pass }
        });

        for message in ["second", "third"] {
            let sent = world.send_reliable(from, to, message);
            assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
            world.run_for(SECOND * 5);
            assert_eq!(deliveries(world, to, message.as_bytes()), 1);
        }
        assert_eq!(stats(world, from).sends_retried, 1);
    };
    for pair in [two, strangers] {
        for_each_seed(100, |world| {
            let hosts = pair(world, &Script::default());
            replaces(world, hosts);
        });
    }
}

#[test]
fn an_application_that_takes_long_gets_a_message_on_a_kept_connection_once() {
    for_each_seed(1, |world| {
        let script = Script { takes_for: SECOND * 6, ..Script::default() };
        let (from, to) = strangers(world, &script);

        for message in ["first", "second"] {
            let sent = world.send_reliable(from, to, message);
            assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
            assert_eq!(deliveries(world, to, message.as_bytes()), 1);
        }
        assert_eq!(stats(world, to).messages_repeated, 1);
    });
}

#[test]
fn a_message_whose_connection_was_closed_to_make_room_is_sent_again_and_taken_once() {
    for_each_seed(1, |world| {
        let script = Script { takes_for: SECOND, ..Script::default() };
        let (from, to) = strangers(world, &script);

        let sent = world.send_reliable(from, to, "hello");
        world.run_for(SECOND / 2);
        assert!(!world.command(to, |machine, now| machine.make_room(now, false)), "it is not urgent");
        assert!(world.command(to, |machine, now| machine.make_room(now, true)));

        assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
        assert_eq!(deliveries(world, to, b"hello"), 1);
        assert_eq!(stats(world, from).sends_retried, 1);
    });
}

/// It may have taken the message, so "not connected" would be wrong.
#[test]
fn a_receiver_that_ends_with_a_message_in_hand_broke_the_connection() {
    for_each_seed(1, |world| {
        let script = Script { takes_for: SECOND * 20, ..Script::default() };
        let (from, to) = two(world, &script);

        let sent = world.send_reliable(from, to, "hello");
        world.run_for(SECOND / 2);
        world.crash(to);

        let error = outcome(world, from, sent).unwrap_err();
        assert!(matches!(error, ExchangeError::Closed | ExchangeError::Reset(_)), "{error}");
    });
}

#[test]
fn messages_arrive_over_links_that_lose_a_tenth() {
    for_each_seed(2, |world| {
        let (from, to) = two(world, &Script::default());
        world.set_quality(Quality::lan().with_loss(0.1));

        for number in 0..30 {
            let message = format!("{number}").repeat(1000);
            let sent = world.send_reliable(from, to, message.clone());
            assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
            assert_eq!(deliveries(world, to, message.as_bytes()), 1);
        }
    });
}

#[test]
fn resting_connections_close_with_the_keys_and_with_the_member() {
    for_each_seed(1, |world| {
        let (from, to) = two(world, &Script::default());
        let idle = |world: &World| stats(world, from).streams_resting;
        let send = |world: &mut World| {
            let sent = world.send_reliable(from, to, "hello");
            assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
            assert_eq!(idle(world), 1);
        };

        send(world);
        world.command(from, |machine, _| machine.add_key(Key::new(&[7; 16]).unwrap())).unwrap();
        world.command(to, |machine, _| machine.add_key(Key::new(&[7; 16]).unwrap())).unwrap();
        assert_eq!(idle(world), 0);
        world.run_for(SECOND);
        assert_eq!(stats(world, to).exchanges_inbound, 0);

        send(world);
        assert!(world.app(to).messages.last().unwrap().encrypted);
        world.leave(to);
        world.run_until(SECOND * 9, |world| idle(world) == 0);
    });
}

/// Keys are changed while a message is in progress: it arrives, and its connection is not used again.
#[test]
fn a_connection_opened_under_old_keys_is_not_kept() {
    for_each_seed(1, |world| {
        let script = Script { takes_for: SECOND, ..Script::default() };
        let (from, to) = strangers(world, &script);
        let sent = world.send_reliable(from, to, "old");
        world.run_for(SECOND / 2);
        assert_eq!(stats(world, to).messages_open, 1);

        let key = Key::new(&[7; 16]).unwrap();
        for node in [from, to] {
            world.command(node, |machine, _| machine.add_key(key.clone())).unwrap();
        }

        assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
        assert_eq!(stats(world, from).streams_resting, 0);
        world.run_for(SECOND / 2);
        assert_eq!(stats(world, to).exchanges_inbound, 0);
        let sent = world.send_reliable(from, to, "new");
        assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
        assert_eq!(stats(world, from).sends_reused, 0);
        let encrypted = |message: &[u8]| {
            world.app(to).messages.iter().find(|got| got.bytes == message).map(|got| got.encrypted)
        };
        assert_eq!((encrypted(b"old"), encrypted(b"new")), (Some(false), Some(true)));
    });
}

/// The same when only the receiver has changed: it closes after its acknowledgement.
#[test]
fn a_receiver_closes_a_connection_opened_under_old_keys() {
    for_each_seed(1, |world| {
        let script = Script { takes_for: SECOND, ..Script::default() };
        let (from, to) = strangers(world, &script);
        let sent = world.send_reliable(from, to, "old");
        world.run_for(SECOND / 2);

        world.command(to, |machine, _| machine.add_key(Key::new(&[7; 16]).unwrap())).unwrap();

        assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
        world.run_for(SECOND / 2);
        assert_eq!(stats(world, to).exchanges_inbound, 0);
        assert_eq!(stats(world, from).streams_resting, 0);
    });
}

#[test]
fn a_message_that_may_have_arrived_does_not_reach_the_next_process() {
    let key = Key::new(&[7; 16]).unwrap();
    let keyring = gossip_core::Keyring::new([key.clone()], Some(key)).unwrap();
    let encrypted = PoolConfig { keyring, ..quiet() };
    for (config, are_members) in
        [(quiet(), true), (quiet(), false), (encrypted.clone(), true), (encrypted, false)]
    {
        for_each_seed(3, |world| {
            let nodes = world.spawn(2, &config);
            let (from, to) = (nodes[0], nodes[1]);
            if are_members {
                world.acquaint(&nodes);
            }
            let first = world.send_reliable(from, to, "first");
            assert_eq!(outcome(world, from, first), Ok(Delivery::Acknowledged));

            let cut = world.cut(to, from);
            let sent = world.send_reliable(from, to, "pay");
            world.run_for(SECOND / 20);
            assert_eq!(deliveries(world, to, b"pay"), 1);
            world.restart(to);
            drop(cut);

            let result = outcome(world, from, sent);
            let is_in_doubt = matches!(
                result,
                Err(ExchangeError::Timeout | ExchangeError::Reset(_) | ExchangeError::Closed)
            );
            assert!(is_in_doubt, "{result:?}");
            assert_eq!(stats(world, to).messages_received, 0);
            let next = world.send_reliable(from, to, "next");
            assert_eq!(outcome(world, from, next), Ok(Delivery::Acknowledged));
        });
    }
}

/// The long message is still in transit when the receiver closes the connection on which it has ignored the short one.
#[test]
fn a_change_of_keys_during_a_callback_skips_no_message() {
    let keyring = gossip_core::Keyring::new([], Some(Key::new(&[7; 16]).unwrap())).unwrap();
    let config = PoolConfig { keyring, tcp_timeout: SECOND * 50, enable_compression: false, ..quiet() };
    for_each_seed(3, |world| {
        let script = Script { takes_for: SECOND, ..Script::default() };
        let (from, to) = (world.spawn(1, &config)[0], world.spawn_with(1, &config, &script)[0]);
        world.acquaint(&[from, to]);
        let first = world.send_reliable(from, to, "first");
        world.run_for(SECOND / 10);

        world.command(to, |machine, _| machine.add_key(Key::new(&[8; 16]).unwrap())).unwrap();
        let short = world.send_reliable(from, to, "short");
        world.run_for(SECOND / 10);
        world.set_quality(Quality::lan().with_loss(0.1));
        let long = world.send_reliable(from, to, vec![0; 200_000]);

        for task in [first, short, long] {
            assert_eq!(outcome(world, from, task), Ok(Delivery::Acknowledged));
        }
        assert!(world.app(to).messages.iter().map(|got| got.bytes.len()).eq([5, 5, 200_000]));
    });
}

#[test]
fn a_leave_does_not_wait_for_a_sender_that_has_left_and_exited() {
    for_each_seed(2, |world| {
        let (from, to) = two(world, &Script::default());
        let sent = world.send_reliable(from, to, "goodbye");
        assert_eq!(outcome(world, from, sent), Ok(Delivery::Acknowledged));
        let left = world.leave(from);
        world.run_until(SECOND, |world| world.outcome(from, left).is_some());
        world.kill(from);

        let left = world.leave(to);
        world.run_for(SECOND / 5);

        assert!(matches!(world.outcome(to, left), Some(Outcome::Left)));
    });
}
