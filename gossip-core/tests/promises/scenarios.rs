//! Scripted runs under the campaign's checks: situations that seeds reach too rarely, or that once broke a promise.

use std::time::Duration;

use gossip_core::Put;
use gossip_core::sim::fabric::{Carrier, Packet};
use gossip_core::sim::seed::seeds;

use crate::checks::map;
use crate::episodes::{self, Episode};
use crate::findings::Summary;
use crate::known::{KNOWN_FAILURES, KnownFailure};
use crate::manual::{millis, secs};
use crate::mix::{Joining, Mix, SeedList};
use crate::process::{Ending, Pid};
use crate::run::{self, Run};
use crate::traffic;
use crate::troubles::SMALL_DATAGRAM;

pub type Scenario = fn(&mut Run);

/// The seeds for each scenario.
const SEEDS: u64 = 6;

/// The rarest known failure occurs in one of about forty seeds of its scenario.
const SEEDS_FOR_A_FAILURE: u64 = 400;

/// A test for each scenario. One whose failure depends on chance names its number of seeds.
macro_rules! scenarios {
    ($($name:ident $(: $seeds:literal)?,)+) => {
        mod keep_the_promises {
            $(#[test]
            fn $name() {
                super::play(super::$name, super::SEEDS$(.max($seeds))?);
            })+
        }
    };
}

scenarios![
    a_container_restarts_twice,
    the_only_seed_restarts,
    a_seed_is_joined_before_its_own_attempt,
    the_members_that_could_confirm_a_suspicion_leave,
    many_nodes_join_just_after_a_failure,
    a_member_is_killed_while_another_moves,
    a_restarted_node_is_cut_off_in_one_direction,
    nodes_join_while_their_seed_suspects_its_only_member,
    a_node_returns_after_a_member_has_moved,
    a_node_leaves_and_returns_often,
    a_suspended_member_is_the_last_one,
    a_node_is_suspended_while_it_joins,
    a_lone_survivor_of_two_mass_failures,
    most_members_fail_just_before_a_write,
    udp_is_blocked_during_broadcasts,
    a_sender_is_killed_during_a_long_partition,
    a_member_is_suspended_without_broadcasts,
    all_seeds_are_down,
    a_reader_outlives_its_peer,
    a_node_joins_during_numbered_writes,
    an_expired_entry_from_a_fast_clock_meets_a_later_write,
    a_sender_catches_up_on_more_than_it_stores,
    an_isolated_node_returns_to_one_member_later: 12,
    a_write_is_lost_while_its_writer_loads_the_map,
    a_write_is_lost_while_its_reader_loads_the_map,
    a_join_brings_own_entries_of_a_silent_member,
    two_nodes_leave_and_return: 12,
    the_first_ping_of_a_moved_node_is_lost,
    a_member_returns_at_a_new_address_during_a_leave,
    a_member_without_udp_is_suspected: 12,
    a_moved_node_is_killed_before_its_witnesses_list_it,
    a_moved_node_that_one_member_lists_fails,
    a_new_node_is_killed_during_a_move,
    a_death_reaches_all_members_of_a_small_pool: 12,
    a_push_pull_is_delayed_into_a_leave: 20,
    a_restarted_node_is_joined_before_it_joins: 20,
    nodes_join_through_a_seed_that_has_left,
];

#[test]
fn known_failures_still_occur() {
    let occurs = |known: &&KnownFailure| {
        (0..SEEDS_FOR_A_FAILURE).any(|seed| {
            run::play(seed, false, known.scenario).broken.keys().any(|(_, cause)| *cause == Some(known.cause))
        })
    };
    let mended: Vec<_> =
        KNOWN_FAILURES.iter().filter(|known| !occurs(known)).map(|known| known.cause).collect();

    assert!(
        mended.is_empty(),
        "the scenarios of these causes pass, so remove them from known.rs: {mended:#?}"
    );
}

fn play(scenario: Scenario, count: u64) {
    let seeds = seeds(count);
    let is_replay = seeds.end - seeds.start == 1;
    let mut summary = Summary::default();
    for seed in seeds {
        summary.add(run::play(seed, is_replay, scenario));
    }

    assert!(summary.failed_by(None) == 0, "{}", summary.unknown_failures());
}

