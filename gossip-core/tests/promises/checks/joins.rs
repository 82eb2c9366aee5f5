//! What is true when `join` returns, or when a node has started with the setting `seeds`.

use std::net::SocketAddr;

use gossip_core::Time;

use crate::checks::loading;
use crate::judging::Deadline;
use crate::manual::secs;
use crate::mix::Joining;
use crate::process::Pid;
use crate::run::{Returned, Run, TIMEOUT};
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
    /// The members that have this name at another address, and so have to check that first.
    checkers: Vec<Pid>,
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
    let mut checkers = run.staying();
    checkers.retain(|&member| has_old_address(run, member, joiner));
    loading::on_join_begun(run, joiner, &seeds);
    Join { joiner, begun, addresses: addresses.to_vec(), seeds, members, checkers }
}

pub fn on_start_with_seeds(run: &mut Run, pid: Pid) {
    let addresses = run.seed_addresses();
    let join = begin(run, pid, &addresses);
    loading::expect_first_event(run, pid);
    expect_mutual_listing(run, &join);
}

pub fn on_seeds_added(run: &mut Run, pid: Pid) {
    let (seeds, addresses) = (run.seeds(), run.seed_addresses());
    let join = begin(run, pid, &addresses);
    let added = join.begun;
    expect_mutual_listing(run, &join);
    run.after(run.limits.attempt, move |run| {
        let process = &run.processes[pid];
        if process.has_stayed_since(added) && !process.was_paused_since(added) {
            let results = run.world.seeds_tried(process.host);
            let is_complete = match results {
                // integrations/own-node.md: the result for each seed. If the map is still loading at the timeout, a name stays one seed.
                [result]
                    if run.mix.has_map
                        && result.reached.is_empty()
                        && result.failed.iter().map(|it| &it.seed).eq(&seeds)
                        && result.failed.iter().all(|it| it.reason == "timed out") =>
                {
                    true
                }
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
    loading::on_join_returned(run, joiner, !reached.is_empty(), &reached_seeds);

    let is_reachable = |&seed: &Pid| {
        run.processes[seed].has_stayed_since(join.begun)
            && run.delay(&[joiner, seed], join.begun).is_some_and(|delay| delay < secs(7))
    };
    let has_seed = join.seeds.iter().any(is_reachable);
    // A seed may also have started while the join was on its way.
    let is_late_seed = |&pid: &Pid| {
        let process = &run.processes[pid];
        pid != joiner && process.started >= join.begun && join.addresses.contains(&process.addr)
    };
    let late_seeds: Vec<_> = (0..run.processes.len()).filter(is_late_seed).collect();
    let has_lost_source = loading::has_lost_source(run, joiner, &join.seeds, join.begun)
        || late_seeds.iter().any(|&seed| run.mix.has_map && !run.processes[seed].is_staying());
    if has_seed && !(reached.is_empty() && has_lost_source) {
        run.check(Promise::OneSeedIsEnough, !reached_seeds.is_empty(), |run| {
            format!("the join of {} returns {returned:?}", run.processes[joiner])
        });
    }
    if has_seed && !reached_seeds.is_empty() {
        check_duration(run, &join, &reached_seeds);
        check_members(run, &join, &reached_seeds);
    }
    if !reached_seeds.is_empty() {
        expect_mutual_listing(run, &join);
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

fn check_duration(run: &mut Run, join: &Join, reached_seeds: &[Pid]) {
    let concerned = [&[join.joiner], reached_seeds].concat();
    let Some(delay) = run.delay(&concerned, join.begun) else { return };
    // LIMITS.md: It waits for a seed that is still loading
    let may_be_loading = |seed: &Pid| loading::was_loading(run, *seed, join.begun);
    // Rule 6: eight at a time
    let silent = join.addresses.len() - reached_seeds.len();
    let mut seeds = join.addresses.iter().filter_map(|&addr| run.running_at(addr));
    if seeds.any(|seed| seed != join.joiner && may_be_loading(&seed))
        || silent > 8
        || loading::has_lost_source(run, join.joiner, &join.seeds, join.begun)
    {
        return;
    }
    // Rule 6: `join` waits two more seconds for the other seeds
    // Rule 6: `join` waits for the check of the old address
    let mut limit = secs(2).max(run.limits.address_check) + run.limits.round_trips * 2 + delay;
    // Rule 6: the members that the seeds listed have been checked
    let mut listed = reached_seeds.iter().flat_map(|&seed| run.processes[seed].listed.values());
    if listed.any(|listing| run.running_at(listing.addr).is_none()) {
        limit += run.limits.address_check / 4;
    }
    let took = run.now().since(join.begun);
    if took >= secs(2) {
        run.check_duration(Promise::SilentSeedDelaysLittle, join.joiner, took, limit);
    }
}

fn check_members(run: &mut Run, join: &Join, reached_seeds: &[Pid]) {
    for &(seed, member) in &join.members {
        let concerned = [join.joiner, member, seed];
        let is_listed = run.processes[join.joiner].listed.contains_key(&run.processes[member].host);
        // Rule 6: if the timeout expires first, `join` can succeed before that member is listed
        let is_cut_short =
            run.now().since(join.begun) >= TIMEOUT && has_old_address(run, join.joiner, member);
        // A member whose ping was lost has been checked too, and is listed a little later.
        if reached_seeds.contains(&seed)
            && !is_cut_short
            && run.have_stayed(&concerned, join.begun)
            && run.is_perfect(&concerned, join.begun)
        {
            run.check(Promise::JoinBringsMembers, is_listed, |run| {
                format!("{} has joined, but lacks {}", run.processes[join.joiner], run.processes[member])
            });
        }
    }
}

/// Whether `pid` last listed the name of `member` at another address.
fn has_old_address(run: &Run, pid: Pid, member: Pid) -> bool {
    let member = &run.processes[member];
    run.processes[pid].last_addresses.get(&member.host).is_some_and(|&addr| addr != member.addr)
}

/// Whether a process has started at a new address since `since`.
fn has_moved_since(run: &Run, pid: Pid, since: Time) -> bool {
    let process = &run.processes[pid];
    process.started >= since
        && run.predecessor(pid).is_some_and(|old| run.processes[old].addr != process.addr)
}

/// The joiner and the members must soon list each other, and the members must know that it is a new process.
fn expect_mutual_listing(run: &mut Run, join: &Join) {
    let Join { joiner, begun, .. } = *join;
    let check = run.limits.address_check;
    let mut last_member = None;
    for &(seed, member) in &join.members {
        // One seed for each member is enough.
        if last_member.replace(member) == Some(member) {
            continue;
        }
        let mut limit = run.limits.round_trips;
        let mut promise = match run.predecessor(joiner) {
            Some(_) => Promise::RestartIsNoticed,
            None => Promise::AllListANewMember,
        };
        let is_second_move =
            run.predecessor(joiner).is_some_and(|old| has_moved_since(run, old, begun - check - secs(5)));
        // A node that returns may have the member at a former address too.
        let has_to_check = has_old_address(run, joiner, member);
        if join.checkers.contains(&member) || is_second_move || has_to_check {
            promise = Promise::MoveIsNoticed;
            limit += check;
            // Rule 8: a quick second move takes up to 5 s
            if is_second_move {
                limit += check * 3 / 2;
            }
            // exemptions.md#joining: A node that has just moved learns of other moves up to 2 s later
            if has_moved_since(run, member, begun - check) {
                limit += check;
            }
        }
        let concerned = vec![member, joiner, seed];
        run.expect(
            Deadline { promise, concerned, begun: run.now(), limit },
            move |run| {
                let (joiner_process, other) = (&run.processes[joiner], &run.processes[member]);
                let is_listed =
                    other.knows(joiner_process) && joiner_process.listed.contains_key(&other.host);
                // Unlike the setting, a call of `join` doesn't try an unreachable seed again.
                let is_given_up = run.mix.joining == Joining::Call
                    && !joiner_process.met.contains(&seed)
                    && run.is_cut(&[joiner, seed], begun);
                (run.have_stayed(&[member, joiner, seed], begun) && !is_given_up).then_some(is_listed)
            },
            move |run| {
                let is_known = run.processes[member].knows(&run.processes[joiner]);
                let (one, other) = if is_known { (joiner, member) } else { (member, joiner) };
                format!("{} doesn't know {}", run.processes[one], run.processes[other])
            },
        );
    }
}
