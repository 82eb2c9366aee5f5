//! Scenarios in which members join, fail, restart and move.

use std::time::Duration;

use gossip_core::State;

use super::{restart, settle, start_another};
use crate::checks::failures;
use crate::episodes;
use crate::manual::{millis, secs};
use crate::mix::{Joining, Mix, SeedList};
use crate::process::{Ending, Pid};
use crate::run::Run;

scenarios![
    a_container_restarts_twice,
    a_member_restarts_often_while_another_is_suspended,
    the_only_seed_restarts,
    a_seed_is_joined_before_its_own_attempt,
    many_nodes_join_just_after_a_failure: 12,
    a_member_is_killed_while_another_moves,
    a_restarted_node_is_cut_off_in_one_direction,
    nodes_join_while_their_seed_suspects_its_only_member,
    a_node_returns_after_a_member_has_moved,
    a_suspended_member_is_the_last_one,
    a_node_is_suspended_while_it_joins,
    a_lone_survivor_of_two_mass_failures,
    the_first_ping_of_a_moved_node_is_lost,
    a_member_without_udp_is_suspected: 12,
    a_moved_node_is_killed_before_its_witnesses_list_it,
    a_moved_node_that_one_member_lists_fails,
    a_new_node_is_killed_during_a_move,
    a_death_reaches_all_members_of_a_small_pool: 12,
    a_restarted_node_is_joined_before_it_joins: 20,
    nodes_join_through_a_seed_that_has_left,
    gossip_reaches_a_restarted_node_before_it_joins: 12,
    two_of_many_seeds_move,
    a_member_moves_during_a_join,
    a_member_learns_late_of_a_move,
    a_suspect_pings_a_member,
    a_member_without_udp_is_reported_dead: 12,
    nodes_without_udp_join_during_a_disputed_death: 40,
    a_member_forgets_an_outdated_incarnation,
    most_members_are_killed_just_after_two_have_joined => KillIsKnownAtOnce,
    two_nodes_move_while_most_seeds_are_cut_off => AllListANewMember | RestartIsNoticed | MoveIsNoticed,
    a_member_learns_of_a_restart_after_the_next_one,
    two_nodes_join_just_before_a_suspicion => OneFailureIsFound,
    a_node_joins_while_its_seed_suspects_a_healthy_member: 40,
    a_cut_begins_when_a_death_is_reported,
];

fn a_container_restarts_twice(run: &mut Run) {
    let [.., container] = settle::<5>(run, Mix::plain());
    let second = restart(run, container, Ending::Kill, millis(50), true);
    run.pass(secs(1));
    restart(run, second, Ending::Kill, millis(50), true);
}

fn the_only_seed_restarts(run: &mut Run) {
    let [seed, ..] = settle::<4>(run, Mix { seed_list: SeedList::Addresses(1), ..Mix::plain() });
    restart(run, seed, Ending::Kill, millis(100), false);
}

fn a_seed_is_joined_before_its_own_attempt(run: &mut Run) {
    let [_, seed, others @ ..] = settle::<12>(run, Mix { seed_list: SeedList::Addresses(7), ..Mix::plain() });
    for &pid in others[..5].iter().chain([&seed]) {
        run.leave(pid, move |run| run.stop(pid, Ending::Crash));
    }
    run.pass(secs(5));
    start_another(run);
    run.pass(millis(6));
    run.start(run.processes[seed].host, false);
}

fn many_nodes_join_just_after_a_failure(run: &mut Run) {
    let [.., failed] = settle::<4>(run, Mix::plain());
    run.stop(failed, Ending::Silence);
    for _ in 0..6 {
        start_another(run);
    }
}

fn a_member_is_killed_while_another_moves(run: &mut Run) {
    let [_, _, mover, killed] = settle(run, Mix::plain());
    restart(run, mover, Ending::Silence, millis(10), true);
    run.pass(millis(500));
    run.stop(killed, Ending::Kill);
}