/// Starts a pool, lets it settle, and returns its processes in the order of their hosts.
fn settle<const N: usize>(run: &mut Run, mix: Mix) -> [Pid; N] {
    run.mix = Mix { size: N, ..mix };
    run.start_pool(millis(2));
    run.pass(secs(5));
    run.staying().try_into().unwrap()
}

fn with_map() -> Mix {
    Mix { has_map: true, ..Mix::plain() }
}

fn start_another(run: &mut Run) -> Pid {
    let host = run.install();
    run.start(host, false).unwrap()
}

fn restart(run: &mut Run, pid: Pid, ending: Ending, after: Duration, at_new_address: bool) -> Pid {
    run.stop(pid, ending);
    run.pass(after);
    run.start(run.processes[pid].host, at_new_address).unwrap()
}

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

fn the_members_that_could_confirm_a_suspicion_leave(run: &mut Run) {
    let [_, failed, one, other] = settle(run, Mix::plain());
    run.stop(failed, Ending::Silence);
    run.pass(secs(2));
    for pid in [one, other] {
        run.leave(pid, move |run| run.stop(pid, Ending::Crash));
    }
}

pub fn many_nodes_join_just_after_a_failure(run: &mut Run) {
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

fn a_node_leaves_and_returns_often(run: &mut Run) {
    let mix = Mix { joining: Joining::Call, seed_list: SeedList::Addresses(1), ..Mix::plain() };
    let [.., node] = settle::<9>(run, mix);
    for _ in 0..20 {
        run.leave(node, |_| {});
        run.pass(millis(300));
        run.rejoin(node);
        run.pass(millis(300));
    }
}

fn a_suspended_member_is_the_last_one(run: &mut Run) {
    let [failed, survivor, sleeper] = settle(run, Mix::plain());
    run.pause(sleeper, secs(40));
    run.stop(failed, Ending::Silence);
    run.pass(secs(4));
    let name = run.processes[failed].name.clone();
    run.world.command(run.processes[survivor].host, |machine, now| machine.forget(now, &name)).unwrap();
}

pub fn a_node_is_suspended_while_it_joins(run: &mut Run) {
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

fn two_nodes_leave_and_return(run: &mut Run) {
    let [.., one, other] = settle::<9>(run, Mix { joining: Joining::Call, ..Mix::plain() });
    for pid in [one, other] {
        run.leave(pid, |_| {});
        run.pass(secs(2));
    }
    for pid in [one, other] {
        run.rejoin(pid);
        run.pass(millis(20));
    }
}

fn the_first_ping_of_a_moved_node_is_lost(run: &mut Run) {
    let [.., member, mover] = settle::<7>(run, Mix::plain());
    let moved = restart(run, mover, Ending::Silence, millis(50), true);
    run.lose_datagrams(moved, member, millis(100));
}

fn a_member_returns_at_a_new_address_during_a_leave(run: &mut Run) {
    let [other, leaver, mover] = settle(run, Mix { joining: Joining::Call, ..Mix::plain() });
    run.leave(mover, move |run| run.stop(mover, Ending::Kill));
    run.pass(secs(2));
    run.lose_datagrams(other, leaver, millis(10));
    run.leave(leaver, |_| {});
    run.start(run.processes[mover].host, true);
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
    // In a larger pool the first probe of that member can be late, which is a known failure.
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

fn a_push_pull_is_delayed_into_a_leave(run: &mut Run) {
    let [leaver] = settle(run, Mix { seed_list: SeedList::Addresses(1), ..Mix::plain() });
    let joiner = start_another(run);
    run.pass(millis(30));
    let host = run.processes[joiner].host;
    let is_lost = move |packet: &Packet<'_>| {
        packet.from == host && packet.carrier == Carrier::Stream && !packet.bytes.is_empty()
    };
    let guard = run.world.rule(run.network.losing(is_lost));
    run.pass(millis(120));
    drop(guard);
    run.limit_datagrams(Some(leaver), SMALL_DATAGRAM, secs(1));
    traffic::broadcast_steadily(run, leaver, secs(1), 1);
    run.leave(leaver, |_| {});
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
