//! A node that relays broadcasts but can't compare them is refused, however its record arrives.

use std::time::Duration;

use gossip_core::internal::pool::machine::Received;
use gossip_core::internal::wire::encode::{encode, encode_node_record};
use gossip_core::internal::wire::message::{Alive, Message, NodeRecord, feature};
use gossip_core::internal::wire::push_pull::begin_state;
use gossip_core::{BroadcastMode, Notice, PoolConfig, State};

use crate::capture;
use crate::hosts::{Hosts, addr, names};
use crate::merges::{record_of, send_state};
use crate::warnings::assert_warned;

const CURRENT: u8 = feature::RELAY | feature::BROADCAST_SYNC;

/// Gives n0 a message from the address of host `from`.
fn hear(hosts: &mut Hosts, from: usize, message: &Message<'_>) {
    let (now, mut bytes) = (hosts.now, Vec::new());
    encode(message, &mut bytes);
    hosts.list[0].machine.handle_packet(now, Received { from: addr(from), at: now, bytes: &mut bytes });
}

/// Host `from` announces n1.
fn announce(hosts: &mut Hosts, from: usize, features: u8) {
    let NodeRecord { name: node, addr, port, incarnation, .. } = record_of(1);
    hear(hosts, from, &Message::Alive(Alive { node, addr, port, incarnation, features, ..Alive::default() }));
}

fn push(hosts: &mut Hosts, records: &[NodeRecord<'_>]) {
    let mut bytes = Vec::new();
    begin_state(true, records.len() as u32, 0, b"", &mut bytes);
    records.iter().for_each(|record| encode_node_record(record, &mut bytes));
    send_state(hosts, &bytes);
}

/// The state of n2 has n1.
fn pass_on(hosts: &mut Hosts, state: State, features: u8) {
    push(hosts, &[record_of(2), NodeRecord { state: state as i64, features, ..record_of(1) }]);
}

/// Three hosts that don't know each other. Only n0 gets the records.
fn hosts() -> Hosts {
    Hosts::new(&vec![PoolConfig::lan(1); 3])
}

#[test]
fn its_record_is_refused_on_every_path_with_its_name() {
    let paths: [fn(&mut Hosts, u8); 5] = [
        |hosts, features| announce(hosts, 1, features),
        |hosts, features| announce(hosts, 2, features),
        |hosts, features| push(hosts, &[NodeRecord { features, ..record_of(1) }]),
        |hosts, features| pass_on(hosts, State::Alive, features),
        |hosts, features| pass_on(hosts, State::Suspect, features),
    ];
    for (number, path) in paths.iter().enumerate() {
        for features in [feature::RELAY, feature::RELAY | feature::MAP, CURRENT, 0] {
            let mut hosts = hosts();
            capture::begin();

            path(&mut hosts, features);
            hosts.run_for(Duration::from_millis(100));

            let is_listed = hosts.list[0].machine.member(b"n1").is_some();
            assert_eq!(is_listed, [CURRENT, 0].contains(&features), "path {number}, features {features}");
            if is_listed {
                assert!(!capture::take("WARN").concat().contains("too old"));
            } else {
                assert_warned(&["too old", "n1"]);
            }
        }
    }
}

#[test]
fn its_envelopes_do_not_reach_the_program_after_a_go_node_has_stripped_its_record() {
    // With this mode, n1 adds no bits of its own.
    let plain = PoolConfig { broadcast_mode: BroadcastMode::Plain, ..PoolConfig::lan(1) };
    let mut hosts = Hosts::new(&[PoolConfig::lan(1), plain]);
    announce(&mut hosts, 1, 0);
    hosts.run_for(Duration::from_millis(100));
    assert_eq!(names(&hosts, 0, State::Alive), ["n0", "n1"]);
    capture::begin();

    announce(&mut hosts, 1, feature::RELAY);
    hear(&mut hosts, 1, &Message::User(b"\xf7rly\x02"));
    hosts.run_for(Duration::from_millis(1));

    assert_warned(&["too old", "n1"]);
    assert!(!hosts.notices(0).iter().any(|notice| matches!(notice, Notice::Message(_))));
}
