//! The end of a run: once nothing changes any more, all members must agree.

use std::time::Duration;

use crate::checks::map;
use crate::mix::Joining;
use crate::process::Pid;
use crate::run::{Run, secs};
use crate::table::Promise;

/// Members take turns at random to reconnect, so "about `reconnect_interval`" can be three of them.
const REUNION: Duration = secs(95);

pub fn wait_for_agreement(run: &mut Run) {
    let calm = run.last_change.max(run.network.end_of_cuts().unwrap_or_default());
    let groups = groups(run);
    while member_difference(run, &groups).is_some() && run.now() < calm + REUNION {
        run.pass(secs(1));
    }
    let difference = member_difference(run, &groups);
    let members_agree = difference.is_none();
    run.check(Promise::MembersAgree, members_agree, |_| difference.unwrap());
    if !members_agree {
        return;
    }
    if run.mix.has_map {
        check_maps(run, &groups);
    }
    let deadline = run.now() + secs(120);
    while !run.broadcasts.are_all_delivered() && run.now() < deadline {
        run.pass(secs(1));
    }
}

/// The sets of processes that must find each other: through seeds, or because they have been members together.
fn groups(run: &Run) -> Vec<Vec<Pid>> {
    let seeds = run.seed_addresses();
    let looks_for = |one: Pid, other: Pid| {
        run.processes[one].met.contains(&other)
            || run.mix.joining != Joining::Call && seeds.contains(&run.processes[other].addr)
    };
    let mut groups: Vec<Vec<Pid>> = Vec::new();
    for pid in run.staying() {
        let mut merged = vec![pid];
        for group in std::mem::take(&mut groups) {
            if group.iter().any(|&other| looks_for(pid, other) || looks_for(other, pid)) {
                merged.extend(group);
            } else {
                groups.push(group);
            }
        }
        groups.push(merged);
    }
    groups
}

fn member_difference(run: &Run, groups: &[Vec<Pid>]) -> Option<String> {
    for group in groups {
        for &pid in group {
            let process = &run.processes[pid];
            for &other in group {
                let other = &run.processes[other];
                let truth = run.world.belief(other.host, other.host).unwrap();
                let belief = run.world.belief(process.host, other.host);
                let is_right = belief.as_ref().is_some_and(|belief| {
                    belief.state.is_live() && belief.addr() == truth.addr() && belief.meta() == truth.meta()
                });
                if !is_right {
                    return Some(format!("{process} lists {other} as {belief:?}"));
                }
            }
            for (host, listing) in &process.listed {
                if !run.running_at(listing.addr).is_some_and(|other| run.processes[other].is_staying()) {
                    return Some(format!("{process} lists {}, which is gone", run.world.name(*host)));
                }
            }
        }
    }
    None
}

fn check_maps(run: &mut Run, groups: &[Vec<Pid>]) {
    let deadline = run.now() + secs(30);
    while map_difference(run, groups).is_some() && run.now() < deadline {
        run.pass(secs(1));
    }
    let difference = map_difference(run, groups);
    run.check(Promise::MapsAgree, difference.is_none(), |_| difference.unwrap());

    for &pid in groups.iter().flatten() {
        for id in run.read_all(pid) {
            if let Some(owner) = run.writes.all[id].slot.1 {
                run.check(Promise::OwnEntriesEndWithTheirProcess, run.processes[owner].is_staying(), |run| {
                    format!("{} has w{id} of {}", run.processes[pid], run.processes[owner])
                });
            }
        }
        for id in run.writes.copies.entry(pid).or_default().seen.clone() {
            if run.writes.all[id].slot.1.is_none_or(|owner| owner == pid) {
                map::check_has(run, Promise::EntriesSurvive, pid, id);
            }
        }
    }
}

fn map_difference(run: &Run, groups: &[Vec<Pid>]) -> Option<String> {
    for group in groups {
        let first = run.read_all(group[0]);
        for &other in &group[1..] {
            let second = run.read_all(other);
            if first != second {
                return Some(format!(
                    "{} has {first:?}, {} has {second:?}",
                    run.processes[group[0]], run.processes[other]
                ));
            }
        }
    }
    None
}
