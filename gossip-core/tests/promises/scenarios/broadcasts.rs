//! Scenarios with broadcasts.

use std::time::Duration;

use super::{restart, settle, start_another};
use crate::manual::{millis, secs};
use crate::mix::{Mix, SeedList};
use crate::process::Ending;
use crate::run::Run;
use crate::traffic;
use crate::troubles::SMALL_DATAGRAM;

scenarios![
    udp_is_blocked_during_broadcasts,
    a_sender_is_killed_during_a_long_partition,
    a_member_is_suspended_without_broadcasts,
    a_sender_catches_up_on_more_than_it_stores,
    an_isolated_node_returns_to_one_member_later: 12,
    a_member_restarts_while_another_is_suspended,
    a_member_restarts_during_a_partition_that_is_only_suspected,
    a_visitor_brings_the_number_of_a_broadcast_across_a_partition,
    a_partition_ends_just_after_a_loss_event,
    a_loss_is_reported_while_its_sender_is_still_listed: 12,
    the_only_seed_fails_during_a_join,
    a_named_broadcast_outlives_its_sender_in_a_large_pool,
    the_only_seed_has_left_and_returns_much_later,
    a_sender_is_cut_off_after_a_member_has_missed_its_broadcast,
    the_only_other_member_restarts_during_a_pause => NoNeedlessLossEvent,
    the_only_older_member_is_suspended_during_a_join => NoNeedlessLossEvent,
    a_member_leaves_and_restarts_during_a_long_outage => NoNeedlessLossEvent,
    a_sender_leaves_just_after_the_outage_of_its_only_member: 40,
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

fn a_member_restarts_while_another_is_suspended(run: &mut Run) {
    let [restarted, sleeper, _] = settle(run, Mix::plain());
    run.pause(sleeper, secs(70));
    run.pass(secs(10));
    restart(run, restarted, Ending::Kill, secs(1), false);
}

fn a_member_restarts_during_a_partition_that_is_only_suspected(run: &mut Run) {
    let [restarted, other, apart] = settle(run, Mix { is_wan: true, ..Mix::plain() });
    run.partition(&[apart], &[restarted, other], secs(122));
    run.pass(secs(10));
    restart(run, restarted, Ending::Silence, secs(1), false);
}

fn a_visitor_brings_the_number_of_a_broadcast_across_a_partition(run: &mut Run) {
    visit_a_partition(run, secs(100));
}

/// The members give the broadcast up a minute after the visit.
fn a_partition_ends_just_after_a_loss_event(run: &mut Run) {
    let length = secs(80) + run.rng.up_to(secs(5));
    visit_a_partition(run, length);
}

/// The second visitor makes the isolated node list the sender again.
fn a_loss_is_reported_while_its_sender_is_still_listed(run: &mut Run) {
    let [sender, beside, apart] = settle(run, Mix { seed_list: SeedList::Name, ..Mix::plain() });
    run.partition(&[sender, beside], &[apart], secs(150));
    traffic::broadcast_steadily(run, sender, secs(1), 1);
    for (pause, stay) in [(secs(20), millis(400)), (secs(30), secs(3))] {
        let pause = pause + run.rng.up_to(secs(25));
        run.pass(pause);
        let visitor = start_another(run);
        run.pass(stay);
        run.leave(visitor, move |run| run.stop(visitor, Ending::Crash));
    }
}

fn visit_a_partition(run: &mut Run, length: Duration) {
    let [sender, apart, beside] = settle(run, Mix::plain());
    run.partition(&[sender], &[apart, beside], length);
    traffic::broadcast_steadily(run, sender, secs(1), 1);
    run.pass(secs(20));
    let visitor = start_another(run);
    run.pass(secs(3));
    run.leave(visitor, move |run| run.stop(visitor, Ending::Crash));
}

fn the_only_seed_fails_during_a_join(run: &mut Run) {
    let [seed] = settle(run, Mix::plain());
    let sender = start_another(run);
    run.pass(secs(1));
    traffic::broadcast_steadily(run, sender, secs(1), 1);
    run.leave(sender, move |run| run.stop(sender, Ending::Crash));
    run.pass(secs(10));
    let joiner = start_another(run);
    while run.processes[joiner].listed.is_empty() {
        run.pass(millis(1) / 10);
    }
    run.stop(seed, Ending::Silence);
    run.pass(secs(70));
}

fn the_only_seed_has_left_and_returns_much_later(run: &mut Run) {
    let [restarted, seed] = settle(run, Mix::plain());
    traffic::broadcast_steadily(run, seed, secs(1), 1);
    run.leave(seed, |_| {});
    run.pass(secs(10));
    restart(run, restarted, Ending::Kill, secs(1), false);
    run.pass(secs(70));
    run.rejoin(seed);
}

/// More than 32 members store broadcasts for longer.
fn a_named_broadcast_outlives_its_sender_in_a_large_pool(run: &mut Run) {
    let [.., sender, apart] = settle::<34>(run, Mix::plain());
    run.outage(apart, millis(500));
    traffic::broadcast(run, sender, "a", 0).unwrap();
    run.pass(millis(100));
    restart(run, sender, Ending::Crash, millis(10), false);
    run.pass(secs(75));
}

fn a_sender_is_cut_off_after_a_member_has_missed_its_broadcast(run: &mut Run) {
    let [informed, other, sender] = settle(run, Mix::plain());
    run.outage(informed, secs(70));
    traffic::broadcast_steadily(run, sender, secs(2), 2);
    run.pass(secs(1));
    run.cut_one_way(&[sender], &[informed, other], secs(130));
}

fn the_only_other_member_restarts_during_a_pause(run: &mut Run) {
    let [restarted, sleeper] = settle(run, Mix::plain());
    run.pause(sleeper, secs(70));
    run.pass(secs(10));
    restart(run, restarted, Ending::Kill, secs(1), false);
}

fn the_only_older_member_is_suspended_during_a_join(run: &mut Run) {
    let [sender, sleeper] = settle(run, Mix::plain());
    traffic::broadcast_steadily(run, sender, secs(1), 1);
    run.pass(secs(5));
    run.pause(sleeper, secs(90));
    restart(run, sender, Ending::Kill, secs(1), false);
    start_another(run);
}

fn a_member_leaves_and_restarts_during_a_long_outage(run: &mut Run) {
    let [restarted, away] = settle(run, Mix::plain());
    run.outage(away, secs(90));
    run.leave(restarted, move |run| {
        run.stop(restarted, Ending::Crash);
        run.start(run.processes[restarted].host, false);
    });
}

fn a_sender_leaves_just_after_the_outage_of_its_only_member(run: &mut Run) {
    let [sender, member] = settle(run, Mix { far_hosts: 1.0, has_map: true, ..Mix::plain() });
    let outage = secs(4) + run.rng.up_to(secs(1));
    run.outage(member, outage);
    run.pass(outage + millis(200));
    run.limit_datagrams(Some(sender), SMALL_DATAGRAM, secs(2));
    traffic::broadcast_steadily(run, sender, secs(1), 1);
    run.leave(sender, |_| {});
}
