//! The cost of a datagram or command depends on its size, not on the size of the machine's state. Otherwise a small
//! input could keep the machine from answering pings.

use std::collections::BTreeMap;
use std::time::Duration;

use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::action::{Action, Notice, Outcome};
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::exchange::{ExchangeNews, Opening};
use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::wire::compound;
use gossip_core::internal::wire::encode::encode;
use gossip_core::internal::wire::message::{Alive, Message};
use gossip_core::internal::wire::step::{StepAnswer, StepStatus, members_hash};
use gossip_core::{Migration, MigrationOptions};

use crate::hosts::{Host, Hosts, addr, joined};

/// Members, and origins of broadcasts, that the machine knows: no more than it may.
const KNOWN: u32 = 16_384;

/// None of this takes half a second on a quiet machine. One that goes through all that it knows for each message needs
/// ten and more.
const SOON: Duration = Duration::from_secs(5);

/// The CPU time of this thread, which doesn't depend on the machine's load.
fn cpu_time() -> Duration {
    rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime).try_into().unwrap()
}

fn alive(number: u32, incarnation: u32) -> Vec<u8> {
    let [_, b, c, d] = number.to_be_bytes();
    let ip = [10, b, c, d];
    let alive = Alive {
        incarnation,
        node: number.to_string().into_bytes().into(),
        addr: Some(ip.as_slice().into()),
        port: 7946,
        meta: None,
        features: 5,
        boot_id: 0,
        versions: Some([1, 5, 2, 0, 0, 0].as_slice().into()),
        topics: None,
    };
    let mut bytes = Vec::new();
    encode(&Message::Alive(alive), &mut bytes);
    bytes
}

/// Lets a node say that it is there.
fn introduce(host: &mut Host, now: Time, number: u32) {
    let [_, b, c, d] = number.to_be_bytes();
    let (from, mut bytes) = (([10, b, c, d], 7946).into(), alive(number, 1));
    host.machine.handle_packet(now, Received { from, at: now, bytes: &mut bytes });
}

/// A broadcast of an origin, to be passed on to all members.
fn relayed(instance: u64, sequence: u64) -> Vec<u8> {
    let range = [0, 0, 0, 0, 255, 255, 255, 255];
    [b"\x08\xf7rly\x01", &range[..], &instance.to_be_bytes(), &sequence.to_be_bytes(), b"\x01x\0hi"].concat()
}

/// Gives `messages` to the host in one datagram of member 1: how long that takes, and how many messages its
/// application gets.
fn hear(host: &mut Host, now: Time, messages: &[Vec<u8>]) -> (Duration, usize) {
    let (mut parts, mut bytes) = (Vec::new(), Vec::new());
    for some in messages.chunks(200) {
        let mut part = Vec::new();
        assert_eq!(compound::write(some, &mut part), some.len());
        parts.push(part);
    }
    assert_eq!(compound::write(&parts, &mut bytes), parts.len());
    let begun = cpu_time();
    host.machine.handle_packet(now, Received { from: addr(1), at: now, bytes: &mut bytes });
    let actions = std::iter::from_fn(|| host.machine.poll_action());
    let delivered = actions.filter(|action| matches!(action, Action::Tell(Notice::Message(_)))).count();
    let took = cpu_time() - begun;
    assert_eq!(host.machine.stats().refused.total(), 0);
    (took, delivered)
}

#[test]
fn a_datagram_costs_no_more_where_much_is_known() {
    let mut hosts = Hosts::new(&[PoolConfig { max_members: KNOWN as usize, ..PoolConfig::lan(1) }]);
    let (host, mut now) = (&mut hosts.list[0], hosts.now);
    for number in 1..KNOWN {
        introduce(host, now, number);
    }
    hear(host, now, &(1..=u64::from(KNOWN)).map(|instance| relayed(instance, 1)).collect::<Vec<_>>());
    assert_eq!(host.machine.members().len(), KNOWN as usize);
    assert_eq!(host.machine.stats().relay_origins, u64::from(KNOWN));

    let news = |number: u32, incarnation: u32, message: Vec<u8>| [alive(number, incarnation), message];
    let (numbers, all) = (|| 1..KNOWN, KNOWN as usize - 1);
    let broadcast = |number: u32| relayed(1, 1 + u64::from(number));
    let cases: [(&str, Vec<Vec<u8>>, usize); 3] = [
        ("messages among news", numbers().flat_map(|n| news(n, 2, b"\x08hi".to_vec())).collect(), all),
        ("broadcasts among news", numbers().flat_map(|n| news(n, 3, broadcast(n))).collect(), all),
        ("broadcasts of new origins", numbers().map(|n| relayed(1 << 40 | u64::from(n), 1)).collect(), 0),
    ];
    for (name, messages, expected) in cases {
        now += Duration::from_secs(1);
        let (took, delivered) = hear(host, now, &messages);
        assert_eq!(delivered, expected, "{name}");
        assert!(took < SOON, "{name} took {took:?}");
    }
}

