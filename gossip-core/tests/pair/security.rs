//! What a host can do in an encrypted pool with the key, without it, and with recorded packets.

use std::time::Duration;

use gossip_core::internal::base::addr::Target;
use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::action::{Action, Delivery, Outcome};
use gossip_core::internal::pool::api::config::{BroadcastMode, PoolConfig};
use gossip_core::internal::pool::api::migration::{Migration, MigrationOptions, Step};
use gossip_core::internal::pool::api::stats::Stats;
use gossip_core::internal::pool::exchange::{ExchangeError, Opening, Refusal};
use gossip_core::internal::pool::machine::Machine;
use gossip_core::internal::wire::keyring::{Key, Keyring};

use crate::hosts::{Hosts, addr, joined};

const SECOND: Duration = Duration::from_secs(1);

fn key(byte: u8) -> Key {
    Key::new(&[byte; 32]).unwrap()
}

/// An encrypted pool that sends nothing by itself.
fn quiet() -> PoolConfig {
    PoolConfig {
        keyring: Keyring::new([], Some(key(1))).unwrap(),
        probe_interval: Duration::ZERO,
        push_pull_interval: Duration::ZERO,
        ..PoolConfig::lan(1)
    }
}

fn n1() -> Target {
    Target { name: Some("n1".into()), addr: addr(1) }
}

fn send(kind: &str, machine: &mut Machine, now: Time) {
    let options = MigrationOptions { until: Step::Accept, ..MigrationOptions::default() };
    match kind {
        "ping" => machine.ping(now, n1(), None).map(drop),
        "membership update" => machine.update(now, "new".into(), None).map(drop),
        "join or push/pull" => machine.join(now, vec![n1()], None).map(drop),
        "best-effort message" => machine.send(&n1(), b"hello"),
        "plain broadcast" | "relayed broadcast" => machine.broadcast(now, b"hello"),
        "reliable message" => machine.send_reliable(now, n1(), "hello".into(), None).map(drop),
        "migration step" => machine.migrate(now, Migration::Key(key(2)), options, Some(SECOND)).map(drop),
        _ => panic!("no test for {kind}"),
    }
    .unwrap();
}

/// How often a receiver has acted on this kind of message.
fn effects(kind: &str, stats: &Stats) -> u64 {
    match kind {
        "ping" => stats.packets_sent,
        "membership update" => stats.swim.alives,
        "join or push/pull" => stats.push_pulls,
        "migration step" => stats.steps_taken,
        _ => stats.messages_received,
    }
}

/// Whether the receiver acts, for each column of the table.
fn observe(kind: &str) -> [bool; 5] {
    let acts = |hosts: &mut Hosts, receiver: usize, cause: &dyn Fn(&mut Hosts)| {
        let before = effects(kind, &hosts.list[receiver].machine.stats());
        cause(hosts);
        hosts.run_for(600 * SECOND);
        effects(kind, &hosts.list[receiver].machine.stats()) > before
    };
    let sending = |hosts: &mut Hosts| send(kind, &mut hosts.list[0].machine, hosts.now);
    let broadcast_mode = if kind == "plain broadcast" { BroadcastMode::Plain } else { BroadcastMode::Auto };
    let config = PoolConfig { broadcast_mode, ..quiet() };
    let three_joined = || Hosts::with_links(&vec![config.clone(); 3], kind != "reliable message").joined();

    let mut hosts = three_joined();
    let outsider = &mut hosts.list[0].machine;
    outsider.add_key(key(9)).unwrap();
    outsider.use_key(&key(9)).unwrap();
    outsider.remove_key(&key(1)).unwrap();
    let without_key = acts(&mut hosts, 1, &sending);

    let mut hosts = three_joined();
    hosts.recording = Some(Vec::new());
    let with_key = acts(&mut hosts, 1, &sending);
    let mut recording = hosts.recording.take().unwrap();
    recording.retain(|packet| (packet.from, packet.to) == (0, 1));
    assert!(!recording.is_empty());
    let replay = |hosts: &mut Hosts, to| {
        acts(hosts, to, &|hosts| recording.iter().for_each(|packet| hosts.replay(packet, to)))
    };
    let (same, other) = (replay(&mut hosts, 1), replay(&mut hosts, 2));
    hosts.restart(1);
    [with_key, without_key, same, other, replay(&mut hosts, 1)]
}

