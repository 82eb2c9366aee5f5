//! Scenarios with the map.

use std::time::Duration;

use gossip_core::Put;

use super::{settle, start_another};
use crate::checks::map;
use crate::episodes::{self, Episode};
use crate::manual::{millis, secs};
use crate::mix::{Joining, Mix};
use crate::process::{Ending, Pid};
use crate::run::Run;

scenarios![
    most_members_fail_just_before_a_write,
    all_seeds_are_down,
    a_reader_outlives_its_peer,
    a_node_joins_during_numbered_writes,
    an_expired_entry_from_a_fast_clock_meets_a_later_write,
    a_write_is_lost_while_its_writer_loads_the_map,
    a_write_is_lost_while_its_reader_loads_the_map,
    a_join_brings_own_entries_of_a_silent_member,
];

fn with_map() -> Mix {
    Mix { has_map: true, ..Mix::plain() }
}

pub fn most_members_fail_just_before_a_write(run: &mut Run) {
    let [writer, _, rest @ ..] = settle::<24>(run, with_map());
    for pid in rest {
        run.stop(pid, Ending::Silence);
    }
    for _ in 0..4 {
        map::write(run, writer, "flag".to_owned(), Some(Put::default()));
        run.pass(secs(2));
    }
}

fn all_seeds_are_down(run: &mut Run) {
    let seeds = settle::<2>(run, with_map());
    for seed in seeds {
        run.stop(seed, Ending::Kill);
    }
    start_another(run);
}

fn a_reader_outlives_its_peer(run: &mut Run) {
    let [writer, _] = settle(run, Mix { has_reader: true, ..with_map() });
    map::write(run, writer, "flag".to_owned(), Some(Put::default()));
    run.pass(secs(1));
    episodes::begin(run, Episode::ReaderOutlives);
}

fn a_node_joins_during_numbered_writes(run: &mut Run) {
    settle::<2>(run, Mix { far_hosts: 1.0, joining: Joining::Call, ..with_map() });
    episodes::begin(run, Episode::NumberedKeys);
}

pub fn an_expired_entry_from_a_fast_clock_meets_a_later_write(run: &mut Run) {
    let [fast, other] = settle(run, with_map());
    run.mix.clock_error = secs(3600);
    run.world.set_clock_error(run.processes[fast].host, 3_600_000_000);
    run.outage(other, secs(4));
    map::write(run, fast, "key".to_owned(), Some(Put::default()));
    map::write(run, fast, "key".to_owned(), Some(Put { own: false, ttl: Some(millis(500)) }));
    run.pass(secs(2));
    map::write(run, other, "key".to_owned(), Some(Put::default()));
}

/// Starts a node whose load waits for a seed that has responded and is then cut off. Returns it and another member.
fn stall_a_load(run: &mut Run) -> [Pid; 2] {
    let [seed, _, member] = settle(run, with_map());
    let joiner = start_another(run);
    while !run.processes[joiner].lists(&run.processes[seed]) {
        run.pass(Duration::from_micros(100));
    }
    run.partition(&[joiner], &[seed], secs(15));
    run.pass(secs(3));
    [joiner, member]
}

fn a_write_is_lost_while_its_writer_loads_the_map(run: &mut Run) {
    let [joiner, member] = stall_a_load(run);
    for other in [member, run.named(&"n1".into())] {
        run.lose_datagrams(joiner, other, millis(1));
    }
    map::write(run, joiner, "flag".to_owned(), Some(Put::default()));
}

fn a_write_is_lost_while_its_reader_loads_the_map(run: &mut Run) {
    let [joiner, member] = stall_a_load(run);
    run.lose_datagrams(member, joiner, millis(1));
    map::write(run, member, "flag".to_owned(), Some(Put::default()));
}

fn a_join_brings_own_entries_of_a_silent_member(run: &mut Run) {
    let [.., owner] = settle::<3>(run, Mix { joining: Joining::Call, ..with_map() });
    map::write(run, owner, "status".to_owned(), Some(Put { own: true, ttl: None }));
    run.pass(secs(1));
    run.outage(owner, secs(4));
    start_another(run);
}
