//! Push/pulls that are not merged, or not yet: recorded ones that Go refuses, and too many at a time.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use gossip_core::internal::base::ids::TaskId;
use gossip_core::internal::base::time::Time;
use gossip_core::internal::pool::api::action::{Asks, Outcome, Question, Reply};
use gossip_core::internal::pool::api::config::PoolConfig;
use gossip_core::internal::pool::exchange::{ExchangeError, ExchangeNews};
use gossip_core::internal::swim::node::State;
use gossip_core::internal::wire::encode::encode_node_record;
use gossip_core::internal::wire::layers::Wire;
use gossip_core::internal::wire::limits::INBOUND_PUSH_PULLS;
use gossip_core::internal::wire::message::NodeRecord;
use gossip_core::internal::wire::push_pull::begin_state;
use gossip_core::internal::wire::stream::{Frame, FrameReader};
use serde_json::Value;

use crate::hosts::{Hosts, addr, names};

/// The bytes of a recorded connection.
fn recorded(id: &str) -> Vec<u8> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/vectors/ingest.json");
    let file: Value = serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
    let vectors = file["vectors"].as_array().unwrap();
    let vector = vectors.iter().find(|vector| vector["id"] == id).unwrap();
    let hex = vector["wire"].as_str().unwrap();
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

/// A host that was sent the state of a recorded push/pull.
fn after(id: &str) -> Hosts {
    let mut hosts = Hosts::new(&[PoolConfig::lan(1)]);
    send_state(&mut hosts, &recorded(id));
    hosts.list[0].machine.handle_timeout(Time::ZERO);
    hosts
}

/// Sends host 0 the bytes of a push/pull.
pub(crate) fn send_state(hosts: &mut Hosts, bytes: &[u8]) {
    let mut reader = FrameReader::request(Arc::new(Wire::plain()));
    let Ok(Some(Frame::PushPull(state))) = reader.push(bytes) else { panic!("no push/pull") };
    assert!(!state.is_empty());
    let (now, machine) = (hosts.now, &mut hosts.list[0].machine);
    // Its own record is the only one.
    let ip = state.node(0).and_then(|node| <[u8; 4]>::try_from(&*node.addr?).ok()).unwrap_or([10, 0, 0, 9]);
    let exchange = machine.accept(now, (ip, 50_000).into()).unwrap();
    machine.handle_exchange(now, exchange, ExchangeNews::PushPullBegun);
    machine.handle_exchange(now, exchange, ExchangeNews::RemoteState(state));
}

#[test]
fn a_small_state_does_not_wait_for_a_large_one() {
    const MANY: u32 = 100_000;
    let mut hosts = Hosts::new(&[PoolConfig::lan(1)]);
    let mut large = Vec::new();
    begin_state(true, MANY, 0, b"", &mut large);
    // Empty records.
    large.resize(large.len() + MANY as usize, 0xc0);
    send_state(&mut hosts, &large);
    send_state(&mut hosts, &recorded("ingest-stream/pushpull-no-vsn"));

    hosts.run_for(Duration::from_millis(10));

    assert_eq!(names(&hosts, 0, State::Alive).len(), 2);
    assert_eq!(hosts.list[0].machine.stats().merges_waiting, 1);
    hosts.run_for(Duration::from_secs(1));
    assert_eq!(hosts.list[0].machine.stats().push_pulls, 2);
}

#[test]
fn a_state_larger_than_a_slice_is_merged_completely() {
    // The members stand at both ends of each slice of 512 records. The other records are empty.
    const PLACES: [u32; 6] = [0, 511, 512, 1023, 1024, 1099];
    const RECORDS: u32 = 1100;
    let mut hosts = Hosts::new(&vec![PoolConfig::lan(1); 1 + PLACES.len()]);
    let mut state = Vec::new();
    begin_state(true, RECORDS, 0, b"", &mut state);
    for place in 0..RECORDS {
        let record = PLACES.binary_search(&place).map(|index| record_of(1 + index));
        encode_node_record(&record.unwrap_or_default(), &mut state);
    }
    send_state(&mut hosts, &state);

    hosts.run_for(Duration::from_millis(1));
    assert_eq!(names(&hosts, 0, State::Alive), ["n0", "n1", "n2"], "the size of a slice has changed");
    hosts.run_for(Duration::from_millis(10));

    assert_eq!(names(&hosts, 0, State::Alive), ["n0", "n1", "n2", "n3", "n4", "n5", "n6"]);
    assert_eq!(hosts.list[0].machine.stats().merges_waiting, 0);
}

