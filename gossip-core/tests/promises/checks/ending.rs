//! The end of a run: once nothing changes any more, all members must agree.

use crate::checks::{map, servers};
use crate::manual::secs;
use crate::mix::Joining;
use crate::process::Pid;
use crate::run::Run;
use crate::table::Promise;

pub fn wait_for_agreement(run: &mut Run) {
    let calm = run.last_change.max(run.network.end_of_troubles());
    let groups = groups(run);
    // The parts meet, and a push/pull makes up for lost gossip. `reunions` and `failures` check the shorter limits.
    let deadline = calm + (run.limits.reunion + run.limits.stored / 2).max(run.limits.aftermath);
    while member_difference(run, &groups).is_some() && run.now() < deadline {
        run.pass(secs(1));
    }
    if let Some(what) = member_difference(run, &groups) {
        return run.check(Promise::MembersAgree, false, |_| what);
    }
    if groups.iter().any(|group| group.len() > 1) {
        run.arm(Promise::MembersAgree);
    }
    if run.mix.has_map {
        check_maps(run, &groups);
    }
    if run.mix.has_services {
        servers::check_agreement(run);
    }
    let deadline = deadline.max(run.now() + run.limits.stored + run.limits.repair * 3);
    while !(run.broadcasts.missing.is_empty() && run.overdue.is_empty()) && run.now() < deadline {
        run.pass(secs(1));
    }
    run.give_up_overdue();
}

/// The sets of processes that must find each other: through seeds, or because they have been members together.
pub fn groups(run: &Run) -> Vec<Vec<Pid>> {
    let seeds = run.seed_addresses();
    let looks_for = |one: Pid, other: Pid| {
        let (process, member) = (&run.processes[one], &run.processes[other]);
        // Members that have missed both a leave and the return get no event, so they don't meet again.
        process.met.contains(&other)
            || process.knows(member) && member.knows(process)
            || run.mix.joining != Joining::Call && seeds.contains(&member.addr)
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
            for &subject in group {
                let other = &run.processes[subject];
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
                let running = run.running_at(listing.addr).map(|other| &run.processes[other]);
                if !running.is_some_and(|other| other.is_staying() && other.started <= listing.since) {
                    let name = run.world.name(*host);
                    return Some(format!("{process} lists {name}, which is gone"));
                }
            }
        }
    }
    None
}

fn check_maps(run: &mut Run, groups: &[Vec<Pid>]) {
    let deadline = run.now() + run.limits.attempt;
    while map_difference(run, groups).is_some() && run.now() < deadline {
        run.pass(secs(1));
    }
    if let Some(what) = map_difference(run, groups) {
        run.check(Promise::MapsAgree, false, |_| what);
    } else if !run.writes.all.is_empty() && groups.iter().any(|group| group.len() > 1) {
        run.arm(Promise::MapsAgree);
    }

    for &pid in groups.iter().flatten() {
        let shown = run.read_all(pid);
        for id in
            run.writes.copies.entry(pid).or_default().seen.iter().copied().chain(shown).collect::<Vec<_>>()
        {
            let write = &run.writes.all[id];
            if let Some(owner) = write.slot.1.filter(|&owner| !run.processes[owner].is_staying()) {
                let is_gone = run.read(pid, &write.slot) != Some(id);
                run.check(Promise::OwnEntriesEndWithTheirProcess, is_gone, |run| {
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
                let (one, two) = (&run.processes[group[0]], &run.processes[other]);
                return Some(format!("{one} has {first:?}, {two} has {second:?}"));
            }
        }
    }
    None
}
