//! Scripted runs under the campaign's checks: situations that seeds reach too rarely, or that once broke a promise.

use std::time::Duration;

use gossip_core::Put;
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

pub type Scenario = fn(&mut Run);

/// The seeds for each scenario.
const SEEDS: u64 = 6;

/// The rarest known failure occurs in one of about forty seeds of its scenario.
const SEEDS_FOR_A_FAILURE: u64 = 400;

macro_rules! scenarios {
    ($($name:ident,)+) => { &[$((stringify!($name), $name),)+] };
}

const SCENARIOS: &[(&str, Scenario)] = scenarios![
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
];

#[test]
fn scenarios_keep_the_promises() {
    let mut failures = String::new();
    for &(name, scenario) in SCENARIOS {
        let summary = play(name, scenario);
        if summary.failed_by(None) > 0 {
            failures += &format!("\n{name}: {}", summary.unknown_failures());
        }
    }

    assert!(failures.is_empty(), "{failures}");
}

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

fn play(name: &str, scenario: Scenario) -> Summary {
    let seeds = seeds(SEEDS);
    let is_replay = seeds.end - seeds.start == 1;
    let mut summary = Summary::default();
    for seed in seeds {
        if is_replay {
            println!("== {name}");
        }
        summary.add(run::play(seed, is_replay, scenario));
    }
    summary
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