/// A record that lists a host as alive.
pub(crate) fn record_of(host: usize) -> NodeRecord<'static> {
    let IpAddr::V4(ip) = addr(host).ip() else { panic!("the hosts use IPv4") };
    NodeRecord {
        name: format!("n{host}").into_bytes().into(),
        addr: Some(ip.octets().to_vec().into()),
        port: addr(host).port(),
        incarnation: 1,
        ..NodeRecord::default()
    }
}

#[test]
fn a_state_that_speaks_an_unknown_version_is_not_merged() {
    let hosts = after("ingest-stream/pushpull-bad-version");

    assert_eq!(names(&hosts, 0, State::Alive), ["n0"]);
    assert_eq!(hosts.list[0].machine.stats().merges_incompatible, 1);
}

#[test]
fn a_node_without_versions_blocks_no_merge() {
    // Go refuses this one, and with it every push/pull of a pool that has such a node.
    let hosts = after("ingest-stream/pushpull-no-vsn");

    assert_eq!(hosts.list[0].machine.stats().merges_incompatible, 0);
    assert_eq!(names(&hosts, 0, State::Alive).len(), 2);
}

#[test]
fn states_that_wait_for_a_verdict_count_as_push_pulls_in_progress() {
    let mut hosts = Hosts::new(&[PoolConfig::lan(1)]);
    hosts.replace(0, Asks { admit_merge: true, ..Asks::default() });
    let (now, machine) = (hosts.now, &mut hosts.list[0].machine);
    let mut reader = FrameReader::request(Arc::new(Wire::plain()));
    let mut join = Vec::new();
    begin_state(true, 0, 0, b"", &mut join);
    let Ok(Some(Frame::PushPull(state))) = reader.push(&join) else { panic!("a push/pull") };

    for _ in 0..=INBOUND_PUSH_PULLS {
        let exchange = machine.accept(now, addr(9)).unwrap();
        machine.handle_exchange(now, exchange, ExchangeNews::PushPullBegun);
        machine.handle_exchange(now, exchange, ExchangeNews::RemoteState(state.clone()));
        machine.handle_exchange(now, exchange, ExchangeNews::Finished);
    }

    assert_eq!(machine.stats().push_pulls_refused, 1);
}

/// Why a join of host 1 through host 0 failed, once it has.
fn why_not_joined(hosts: &mut Hosts, task: TaskId) -> ExchangeError {
    hosts.run_for(Duration::from_millis(100));
    let done = hosts.done(1).into_iter().find(|(id, _)| *id == task).expect("the join has ended").1;
    let Outcome::Join(mut report) = done else { panic!("{done:?}") };
    assert_eq!((report.reached.len(), report.failed.len()), (0, 1));
    report.failed.remove(0).1
}

#[test]
fn a_join_between_incompatible_versions_reports_the_nodes_and_versions() {
    let speaking = |min, current, max| PoolConfig {
        delegate_protocol_min: min,
        delegate_protocol_max: max,
        delegate_protocol_version: current,
        ..PoolConfig::local(1)
    };
    let cases = [
        (speaking(5, 5, 5), "member `n0` speaks delegate protocol 5, this node 0"),
        (speaking(0, 2, 2), "member `n0` speaks delegate protocol 2, this node 0"),
    ];
    for (seed, expected) in cases {
        let mut hosts = Hosts::new(&[seed, PoolConfig::local(1)]);
        let task = hosts.join(1, 0);

        let why = why_not_joined(&mut hosts, task);

        assert_eq!(why, ExchangeError::Incompatible(expected.to_owned()));
        assert_eq!(
            (names(&hosts, 0, State::Alive), names(&hosts, 1, State::Alive)),
            (vec!["n0".into()], vec!["n1".into()])
        );
    }
}