fn a_restarted_node_is_cut_off_in_one_direction(run: &mut Run) {
    let [_, watcher, restarted] = settle(run, Mix::plain());
    run.cut_one_way(&[restarted], &[watcher], millis(1200));
    run.cut_one_way(&[watcher], &[restarted], millis(2500));
    restart(run, restarted, Ending::Kill, Duration::ZERO, false);
}

fn nodes_join_while_their_seed_suspects_its_only_member(run: &mut Run) {
    let [_, failed] = settle(run, Mix::plain());
    run.stop(failed, Ending::Silence);
    run.pass(secs(3));
    episodes::scale_up(run);
}

fn a_node_returns_after_a_member_has_moved(run: &mut Run) {
    let [_, _, away, mover] = settle(run, Mix { joining: Joining::Call, ..Mix::plain() });
    run.leave(away, |_| {});
    run.pass(secs(1));
    restart(run, mover, Ending::Kill, millis(100), true);
    run.pass(secs(5));
    run.rejoin(away);
}

fn a_suspended_member_is_the_last_one(run: &mut Run) {
    let [failed, survivor, sleeper] = settle(run, Mix::plain());
    run.pause(sleeper, secs(40));
    run.stop(failed, Ending::Silence);
    run.pass(secs(4));
    let name = run.processes[failed].name.clone();
    run.world.command(run.processes[survivor].host, |machine, now| machine.forget(now, &name)).unwrap();
}

fn a_node_is_suspended_while_it_joins(run: &mut Run) {
    let [seed, _] = settle(run, Mix { far_hosts: 1.0, ..Mix::plain() });
    let joiner = start_another(run);
    while !run.processes[seed].lists(&run.processes[joiner]) {
        run.pass(millis(1));
    }
    run.pause(joiner, secs(40));
}

fn a_lone_survivor_of_two_mass_failures(run: &mut Run) {
    let [_, one, other, rest @ ..] = settle::<24>(run, Mix::plain());
    for pid in rest {
        run.stop(pid, Ending::Silence);
    }
    let delay = run.rng.up_to(secs(11));
    run.pass(delay);
    for pid in [one, other] {
        run.stop(pid, Ending::Crash);
    }
}

fn the_first_ping_of_a_moved_node_is_lost(run: &mut Run) {
    let [.., member, mover] = settle::<7>(run, Mix::plain());
    let moved = restart(run, mover, Ending::Silence, millis(50), true);
    run.lose_datagrams(moved, member, millis(100));
}

fn a_member_without_udp_is_suspected(run: &mut Run) {
    let [prober, .., suspect] = settle::<5>(run, Mix::plain());
    run.limit_datagrams(Some(suspect), 0, secs(40));
    run.cut_one_way(&[suspect], &[prober], secs(3));
}

/// Moves a node, and ends it while all members except a new one still check its former address.
fn end_during_a_move(run: &mut Run, mover: Pid, ending: Ending) {
    let moved = restart(run, mover, Ending::Kill, millis(50), true);
    start_another(run);
    run.pass(millis(500));
    run.stop(moved, ending);
}

fn a_moved_node_is_killed_before_its_witnesses_list_it(run: &mut Run) {
    let [.., mover] = settle::<9>(run, Mix::plain());
    end_during_a_move(run, mover, Ending::Kill);
}

fn a_moved_node_that_one_member_lists_fails(run: &mut Run) {
    // In a larger pool the first probe of that member can be late.
    let [.., mover] = settle::<5>(run, Mix::plain());
    end_during_a_move(run, mover, Ending::Crash);
}

fn a_new_node_is_killed_during_a_move(run: &mut Run) {
    let [.., mover] = settle::<9>(run, Mix::plain());
    restart(run, mover, Ending::Kill, millis(50), true);
    run.pass(millis(100));
    let new = start_another(run);
    run.pass(millis(500));
    run.stop(new, Ending::Kill);
}

fn a_death_reaches_all_members_of_a_small_pool(run: &mut Run) {
    let [members @ .., failed] = settle::<4>(run, Mix::plain());
    run.stop(failed, Ending::Silence);
    // These members don't pass the death on, because they never list the failed one.
    for _ in 0..6 {
        start_another(run);
    }
    let listing =
        |run: &Run| members.iter().filter(|&&pid| run.processes[pid].lists(&run.processes[failed])).count();
    while listing(run) == members.len() {
        run.pass(millis(10));
    }
    // A member pings before it accepts the report.
    run.pass(millis(600));

    assert_eq!(listing(run), 0);
}