#[test]
fn the_table_of_replays_matches_the_behaviour_of_receivers() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../SECURITY.md")).unwrap();
    let table = page.lines().skip_while(|line| !line.starts_with("| message |")).skip(2);
    let mut rows: Vec<_> = table.take_while(|line| line.starts_with('|')).collect();
    // `tests/links` checks the rows of links.
    rows.retain(|row| !row.starts_with("| request |") && !row.starts_with("| message on a link |"));
    assert_eq!(rows.len(), 8);
    for row in rows {
        let kind = row.split('|').nth(1).unwrap().trim();
        let cells = observe(kind).map(|acts| if acts { "yes" } else { "no" });
        assert_eq!(row, format!("| {kind} | {} |", cells.join(" | ")));
    }
}

/// These send each reliable message on a connection of its own.
fn without_links(count: usize) -> Hosts {
    Hosts::with_links(&vec![quiet(); count], false)
}

fn send_reliable(hosts: &mut Hosts, to: Target) -> Outcome {
    hosts.list[0].machine.send_reliable(hosts.now, to, "hello".into(), None).unwrap();
    hosts.run_for(SECOND);
    hosts.done(0).pop().unwrap().1
}

#[test]
fn a_reliable_message_reaches_a_process_whose_start_the_sender_does_not_know() {
    let mut restarted = without_links(2).joined();
    restarted.restart(1);
    for mut hosts in [restarted, without_links(2)] {
        for _ in 0..3 {
            assert!(matches!(
                send_reliable(&mut hosts, addr(1).into()),
                Outcome::Sent(Delivery::Acknowledged)
            ));
        }
        let stats = hosts.list[1].machine.stats();
        assert_eq!((stats.messages_received, stats.messages_repeated), (3, 1));
    }
}

#[test]
fn a_reliable_message_that_is_diverted_to_another_member_is_refused() {
    let outcome = send_reliable(&mut without_links(3).joined(), Target { addr: addr(2), ..n1() });
    assert!(matches!(outcome, Outcome::Failed(ExchangeError::NotTaken(Refusal::OtherName))));
}

#[test]
fn a_restarted_sender_expects_other_acks() {
    let mut hosts = without_links(1);
    let expected = [(); 2].map(|()| {
        let machine = &mut hosts.list[0].machine;
        send("reliable message", machine, hosts.now);
        let last = std::iter::from_fn(|| machine.poll_action()).last();
        let Some(Action::Open { opening: Opening::User { ticket, .. }, .. }) = last else {
            panic!("{last:?}")
        };
        hosts.restart(0);
        ticket.seq()
    });
    assert!(expected[0].abs_diff(expected[1]) > 1_000_000);
}

#[test]
fn the_longest_broadcast_has_room_for_the_start_of_its_receiver() {
    let mut hosts = joined(2, &PoolConfig { enable_compression: false, ..quiet() });
    let machine = &mut hosts.list[0].machine;
    machine.broadcast(hosts.now, &vec![7; machine.broadcast_limit()]).unwrap();
    hosts.run_for(SECOND);
    assert_eq!(hosts.list[1].machine.stats().messages_received, 1);
    assert!(hosts.largest <= 2 + quiet().udp_buffer_size);
}

#[test]
fn a_recorded_join_does_not_bring_back_a_member_that_left() {
    let mut hosts = Hosts::new(&[PoolConfig { probe_interval: SECOND, ..quiet() }, quiet()]);
    hosts.recording = Some(Vec::new());
    hosts.join(1, 0);
    hosts.run_for(SECOND);
    let recording = hosts.recording.take().unwrap();
    hosts.list[1].machine.leave(hosts.now, None).unwrap();
    hosts.run_for(120 * SECOND);
    hosts.list[1].is_down = true;
    hosts.notices(0);

    recording.iter().filter(|packet| packet.to == 0).for_each(|packet| hosts.replay(packet, 0));
    hosts.run_for(60 * SECOND);

    assert!(hosts.notices(0).is_empty());
}