#[test]
fn a_join_names_the_member_that_fits_no_other_even_if_this_node_fits_all() {
    let speaking = |min, current, max| PoolConfig {
        delegate_protocol_min: min,
        delegate_protocol_max: max,
        delegate_protocol_version: current,
        ..PoolConfig::local(1)
    };
    // The second understands both others, which do not understand each other.
    let configs = [speaking(1, 1, 1), speaking(1, 1, 5), speaking(1, 2, 5)];
    let mut hosts = Hosts::new(&configs);
    let task = hosts.join(1, 2);
    hosts.run_for(Duration::from_secs(1));
    assert!(hosts.done(1).iter().any(|(id, _)| *id == task));
    let task = hosts.join(1, 0);

    let why = why_not_joined(&mut hosts, task).to_string();

    assert!(why.contains("delegate protocol") && why.contains("`n0`") && why.contains("`n2`"), "{why}");
}

#[test]
fn a_join_that_the_seed_refuses_fails_with_the_reason_of_its_application() {
    let long = format!("x{}", "é".repeat(40_000));
    for (reason, kept) in [("not today", "not today"), ("", ""), (&long, &long[..4095])] {
        let mut hosts = Hosts::new(&[PoolConfig::local(1), PoolConfig::local(1)]);
        hosts.replace(0, Asks { admit_merge: true, ..Asks::default() });
        let task = hosts.join(1, 0);
        hosts.run_for(Duration::from_millis(50));
        let (ask, question) = hosts.asked(0).remove(0);
        assert!(matches!(question, Question::AdmitMerge(members) if members.len() == 1));
        let now = hosts.now;

        hosts.list[0].machine.handle_refusal(now, ask, reason);

        let why = why_not_joined(&mut hosts, task);
        let end = if kept.is_empty() { String::new() } else { format!(": {kept}") };
        let text = format!("merge was refused by the application{end}");
        assert_eq!(why, ExchangeError::RemoteError(text));
        assert_eq!(hosts.list[0].machine.stats().merges_refused, 1);
        hosts.run_for(Duration::from_secs(5));
        assert_eq!(
            (names(&hosts, 0, State::Alive), names(&hosts, 1, State::Alive)),
            (vec!["n0".into()], vec!["n1".into()])
        );
    }
}

#[test]
fn a_join_that_the_seed_admits_is_asked_about_once() {
    let mut hosts = Hosts::new(&[PoolConfig::local(1), PoolConfig::local(1)]);
    hosts.replace(0, Asks { admit_merge: true, ..Asks::default() });
    hosts.join(1, 0);
    hosts.run_for(Duration::from_millis(50));
    let (ask, _) = hosts.asked(0).remove(0);
    let now = hosts.now;

    hosts.list[0].machine.handle_reply(now, ask, Reply::Admit);
    hosts.run_for(Duration::from_millis(50));

    assert!(hosts.asked(0).is_empty());
    assert_eq!(names(&hosts, 0, State::Alive), ["n0", "n1"]);
    assert_eq!(names(&hosts, 1, State::Alive), ["n0", "n1"]);
}

#[test]
fn a_join_that_the_own_application_refuses_fails_with_its_reason() {
    let mut hosts = Hosts::new(&[PoolConfig::local(1), PoolConfig::local(1)]);
    hosts.replace(1, Asks { admit_merge: true, ..Asks::default() });
    let task = hosts.join(1, 0);
    hosts.run_for(Duration::from_millis(50));
    let (ask, _) = hosts.asked(1).remove(0);
    let now = hosts.now;

    hosts.list[1].machine.handle_refusal(now, ask, "too many");

    assert_eq!(why_not_joined(&mut hosts, task), ExchangeError::MergeRefused("too many".to_owned()));
}
