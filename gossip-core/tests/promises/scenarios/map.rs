//! Scenarios with the map.

use std::time::Duration;

use gossip_core::Put;
use gossip_core::sim::link::{Latency, Quality};

use super::{restart, settle, start_another};
use crate::checks::map;
use crate::episodes::{self, Episode};
use crate::manual::{millis, secs};
use crate::mix::{Joining, Mix, SeedList};
use crate::process::{Ending, Pid};
use crate::run::Run;

scenarios![
    most_members_fail_just_before_a_write,
    most_members_fail_just_before_a_long_write => WritesSpread,
    a_member_that_passes_writes_on_leaves_during_an_outage: 12,
    all_seeds_are_down,
    a_reader_outlives_its_peer,
    a_node_joins_during_numbered_writes,
    an_expired_entry_from_a_fast_clock_meets_a_later_write,
    a_writer_forgets_the_stamp_that_it_has_inherited_from_a_fast_clock,
    a_write_is_lost_while_its_writer_loads_the_map,
    a_write_is_lost_while_its_reader_loads_the_map,
    a_join_brings_own_entries_of_a_silent_member,
    a_short_lived_write_follows_an_expired_entry_from_a_fast_clock,
    an_entry_from_a_fast_clock_expires_while_its_writer_is_suspended,
    a_write_before_the_first_event_waits_for_a_suspended_member,
    a_seed_loads_from_a_member_that_it_cannot_reach: 40,
    all_leave_while_one_member_is_suspended,
    a_writer_leaves_while_most_members_are_silent,
    a_node_returns_while_it_checks_the_move_of_a_seed: 12,
    a_node_joins_a_seed_whose_load_was_cut_short => OneSeedIsEnough,
    nodes_keep_arriving_while_a_load_waits_for_members_behind_a_cut,
    two_restarted_nodes_lose_the_only_member_with_the_map: 12,
    one_of_several_joining_nodes_fails => SilentSeedDelaysLittle,
    the_first_member_of_a_joining_node_is_joining_too_and_fails,
];

fn with_map() -> Mix {
    Mix { has_map: true, ..Mix::plain() }
}

fn expiring(ttl: Duration) -> Option<Put> {
    Some(Put { own: false, ttl: Some(ttl) })
}

/// Sets the clock of one process an hour ahead.
fn advance_clock(run: &mut Run, pid: Pid) {
    run.mix.clock_error = secs(3600);
    run.world.set_clock_error(run.processes[pid].host, 3_600_000_000);
}

fn most_members_fail_just_before_a_write(run: &mut Run) {
    write_after_most_members_have_failed(run, with_map());
}

fn most_members_fail_just_before_a_long_write(run: &mut Run) {
    write_after_most_members_have_failed(run, Mix { has_large_values: true, ..with_map() });
}

fn write_after_most_members_have_failed(run: &mut Run, mix: Mix) {
    let [writer, _, rest @ ..] = settle::<24>(run, mix);
    for pid in rest {
        run.stop(pid, Ending::Silence);
    }
    for _ in 0..4 {
        map::write(run, writer, "flag".to_owned(), Some(Put::default()));
        run.pass(secs(2));
    }
}