#[test]
fn one_request_in_a_datagram_is_answered() {
    let mut hosts = Hosts::new(&[PoolConfig::lan(1)]);
    let (host, now) = (&mut hosts.list[0], hosts.now);
    introduce(host, now, 1);
    hear(host, now, &[relayed(7, 1), relayed(7, 2)]);
    let before = host.machine.stats().relay_sent;
    let request =
        [b"\x08\xf7rly\x03".as_slice(), &7_u64.to_be_bytes(), &1_u64.to_be_bytes(), &[1, 3]].concat();

    hear(host, now, &vec![request.clone(); 100]);
    let stats = host.machine.stats();
    assert_eq!((stats.relay_sent - before, stats.relay_invalid), (2, 99));

    hear(host, now + Duration::from_nanos(1), &[request]);
    assert_eq!(host.machine.stats().relay_sent - before, 4);
}

#[test]
fn a_broadcast_costs_no_more_where_many_wait() {
    const MANY: u32 = 65_536;

    let config = PoolConfig { broadcast_queue_depth: MANY as usize, ..PoolConfig::lan(1) };
    let mut hosts = joined(2, &config);
    let (now, machine) = (hosts.now, &mut hosts.list[0].machine);

    let begun = cpu_time();
    for number in 0..MANY {
        machine.broadcast_named(now, &number.to_be_bytes(), &[7; 100]).unwrap();
    }
    let took = cpu_time() - begun;

    assert!(machine.broadcasts_waiting() > MANY as usize / 2);
    assert!(took < SOON, "{took:?}");
}

#[test]
fn an_answer_in_a_migration_costs_no_more_where_many_are_asked() {
    const MANY: u32 = 10_000;

    let off = Duration::ZERO;
    let (probe_interval, gossip_interval, push_pull_interval) = (off, off, off);
    let quiet = PoolConfig { probe_interval, gossip_interval, push_pull_interval, ..PoolConfig::lan(1) };
    // The members answer only the steps, and no request for their lost members.
    let mut hosts = Hosts::with_links(&[quiet], false);
    let (host, mut now) = (&mut hosts.list[0], hosts.now);
    for number in 1..=MANY {
        introduce(host, now, number);
    }
    while host.machine.poll_action().is_some() {}
    let machine = &mut host.machine;
    let members: Vec<_> = machine.members().map(|member| member.name().clone()).collect();
    let members_hash = members_hash(members.iter().map(|name| name.as_bytes()));

    let begun = cpu_time();
    let to = Migration::Label("new".into());
    let migration = machine.migrate(now, to, MigrationOptions::default(), None).unwrap();
    let mut taken = BTreeMap::new();
    let outcome = loop {
        let Some(action) = machine.poll_action() else {
            now = machine.poll_timeout().unwrap();
            machine.handle_timeout(now);
            continue;
        };
        match action {
            Action::Open { id, to, opening: Opening::Step { request, .. }, .. } => {
                // The first request has no token, and is answered with one.
                let result =
                    Ok(if request.token == [0; 12] { StepStatus::TokenIssued } else { StepStatus::Done });
                let reached = taken.entry(to.addr).or_insert(None);
                *reached = if result == Ok(StepStatus::Done) { Some(request.step) } else { *reached };
                let answer = StepAnswer { token: [7; 12], reached: *reached, result, members_hash };
                machine.handle_exchange(now, id, ExchangeNews::StepAnswered(answer.encode().into()));
                machine.handle_exchange(now, id, ExchangeNews::Finished);
            }
            Action::Relabel { labels } => {
                let changed = machine.set_labels(labels).is_ok();
                machine.handle_relabelled(now, changed);
            }
            Action::Done { id, outcome } if id == migration => break outcome,
            _ => {}
        }
    };
    let took = cpu_time() - begun;

    let Outcome::Migrated(report) = outcome else { panic!("{outcome:?}") };
    assert!(report.is_complete() && report.members.len() == members.len());
    assert!(took < SOON, "{took:?}");
}

#[test]
fn to_cancel_a_message_costs_no_more_where_many_are_under_way() {
    const MANY: u32 = 30_000;

    let mut hosts = Hosts::new(&[PoolConfig::lan(1)]);
    let (now, machine) = (hosts.now, &mut hosts.list[0].machine);
    let mut send = |to| machine.send_reliable(now, addr(to).into(), "hi".into(), None).unwrap();
    let sent: Vec<_> = (0..MANY).map(|number| send(number as usize)).collect();

    let begun = cpu_time();
    sent.into_iter().for_each(|message| machine.abandon(message));
    let took = cpu_time() - begun;

    assert_eq!(machine.outstanding(), 0);
    assert!(took < SOON, "{took:?}");
}
