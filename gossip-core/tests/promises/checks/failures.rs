//! How soon members notice that a process has ended, and that they stop looking for a forgotten one.

use std::time::Duration;

use gossip_core::Time;

use crate::checks::{AFTERMATH, RECOVERY};
use crate::process::{Ending, Pid, Process};
use crate::run::{Run, millis, secs};
use crate::table::Promise;

pub fn on_end(run: &mut Run, pid: Pid, ending: Ending) {
    let ended = run.now();
    let limit = if ending == Ending::Silence { secs(20) } else { secs(15) };
    let is_listed = run.staying().iter().any(|&other| run.processes[other].lists(&run.processes[pid]));
    if ending == Ending::Kill && run.processes[pid].left.is_none() && !run.mix.has_far_hosts {
        expect_known_at_once(run, pid);
    }
    if is_listed {
        run.after(limit, move |run| check_noticed(run, pid, ended, limit));
    }
}

fn expect_known_at_once(run: &mut Run, pid: Pid) {
    let killed = run.now();
    let process = &run.processes[pid];
    // The watches need a few round trips after a join.
    let since = killed - millis(50);
    let mut members = run.staying();
    members.retain(|&other| {
        let other = &run.processes[other];
        let since_both = other.knows_since(process).zip(process.knows_since(other));
        since_both.is_some_and(|(one, other)| one.max(other) <= since)
    });
    run.after(millis(100), move |run| {
        // A process has four witnesses. Those that have failed stay witnesses until they are declared dead.
        let has_failed =
            |process: &&Process| process.ended >= Some(killed - secs(40)) && !process.has_left_well;
        let has_witness = run.processes.iter().filter(has_failed).count() <= 4;
        let is_gone = run.hosts[run.processes[pid].host.index()].process == Some(pid);
        if !has_witness || !is_gone || !run.network.is_perfect_since(killed - RECOVERY) {
            return;
        }
        for member in members {
            if run.processes[member].has_stayed_since(since) {
                run.check(
                    Promise::KillIsKnownAtOnce,
                    !run.processes[member].lists(&run.processes[pid]),
                    |run| {
                        format!("{} still lists {} after 100 ms", run.processes[member], run.processes[pid])
                    },
                );
            }
        }
    });
}

fn check_noticed(run: &mut Run, pid: Pid, ended: Time, limit: Duration) {
    let host = run.processes[pid].host;
    if run.hosts[host.index()].process != Some(pid) || !run.network.is_whole_since(ended - AFTERMATH) {
        return;
    }
    let is_silent = run.hosts[host.index()].silence.is_some();
    let staying = run.staying();
    // A node to which no host responds may take 40 s. A host refuses connections until its member is declared dead.
    let last_response = |process: &Process| {
        let refuses = run.hosts[process.host.index()].silence.is_none() && !process.has_left_well;
        Some(process.ended? + if refuses { secs(15) } else { Duration::ZERO })
    };
    let alone_until = run.processes.iter().filter_map(last_response).max().unwrap() + secs(40);
    let mut patience = Duration::ZERO;
    for &survivor in &staying {
        let process = &run.processes[survivor];
        if !process.has_stayed_since(ended) {
            continue;
        }
        let is_listed = process.lists(&run.processes[pid]);
        let has_company = staying.iter().any(|&other| process.is_with(&run.processes[other], ended));
        // If other members arrive meanwhile, the usual time begins then.
        let arrival = process.listed.values().map(|listing| listing.since).max().unwrap_or_default();
        let until = alone_until.max(arrival + secs(20));
        if is_listed && is_silent && !has_company && run.now() < until {
            patience = patience.max(until.since(run.now()));
            continue;
        }
        run.check(Promise::FailuresAreNoticed, !is_listed, |run| {
            format!("{} still lists {} after {limit:?}", run.processes[survivor], run.processes[pid])
        });
    }
    if !patience.is_zero() {
        run.after(patience, move |run| check_noticed(run, pid, ended, limit + patience));
    }
}

/// `caller` has called `forget` for the host of `pid`.
pub fn on_forget(run: &mut Run, caller: Pid, pid: Pid) {
    let called = run.now();
    let host = run.processes[pid].host;
    let mut members = run.staying();
    members.retain(|&other| other == caller || run.processes[caller].is_with(&run.processes[other], called));
    run.after(secs(10), move |run| {
        let is_gone = run.hosts[host.index()].process == Some(pid);
        if !is_gone
            || !run.processes[caller].has_stayed_since(called)
            || !run.network.is_perfect_since(called - RECOVERY)
        {
            return;
        }
        for member in members {
            let process = &run.processes[member];
            if process.has_stayed_since(called) {
                let others = process.lost.iter().filter(|&&lost| lost != host).count() as u64;
                let is_tried = run.world.machine(process.host).stats().members_lost > others;
                run.check(
                    Promise::ForgetEndsAttempts,
                    !is_tried && !process.lists(&run.processes[pid]),
                    |run| format!("{} still looks for {}", run.processes[member], run.processes[pid]),
                );
            }
        }
    });
}