fn a_member_that_passes_writes_on_leaves_during_an_outage(run: &mut Run) {
    let [writer, leaver, ..] = settle::<12>(run, with_map());
    run.outage(leaver, secs(4));
    run.leave(leaver, |_| {});
    run.pass(secs(2));
    for _ in 0..10 {
        run.pass(millis(150));
        map::write(run, writer, "flag".to_owned(), Some(Put::default()));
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

fn an_expired_entry_from_a_fast_clock_meets_a_later_write(run: &mut Run) {
    let [fast, other] = settle(run, with_map());
    advance_clock(run, fast);
    run.outage(other, secs(4));
    map::write(run, fast, "key".to_owned(), Some(Put::default()));
    map::write(run, fast, "key".to_owned(), expiring(millis(500)));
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

fn a_short_lived_write_follows_an_expired_entry_from_a_fast_clock(run: &mut Run) {
    // The silent seed keeps both nodes joining, so neither offers its retired tombstones.
    run.mix = Mix { size: 1, has_silent_seed: true, ..with_map() };
    run.start_pool(Duration::ZERO);
    run.pass(millis(1));
    let fast = run.staying()[0];
    advance_clock(run, fast);
    map::write(run, fast, "key".to_owned(), expiring(millis(100)));
    run.pass(millis(1200));
    let other = start_another(run);
    run.world.set_clock_error(run.processes[other].host, 0);
    run.pass(millis(100));
    map::write(run, other, "key".to_owned(), expiring(millis(900)));
}

fn an_entry_from_a_fast_clock_expires_while_its_writer_is_suspended(run: &mut Run) {
    let [fast, other] = settle(run, with_map());
    advance_clock(run, fast);
    run.lose_datagrams(fast, other, millis(1));
    map::write(run, fast, "key".to_owned(), expiring(secs(1)));
    run.pause(fast, secs(3));
    run.pass(secs(2));
    map::write(run, other, "key".to_owned(), expiring(secs(5)));
}

fn a_write_before_the_first_event_waits_for_a_suspended_member(run: &mut Run) {
    let [member] = settle(run, Mix { has_silent_seed: true, ..with_map() });
    let writer = start_another(run);
    run.pass(millis(200));
    // By then the writer has forgotten both entries.
    run.pause(member, secs(140));
    map::write(run, writer, "key".to_owned(), expiring(millis(900)));
    run.pass(secs(10));
    map::write(run, writer, "key".to_owned(), expiring(millis(900)));
}

/// The seed is isolated, and learns of the other members from a node that has left. That node then joins again.
fn a_seed_loads_from_a_member_that_it_cannot_reach(run: &mut Run) {
    let [joiner, seed, other] = settle(run, with_map());
    run.leave(joiner, |_| {});
    run.pass(secs(1));
    run.partition(&[seed], &[other], secs(50));
    let wait = secs(20) + run.rng.up_to(secs(15));
    run.after(wait, move |run| run.rejoin(joiner));
}

fn all_leave_while_one_member_is_suspended(run: &mut Run) {
    let [suspended, leavers @ ..] = settle::<3>(run, with_map());
    run.pause(suspended, secs(15));
    for pid in leavers {
        map::write(run, pid, format!("last{pid}"), Some(Put::default()));
        run.leave(pid, move |run| run.stop(pid, Ending::Kill));
    }
}

fn a_writer_leaves_while_most_members_are_silent(run: &mut Run) {
    let [writer, _, silent @ ..] = settle::<8>(run, with_map());
    run.partition(&[writer], &silent, secs(6));
    map::write(run, writer, "last".to_owned(), Some(Put::default()));
    run.leave(writer, |_| {});
}

fn joining_on_a_wan() -> Mix {
    Mix { joining: Joining::Call, seed_list: SeedList::Name, is_wan: true, ..with_map() }
}

/// An attempt to connect to the former address lasts longer than the join.
fn a_node_returns_while_it_checks_the_move_of_a_seed(run: &mut Run) {
    let [_, away, mover] = settle(run, joining_on_a_wan());
    restart(run, mover, Ending::Crash, Duration::ZERO, true);
    run.leave(away, |_| {});
    run.pass(millis(11_500));
    run.rejoin(away);
}

fn a_node_joins_a_seed_whose_load_was_cut_short(run: &mut Run) {
    let [source] = settle(run, joining_on_a_wan());
    let seed = start_another(run);
    while !run.processes[seed].lists(&run.processes[source]) {
        run.pass(Duration::from_micros(100));
    }
    run.leave(seed, |_| {});
    run.pass(secs(1));
    run.stop(source, Ending::Silence);
    run.rejoin(seed);
    run.pass(secs(11));
    start_another(run);
}

fn nodes_keep_arriving_while_a_load_waits_for_members_behind_a_cut(run: &mut Run) {
    let mix = Mix { joining: Joining::Setting, seed_list: SeedList::Addresses(3), ..joining_on_a_wan() };
    run.mix = Mix { size: 7, has_silent_seed: true, ..mix };
    run.start_pool(millis(2));
    run.pass(secs(1));
    let mut members = run.staying();
    members.sort_by_key(|&pid| run.processes[pid].host);
    let (far, near) = ([0, 3, 6].map(|at| members[at]), [1, 2, 4, 5].map(|at| members[at]));
    run.cut_one_way(&far, &near, secs(150));
    run.pass(secs(24));
    let job = start_another(run);
    run.pass(secs(3));
    run.leave(job, move |run| run.stop(job, Ending::Crash));
    run.pass(secs(4));
    for pid in [far[1], far[0], far[2], near[2], near[1], near[0]] {
        run.pass(secs(4));
        run.leave(pid, move |run| {
            if run.hosts[run.processes[pid].host.index()].is_seed {
                restart(run, pid, Ending::Crash, Duration::ZERO, false);
            } else {
                run.stop(pid, Ending::Silence);
                start_another(run);
            }
        });
    }
}

fn one_of_several_joining_nodes_fails(run: &mut Run) {
    let mix = Mix { joining: Joining::Call, seed_list: SeedList::Addresses(3), ..with_map() };
    let [silent, ..] = settle::<4>(run, mix);
    run.stop(silent, Ending::Silence);
    episodes::scale_up(run);
    run.pass(secs(1));
    let failed = run.processes.len() - 1;
    run.stop(failed, Ending::Silence);
}

fn the_first_member_of_a_joining_node_is_joining_too_and_fails(run: &mut Run) {
    let mix = Mix { joining: Joining::Call, seed_list: SeedList::Addresses(3), ..with_map() };
    let [silent, members @ ..] = settle::<4>(run, mix);
    run.stop(silent, Ending::Silence);
    // The responses of its seeds reach the first node only after the second has greeted it.
    let first = run.install();
    let slow = Quality::lan().with_latency(Latency::Fixed(millis(10)));
    for member in run.hosts_of(&members) {
        run.world.set_quality_between(member, first, slow.clone());
    }
    run.start(first, false);
    run.pass(millis(13));
    let second = start_another(run);
    run.pass(secs(1));
    run.stop(second, Ending::Silence);
}

fn a_writer_forgets_the_stamp_that_it_has_inherited_from_a_fast_clock(run: &mut Run) {
    let [fast, writer] = settle(run, with_map());
    advance_clock(run, fast);
    map::write(run, fast, "k".to_owned(), expiring(secs(5)));
    run.pass(secs(1));
    map::write(run, writer, "k".to_owned(), expiring(secs(5)));
    run.pass(secs(300));
    map::write(run, writer, "k".to_owned(), Some(Put::default()));
}

/// The second never meets that member. Neither may take the other's empty map for the whole.
fn two_restarted_nodes_lose_the_only_member_with_the_map(run: &mut Run) {
    let mix = Mix { joining: Joining::Call, seed_list: SeedList::Name, ..with_map() };
    let [second, holder, first] = settle(run, mix);
    map::write(run, holder, "flag".to_owned(), Some(Put::default()));
    run.pass(secs(1));
    run.stop(second, Ending::Crash);
    restart(run, first, Ending::Crash, millis(30), false);
    run.pass(millis(10));
    run.outage(holder, secs(60));
    run.start(run.processes[second].host, false);
}