fn a_restarted_node_is_joined_before_it_joins(run: &mut Run) {
    let [_, late, early, other] = settle(run, Mix { seed_list: SeedList::Addresses(3), ..Mix::plain() });
    for pid in [late, early, other] {
        run.stop(pid, Ending::Crash);
    }
    for (pid, pause) in [(early, 25), (other, 11), (late, 0)] {
        run.start(run.processes[pid].host, false);
        run.pass(millis(pause));
    }
}

fn nodes_join_through_a_seed_that_has_left(run: &mut Run) {
    let [seed, other] = settle(run, Mix { seed_list: SeedList::Addresses(1), ..Mix::plain() });
    run.leave(seed, |_| {});
    run.pass(millis(100));
    start_another(run);
    run.pass(secs(1));
    run.leave(other, move |run| run.stop(other, Ending::Crash));
    start_another(run);
    run.pass(millis(500));
    run.stop(seed, Ending::Crash);
    run.pass(millis(10));
    run.start(run.processes[seed].host, false);
}

fn gossip_reaches_a_restarted_node_before_it_joins(run: &mut Run) {
    let [members @ .., old] = settle::<10>(run, Mix { seed_list: SeedList::Addresses(1), ..Mix::plain() });
    restart(run, old, Ending::Crash, Duration::ZERO, false);
    for pid in members {
        run.world.update(run.processes[pid].host, "new");
    }
}

/// The two come last in the list of seeds, and the first eight still list their former addresses.
fn two_of_many_seeds_move(run: &mut Run) {
    let [.., one, other] =
        settle::<10>(run, Mix { joining: Joining::Call, seed_list: SeedList::Name, ..Mix::plain() });
    run.stop(one, Ending::Crash);
    restart(run, other, Ending::Crash, Duration::ZERO, true);
    run.pass(millis(30));
    run.start(run.processes[one].host, true);
}

fn a_member_moves_during_a_join(run: &mut Run) {
    let mix = Mix { joining: Joining::Call, seed_list: SeedList::Addresses(1), ..Mix::plain() };
    let [_, early, late] = settle(run, mix);
    restart(run, early, Ending::Silence, Duration::ZERO, true);
    start_another(run);
    run.pass(millis(300));
    restart(run, late, Ending::Kill, millis(150), true);
}

/// The member learns of the new process from a periodic push/pull, which has no boot ids.
fn a_member_learns_late_of_a_move(run: &mut Run) {
    let [seed, member, mover] = settle(run, Mix { seed_list: SeedList::Addresses(1), ..Mix::plain() });
    run.stop(mover, Ending::Kill);
    run.pass(secs(3));
    run.pause(member, secs(12));
    restart(run, seed, Ending::Crash, Duration::ZERO, false);
    run.start(run.processes[mover].host, true);
}

fn a_suspect_pings_a_member(run: &mut Run) {
    let [member, .., suspect] = settle::<4>(run, Mix::plain());
    run.outage(suspect, millis(4500));
    run.pass(millis(4500));
    let [member, suspect] = [member, suspect].map(|pid| run.processes[pid].host);
    assert_eq!(run.world.state(member, suspect), Some(State::Suspect));

    run.world.ping(suspect, member);
    run.pass(millis(10));

    assert_eq!(run.world.state(member, suspect), Some(State::Alive));
}

fn a_member_forgets_an_outdated_incarnation(run: &mut Run) {
    let [caller, member, failed] = settle(run, Mix::plain());
    run.partition(&[caller], &[member, failed], secs(60));
    run.world.update(run.processes[failed].host, "new");
    run.pass(secs(1));
    run.stop(failed, Ending::Silence);
    run.pass(secs(120));
    let name = run.processes[failed].name.clone();
    run.world.command(run.processes[caller].host, |machine, now| machine.forget(now, &name)).unwrap();
    failures::on_forget(run, caller, failed);
}

