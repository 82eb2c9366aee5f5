//! Scenarios with broadcasts.

use super::settle;
use crate::manual::secs;
use crate::mix::Mix;
use crate::process::Ending;
use crate::run::Run;
use crate::traffic;

scenarios![
    udp_is_blocked_during_broadcasts,
    a_sender_is_killed_during_a_long_partition,
    a_member_is_suspended_without_broadcasts,
    a_sender_catches_up_on_more_than_it_stores,
    an_isolated_node_returns_to_one_member_later: 12,
];

fn udp_is_blocked_during_broadcasts(run: &mut Run) {
    let [sender, ..] = settle::<4>(run, Mix::plain());
    run.limit_datagrams(None, 0, secs(30));
    traffic::broadcast_steadily(run, sender, secs(5), 3);
}

fn a_sender_is_killed_during_a_long_partition(run: &mut Run) {
    let [sender, beside, one, other] = settle(run, Mix::plain());
    run.partition(&[sender, beside], &[one, other], secs(100));
    traffic::broadcast_steadily(run, sender, secs(1), 1);
    run.pass(secs(20));
    run.stop(sender, Ending::Kill);
}

fn a_member_is_suspended_without_broadcasts(run: &mut Run) {
    let [sender, sleeper, _] = settle(run, Mix::plain());
    traffic::broadcast_steadily(run, sender, secs(1), 1);
    run.pass(secs(1));
    run.pause(sleeper, secs(150));
}

fn a_sender_catches_up_on_more_than_it_stores(run: &mut Run) {
    let [flooder, sender] = settle(run, Mix::plain());
    run.partition(&[flooder], &[sender], secs(16));
    traffic::flood(run, flooder, 13);
    run.pass(secs(15));
    traffic::broadcast_steadily(run, sender, secs(1), 1);
}

fn an_isolated_node_returns_to_one_member_later(run: &mut Run) {
    let [isolated, beside, late, _bridge] = settle(run, Mix::plain());
    run.outage(isolated, secs(70));
    run.outage(late, secs(80));
    let time = secs(150) + run.rng.up_to(secs(30));
    run.partition(&[isolated, beside], &[late], time);
}
