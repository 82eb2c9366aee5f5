//! What is true when `join` returns, or when a node has started with the setting `seeds`.

use std::net::SocketAddr;

use gossip_core::Time;

use crate::checks::{ATTEMPT, RECOVERY, map};
use crate::process::{Pid, Process};
use crate::run::{Returned, Run, millis, secs};
use crate::table::Promise;

/// The pool at the moment when a join began.
pub struct Join {
    joiner: Pid,
    begun: Time,
    addresses: Vec<SocketAddr>,
    /// The other processes at these addresses.
    seeds: Vec<Pid>,
    /// Pairs of a seed and a member that it listed, or the seed itself.
    members: Vec<(Pid, Pid)>,
    /// Whether an earlier process of this name may still be listed, at another address.
    has_moved: bool,
}

pub fn begin(run: &mut Run, joiner: Pid, addresses: &[SocketAddr]) -> Join {
    let begun = run.now();
    let mut seeds: Vec<_> = addresses.iter().filter_map(|&addr| run.running_at(addr)).collect();
    seeds.retain(|&seed| seed != joiner && run.processes[seed].is_staying());
    let mut members = Vec::new();
    for member in run.staying() {
        for &seed in &seeds {
            if member != joiner
                && (member == seed || run.processes[seed].is_with(&run.processes[member], begun))
            {
                members.push((seed, member));
            }
        }
    }
    let process = &run.processes[joiner];
    let has_moved = run.processes.iter().any(|old| old.host == process.host && old.addr != process.addr);
    if has_moved {
        // `members::on_conflict` reports a violation.
        run.check(Promise::NoFalseConflict, true, |_| String::new());
    }
    map::on_join_begun(run, joiner, &seeds);
    Join { joiner, begun, addresses: addresses.to_vec(), seeds, members, has_moved }
}

pub fn on_start_with_seeds(run: &mut Run, pid: Pid) {
    let addresses = run.seed_addresses();
    let join = begin(run, pid, &addresses);
    map::expect_first_event(run, pid);
    expect_mutual_listing(run, join);
}

pub fn on_seeds_added(run: &mut Run, pid: Pid) {
    let addresses = run.seed_addresses();
    let join = begin(run, pid, &addresses);
    let added = join.begun;
    expect_mutual_listing(run, join);
    run.after(ATTEMPT, move |run| {
        let process = &run.processes[pid];
        if process.has_stayed_since(added) && !process.was_paused_since(added) {
            let results = run.world.seeds_tried(process.host);
            let is_complete = match results {
                // An attempt that fails doesn't count the node's own address as reached.
                [result] if result.reached.is_empty() => result.failed.len() + 1 >= addresses.len(),
                [result] => result.reached.len() + result.failed.len() == addresses.len(),
                _ => false,
            };
            run.check(Promise::AddedSeedsAreReported, is_complete, |run| {
                format!("{} gets {:?}", run.processes[pid], run.world.seeds_tried(run.processes[pid].host))
            });
        }
    });
}

pub fn on_return(run: &mut Run, join: Join, returned: &Returned) {
    let joiner = join.joiner;
    if !run.processes[joiner].has_stayed_since(join.begun) {
        return;
    }
    let reached = match returned {
        Returned::Joined { reached, failed } => {
            // A join that fails doesn't count the node's own address as reached.
            let own = run.processes[joiner].addr;
            let is_complete = join
                .addresses
                .iter()
                .all(|addr| reached.contains(addr) != failed.contains(addr) || *addr == own);
            run.check(Promise::JoinListsEverySeed, is_complete, |_| {
                format!("{returned:?} for {:?}", join.addresses)
            });
            reached.as_slice()
        }
        _ => &[],
    };
    let mut reached_seeds = join.seeds.clone();
    reached_seeds.retain(|&seed| reached.contains(&run.processes[seed].addr));
    check_states(run, &join, &reached_seeds);
    map::on_join_returned(run, joiner, !reached.is_empty(), &reached_seeds);

    let has_seed = join.seeds.iter().any(|&seed| run.processes[seed].has_stayed_since(join.begun));
    // The join fails if a seed is lost before its map has been loaded, or a member from which a seed was loading.
    let has_lost_source = |seed: &Pid| {
        let since = run.processes[*seed].member_since;
        since + ATTEMPT > join.begun
            && run
                .processes
                .iter()
                .any(|process| process.ended >= Some(since - secs(20)) && !process.has_left_well)
    };
    let has_lost_map = run.mix.has_map
        && (run.processes.iter().any(|process| process.ended >= Some(join.begun))
            || join.seeds.iter().any(has_lost_source));
    if has_seed
        && !(has_lost_map && reached.is_empty())
        && run.network.is_perfect_since(join.begun - RECOVERY)
    {
        run.check(Promise::OneSeedIsEnough, !reached_seeds.is_empty(), |run| {
            format!("the join of {} returns {returned:?}", run.processes[joiner])
        });
        check_duration(run, &join);
        check_members(run, &join, &reached_seeds);
    }
    if !reached_seeds.is_empty() {
        expect_mutual_listing(run, join);
    }
}