fn a_member_without_udp_is_reported_dead(run: &mut Run) {
    let [member, reporters @ .., reported] = settle::<5>(run, Mix::plain());
    run.limit_datagrams(Some(reported), 0, secs(40));
    run.pass(secs(10));
    run.cut_one_way(&[member, reported], &reporters, secs(30));
}

/// The new nodes take the suspicion from their seeds, and it may expire before they have probed the suspect.
fn nodes_without_udp_join_during_a_disputed_death(run: &mut Run) {
    settle::<6>(run, Mix { joining: Joining::Call, seed_list: SeedList::Name, ..Mix::plain() });
    episodes::begin(run, episodes::Episode::DisputedDeath);
    run.pass(secs(3));
    run.limit_datagrams(None, 0, secs(25));
}

fn most_members_are_killed_just_after_two_have_joined(run: &mut Run) {
    let [_, silent, one, other] = settle(run, Mix { joining: Joining::Call, ..Mix::plain() });
    run.stop(silent, Ending::Silence);
    let new = [start_another(run), start_another(run)];
    run.pass(millis(120));
    for pid in [[one, other], new].concat() {
        run.stop(pid, Ending::Kill);
    }
}

fn two_nodes_move_while_most_seeds_are_cut_off(run: &mut Run) {
    let [rest @ .., one, other] = settle::<12>(run, Mix { seed_list: SeedList::Name, ..Mix::plain() });
    run.partition(&rest, &[one, other], secs(5));
    run.stop(other, Ending::Crash);
    restart(run, one, Ending::Crash, Duration::ZERO, true);
    run.pass(millis(30));
    run.start(run.processes[other].host, true);
}

fn a_member_learns_of_a_restart_after_the_next_one(run: &mut Run) {
    let [late, witness, near, first] = settle(run, Mix::plain());
    run.partition(&[late], &[witness, near, first], secs(3));
    let second = restart(run, first, Ending::Crash, millis(100), false);
    run.pass(secs(1));
    run.partition(&[late, witness], &[near, second], secs(30));
    restart(run, second, Ending::Crash, millis(100), false);
}

fn two_nodes_join_just_before_a_suspicion(run: &mut Run) {
    let [failed, ..] = settle::<3>(run, Mix { seed_list: SeedList::Name, ..Mix::plain() });
    run.stop(failed, Ending::Silence);
    let delay = run.rng.up_to(secs(2));
    run.pass(delay);
    start_another(run);
    start_another(run);
}

fn a_node_joins_while_its_seed_suspects_a_healthy_member(run: &mut Run) {
    let [seed, member, others @ ..] =
        settle::<10>(run, Mix { joining: Joining::Call, seed_list: SeedList::Addresses(1), ..Mix::plain() });
    run.partition(&[member], &others, secs(5));
    let end = run.now() + secs(4);
    while run.now() < end
        && run.world.state(run.processes[seed].host, run.processes[member].host) != Some(State::Suspect)
    {
        run.pass(millis(1));
    }
    start_another(run);
}

fn a_cut_begins_when_a_death_is_reported(run: &mut Run) {
    let [member, reported, reporters @ ..] = settle::<4>(run, Mix::plain());
    run.partition(&[reported], &reporters, secs(30));
    // The member must not pass the refutation on.
    run.lose_datagrams(reported, member, secs(30));
    let end = run.now() + secs(30);
    while run.now() < end && reporters.iter().all(|&pid| run.processes[pid].lists(&run.processes[reported])) {
        run.pass(Duration::from_micros(100));
    }
    run.partition(&[member], &[reported], secs(1));
}

fn a_member_restarts_often_while_another_is_suspended(run: &mut Run) {
    let [sleeper, _, mut restarted] = settle(run, Mix { seed_list: SeedList::Name, ..Mix::plain() });
    run.pause(sleeper, secs(60));
    run.pass(secs(10));
    for _ in 0..4 {
        restarted = restart(run, restarted, Ending::Crash, millis(100), false);
        run.pass(secs(2));
    }
}