fn check_states(run: &mut Run, join: &Join, reached_seeds: &[Pid]) {
    for &seed in reached_seeds {
        if run.processes[seed].is_running() {
            let states = &run.world.app(run.processes[join.joiner].host).states;
            let has_state = states.iter().any(|state| *state == seed.to_string());
            run.check(Promise::JoinBringsState, has_state, |run| {
                format!("{} lacks the state of {}", run.processes[join.joiner], run.processes[seed])
            });
        }
    }
}

fn check_duration(run: &mut Run, join: &Join) {
    // Members that have just ended or moved must be checked, which takes time of its own.
    let is_settled =
        run.processes.iter().all(|process| process.ended.is_none_or(|ended| ended < join.begun - secs(40)));
    // A seed that is itself still loading the map delays the join as well.
    let may_be_loading =
        |seed: &Pid| run.mix.has_map && run.processes[*seed].member_since + secs(3) > join.begun;
    if is_settled && !join.seeds.iter().any(may_be_loading) {
        let took = run.now().since(join.begun);
        run.check(Promise::SilentSeedDelaysLittle, took <= secs(3) + run.round_trips() * 2, |run| {
            format!("the join of {} took {took:?}", run.processes[join.joiner])
        });
    }
}

fn check_members(run: &mut Run, join: &Join, reached_seeds: &[Pid]) {
    for &(seed, member) in &join.members {
        let is_steady = run.processes[seed].has_stayed_since(join.begun)
            && run.processes[member].has_stayed_since(join.begun);
        // A node that has moved is listed only after its old address has been checked.
        let is_listed = run.processes[join.joiner].listed.contains_key(&run.processes[member].host);
        if is_steady && reached_seeds.contains(&seed) {
            run.check(Promise::JoinBringsMembers, is_listed, |run| {
                format!("{} has joined, but lacks {}", run.processes[join.joiner], run.processes[member])
            });
        }
    }
}

/// The joiner and the members must soon list each other, and the members must know that it is a new process.
fn expect_mutual_listing(run: &mut Run, join: Join) {
    let process = &run.processes[join.joiner];
    let is_restart = run.processes[..join.joiner].iter().any(|old| old.host == process.host);
    let (promise, mut limit) = match (join.has_moved, is_restart) {
        (true, _) => (Promise::MoveIsNoticed, secs(2) + millis(500)),
        (false, true) => (Promise::RestartIsNoticed, secs(1)),
        (false, false) => (Promise::AllListANewMember, secs(1)),
    };
    limit += run.round_trips();
    // While news of an earlier move is still spreading, the name may have been checked within the last 5 s.
    let moves = run.processes.iter().filter(|old| old.host == process.host && old.addr != process.addr);
    if moves.count() > 1 {
        limit += secs(5);
    }
    // A member that has just moved itself gets no gossip until it has been checked, and then catches up.
    let is_recent_move = |new: &Process| {
        let has_moved = run.processes.iter().any(|old| old.host == new.host && old.addr != new.addr);
        has_moved && new.host != process.host && new.started + secs(3) > join.begun
    };
    if join.has_moved && run.processes.iter().any(is_recent_move) {
        limit += secs(2);
    }
    // A lost packet costs a second, or three if it is a repeated attempt to connect.
    let is_lossy = !run.network.is_perfect_since(join.begun - RECOVERY);
    if is_lossy {
        limit += secs(8);
    }
    run.after(limit, move |run| {
        let since = join.begun - RECOVERY;
        let is_calm =
            if is_lossy { run.network.is_whole_since(since) } else { run.network.is_perfect_since(since) };
        if !is_calm {
            return;
        }
        for &(seed, member) in &join.members {
            let joiner = &run.processes[join.joiner];
            let other = &run.processes[member];
            if [joiner, other, &run.processes[seed]]
                .iter()
                .all(|process| process.has_stayed_since(join.begun))
            {
                let is_known = other.knows_since(joiner).is_some();
                let knows = joiner.listed.contains_key(&other.host);
                run.check(promise, is_known && knows, |run| {
                    let (one, other) = if is_known { (join.joiner, member) } else { (member, join.joiner) };
                    format!("{} doesn't know {} after {limit:?}", run.processes[one], run.processes[other])
                });
            }
        }
    });
}
